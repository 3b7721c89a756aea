//! The job that moves a whole domain from another mail server (`docs/develop/decisions.md#domain-moves`).
//!
//! Reading order: `thread`, `pattern` (of login names), `login` (at the old server), `holders` (of logins), `owner`
//! (the rights of a move), `roster` (its accounts), `failure`, `access` (the login of one account), `passwords` (for
//! logins here), `crashes`, `meter` (progress), `extras` (all but mail), `report`, `back`, `pass` (over one account),
//! `run` (the passes of one move), `worker`, `queued` (mail for the old server).

pub(crate) mod access;
mod back;
mod crashes;
mod extras;
pub(crate) mod failure;
pub(crate) mod holders;
pub(crate) mod login;
mod meter;
pub(crate) mod owner;
mod pass;
mod passwords;
pub(crate) mod pattern;
pub(crate) mod queued;
mod report;
pub(crate) mod roster;
mod run;
pub(crate) mod thread;
pub(crate) mod worker;
