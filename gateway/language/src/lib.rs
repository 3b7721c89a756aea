//! The languages in which users read the server's pages and mail. Each is one catalogue in `node/languages`, which the
//! build includes (`docs/develop/decisions.md#languages`). The English text is the key of its translation.
//!
//! Reading order: `plural`, `placeholders`, `dates`, `catalogue`, `language`.

mod catalogue;
mod dates;
mod language;
mod placeholders;
mod plural;
#[cfg(test)]
mod tests;

pub use language::{Language, translatable};
pub use placeholders::escape_html;
