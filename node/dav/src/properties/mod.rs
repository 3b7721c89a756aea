//! The properties of resources.
//!
//! In reading order: `live` (their names), `privileges`, `stored` (those that clients set), `common`, `principal` and
//! `collection` (values), `response` (writes them into a multistatus).

mod collection;
mod common;
mod live;
mod principal;
mod privileges;
pub(crate) mod response;
pub(crate) mod stored;

pub(crate) use common::supports_report;
pub(crate) use live::COMPONENTS;
pub(crate) use principal::{display_name, user_type};
