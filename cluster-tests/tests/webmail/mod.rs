//! The webmail in Chromium.

mod browser;
mod script;
