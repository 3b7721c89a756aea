//! ManageSieve (RFC 5804): mail programs list, check, store and activate the scripts that filter incoming
//! mail.

pub mod codec;
mod driver;
mod requests;
pub mod session;
#[cfg(test)]
mod tests;

mod cmd;

pub use driver::{ALPN, BUSY_REPLY, serve};
