//! A company's working day: a mix of all operations at a fixed rate, on each form of Sterna and on other servers.
//!
//! Reading order: `company` and `plan` (what happens), `site` (the servers), `clients` and `operations` (the mail
//! programs), `office` (both together), `run` (one measurement), `forms` (the groups on small stores), `store` and `large` (on a large one).
//! `costs` and `overload` measure single kinds of work on the same servers, which `metered` starts.

mod backup;
mod clients;
mod company;
mod cost;
mod costs;
mod figures;
mod forms;
mod groups;
mod internet;
mod large;
mod metered;
mod office;
mod operations;
mod options;
mod overload;
mod plan;
mod run;
mod site;
mod store;

pub(crate) use groups::{GROUPS, measure, rows};
pub(crate) use options::DayOptions;
