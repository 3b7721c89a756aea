//! The console: its source, and its pages in Chromium.

mod backups;
mod browser;
pub(crate) mod script;
mod source;
