//! Runs the command that the arguments name.

use std::process::ExitCode;

use anyhow::Result;
use clap::Parser;

use super::arguments::Command;
use super::{replay, search, shrink};
use crate::services::foundationdb;

pub(crate) fn main() -> Result<ExitCode> {
    let is_sound = match Command::parse() {
        Command::Run(run) => replay::run(&run)?,
        Command::Search(search) => search::run(&search)?,
        Command::Shrink(replay) => shrink::run(&replay)?,
        Command::Foundationdb => foundationdb::serve().map(|()| true)?,
    };
    Ok(if is_sound { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
