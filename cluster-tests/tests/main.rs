//! Tests of the real binary with real clients.

mod access;
mod admin;
mod attacks;
mod bucket;
pub(crate) mod clients;
mod cluster;
pub(crate) mod console;
pub(crate) mod disk;
mod durability;
mod fates;
mod foundationdb;
mod groupware;
mod imap;
mod import;
mod login;
mod regions;
mod smtp;
mod source;
pub(crate) mod support;
mod tenants;
mod webmail;
