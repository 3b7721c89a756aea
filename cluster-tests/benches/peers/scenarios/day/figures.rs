//! Records the figures and failures of one server in one form.

use std::panic::{AssertUnwindSafe, catch_unwind};

use anyhow::{Result, anyhow};

use crate::host::meter::Load;
use crate::metrics::Goal;
use crate::report;
use crate::scenarios::Bench;

/// A figure of the day: its key and its title without the form, its unit, and its target.
pub(super) struct DayFigure<'a>(
    pub(super) &'a str,
    pub(super) &'a str,
    pub(super) &'static str,
    pub(super) Goal,
);

#[derive(Clone, Copy)]
pub(super) struct Recorder<'a> {
    pub(super) bench: Bench<'a>,
    pub(super) server: &'static str,
    pub(super) form: &'static str,
}

impl Recorder<'_> {
    /// Adds the result of one run, under the key `day-FORM-KEY`.
    pub(super) fn record(self, figure: DayFigure<'_>, value: f64) {
        self.record_with(figure, value, None);
    }

    /// As [`Self::record`], with the load of the machine.
    pub(super) fn record_with(self, figure: DayFigure<'_>, value: f64, load: Option<Load>) {
        self.record_in("day", figure, value, load);
    }

    /// As [`Self::record_with`], under the key `GROUP-FORM-KEY`.
    pub(super) fn record_in(
        self,
        group: &str,
        DayFigure(key, title, unit, goal): DayFigure<'_>,
        value: f64,
        load: Option<Load>,
    ) {
        let form = self.form;
        let mut book = self.bench.book.lock();
        let key =
            book.declare(&format!("{group}-{form}-{key}"), &format!("{group}, {form}: {title}"), unit, goal);
        book.record(key, self.server, value, load);
    }

    pub(super) fn progress(self, text: &str) {
        report::progress(self.bench.began, &format!("{}, {}: {text}", self.server, self.form));
    }

    pub(super) fn fail(self, group: &'static str, text: &str) {
        self.progress(text);
        self.bench.book.lock().failures.push((self.server, group, format!("{}: {text}", self.form)));
    }

    /// Calls `work`. An error, or a panic of the harness, is added to the report, and the benchmark continues.
    pub(super) fn attempt<T>(self, group: &'static str, work: impl FnOnce() -> Result<T>) -> Option<T> {
        self.progress(group);
        let result =
            catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err(anyhow!("the measurement panicked")));
        result.inspect_err(|error| self.fail(group, &format!("{error:#}"))).ok()
    }
}
