//! The webmail: its server, and its pages in Chromium.

mod browser;
mod client;
mod script;
mod serving;
mod sessions;
mod shared_port;
