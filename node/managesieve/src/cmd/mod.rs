//! Implements the commands.

mod authenticate;
mod capability;
mod dispatch;
mod scripts;

pub(super) use authenticate::{challenge, refusal, respond};
pub(super) use capability::capabilities;
pub(super) use dispatch::run;
pub(super) use scripts::answer;
