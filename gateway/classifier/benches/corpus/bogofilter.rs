//! Runs bogofilter with its default settings, for comparison.

use std::path::Path;
use std::process::Command;
use std::{fs, io};

use super::corpus::Message;

/// Trains bogofilter on `learned`, and returns its score for each of `tested`.
pub(crate) fn scores(learned: &[Message], tested: &[Message]) -> io::Result<Vec<f64>> {
    let folder = tempfile::tempdir()?;
    run(folder.path(), "-n", learned.iter().filter(|message| !message.is_junk))?;
    run(folder.path(), "-s", learned.iter().filter(|message| message.is_junk))?;
    let output = run(folder.path(), "-TT", tested.iter())?;
    let scores: Vec<f64> = output.lines().filter_map(|line| line.rsplit(' ').next()?.parse().ok()).collect();
    match scores.len() == tested.len() {
        true => Ok(scores),
        false => Err(io::Error::other(format!("bogofilter judged {} messages", scores.len()))),
    }
}

fn run<'m>(folder: &Path, mode: &str, messages: impl Iterator<Item = &'m Message>) -> io::Result<String> {
    let mut command = Command::new("bogofilter");
    command.current_dir(folder).args(["-C", "-d", ".", mode, "-B"]);
    for (number, message) in messages.enumerate() {
        let name = format!("{number}.eml");
        let lines: Vec<u8> = message.octets.iter().copied().filter(|octet| *octet != b'\r').collect();
        fs::write(folder.join(&name), lines)?;
        command.arg(name);
    }
    let output =
        command.output().map_err(|error| io::Error::other(format!("cannot run bogofilter: {error}")))?;
    // The statuses below 3 are verdicts.
    match output.status.code() {
        Some(0..3) => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        _ => Err(io::Error::other(String::from_utf8_lossy(&output.stderr).into_owned())),
    }
}
