//! The share of the metadata that a backup reads after ten seconds of the day.

use anyhow::{Context as _, Result};

use super::figures::{DayFigure, Recorder};
use super::internet::Internet;
use super::office::Office;
use super::run::{Offer, run};
use super::site::Site;
use crate::metrics::Goal;

const SECONDS: f64 = 10.0;

/// Measures a single server. It is restarted, which ends the connections of the office.
pub(super) fn measure(recorder: Recorder<'_>, office: &mut Office<'_>, internet: &Internet) -> Result<()> {
    let options = recorder.bench.options;
    let seconds = if options.is_quick { options.seconds } else { SECONDS };
    let day = |office: &Office<'_>, number: usize| {
        let offer = Offer { seconds, pace: options.day.pace, has_jmap: true, seed: u64::MAX - number as u64 };
        run(office, internet, offer)?.verdict()
    };
    back_up(&office.site)?;
    for number in 0..options.runs {
        day(office, number)?;
        recorder.record(
            DayFigure("backup", "metadata that a backup reads after 10 s", "%", Goal::AtMost(2.0)),
            back_up(&office.site)?,
        );
    }
    day(office, options.runs)?;
    office.site.nodes[0].stop();
    office.site.run();
    recorder.record(
        DayFigure("backup-restarted", "the same, with a restart before the backup", "%", Goal::AtMost(2.0)),
        back_up(&office.site)?,
    );
    Ok(())
}

/// Makes a backup. Returns the percentage of all metadata that it has read, by the server's log.
fn back_up(site: &Site) -> Result<f64> {
    let known = site.nodes[0].log().len();
    site.command(&["backup", "run"])?;
    let log = site.nodes[0].log();
    // A backup may take several snapshots, and each has its line.
    let lines: Vec<&str> = log[known..].lines().filter(|line| line.contains("metadata copied")).collect();
    let all = field(lines.last().context("no backup in the log")?, "octets")?;
    let read = lines.iter().map(|line| field(line, "read_octets")).sum::<Result<f64>>()?;
    Ok(100.0 * read / all)
}

/// Returns the number in a field of a line of the log.
fn field(line: &str, name: &str) -> Result<f64> {
    let value = line.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    Ok(value.with_context(|| format!("no {name} in {line}"))?.parse()?)
}
