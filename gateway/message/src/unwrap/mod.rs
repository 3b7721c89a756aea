//! Rewrites a message so that any reader of MIME sees what its wrappers hold: opaque S/MIME signatures, and
//! `winmail.dat`. The result is derived for each request, and never stored.
//!
//! Reading order: `writer` (MIME), `compressed_rtf`, `rtf_html`, `winmail`, `message`.

mod compressed_rtf;
mod message;
mod rtf_html;
#[cfg(test)]
mod tests;
mod winmail;
mod writer;

pub use message::{memory_octets, unwrapped, within};
