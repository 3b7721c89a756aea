//! Runs the groups of the day. They start their own servers, after all other groups have ended.

use std::path::Path;

use anyhow::Result;
use sterna_cluster_tests::process::raise_descriptors;

use super::figures::Recorder;
use super::internet::Internet;
use super::{costs, forms, large, metered, overload};
use crate::results::OWN;
use crate::scenarios::Bench;

/// Names for the option `--rows`.
pub(crate) const GROUPS: [&str; 9] = [
    "costs",
    "overload",
    "day",
    "day-delivery",
    "day-login",
    "day-backup",
    "day-fill",
    "day-large",
    "day-purge",
];

/// Returns the names for the option `--only`.
pub(crate) fn rows() -> impl Iterator<Item = &'static str> {
    costs::ROWS.iter().map(|row| row.name).chain(overload::ROWS.iter().map(|(name, _)| *name))
}

/// Measures the selected groups, with data below `folder`. Calls `save` whenever there are new figures.
pub(crate) fn measure(bench: Bench<'_>, folder: &Path, save: &dyn Fn() -> Result<()>) {
    if !GROUPS.iter().any(|group| bench.options.rows.contains(group)) {
        return;
    }
    let recorder = Recorder { bench, server: OWN, form: "all" };
    let save = || save().unwrap_or_else(|error| recorder.fail("day", &format!("{error:#}")));
    raise_descriptors();
    let folder = folder.join("day");
    let Some(internet) = recorder.attempt("set-up", || Internet::start(bench.options.day.target.as_ref()))
    else {
        return;
    };
    metered::add_sender(&internet);
    costs::measure(bench, &folder, &internet, &save);
    overload::measure(bench, &folder, &internet, &save);
    forms::measure(bench, &folder, &internet, &save);
    forms::compare_days(bench);
    large::measure(bench, &folder, &internet, &save);
}
