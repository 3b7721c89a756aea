//! Results by figure and server, and their comparison with the targets.

use std::collections::BTreeMap;

use crate::host::meter::Load;
use crate::metrics::{FIGURES, Figure, Goal};

/// Name of the single Sterna server in the results. Its figures are compared with those of the other servers.
pub(crate) const OWN: &str = "sterna";
/// Name of the Sterna server that runs the binary of `--baseline`. It does not count as a peer.
pub(crate) const BASELINE: &str = "baseline";
/// Name of the Sterna cluster with three voters. Some figures compare it with the single server.
pub(crate) const CLUSTER: &str = "cluster";

/// Result of one run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    /// Value in the figure's unit.
    pub(crate) value: f64,
    /// Load of the machine during the run; `None` if it was not measured.
    pub(crate) load: Option<Load>,
}

/// Samples and failures of all servers.
#[derive(Debug, Default)]
pub(crate) struct BenchResults {
    samples: BTreeMap<(&'static str, &'static str), Vec<Sample>>,
    /// Figures that are not in [`FIGURES`], because the options decide which of them exist.
    declared: Vec<Figure>,
    /// The server, the group and the error text of each failure.
    pub(crate) failures: Vec<(&'static str, &'static str, String)>,
}

/// Minimum, median and maximum of a figure's runs.
#[derive(Debug, Clone)]
pub(crate) struct Spread {
    /// Value of each run, in the order of the runs.
    pub(crate) runs: Vec<f64>,
    pub(crate) least: f64,
    pub(crate) median: f64,
    pub(crate) most: f64,
    /// Highest load of the machine in any of the runs.
    pub(crate) load: Option<Load>,
}

impl BenchResults {
    /// Returns all figures, in the order of the report.
    pub(crate) fn figures(&self) -> impl Iterator<Item = &Figure> {
        FIGURES.iter().chain(&self.declared)
    }

    /// Adds a figure at the end of the report, unless its key is known. Returns the key.
    pub(crate) fn declare(&mut self, key: &str, title: &str, unit: &'static str, goal: Goal) -> &'static str {
        if let Some(figure) = self.figures().find(|figure| figure.key == key) {
            return figure.key;
        }
        let figure = Figure { key: key.to_owned().leak(), title: title.to_owned().leak(), unit, goal };
        self.declared.push(figure);
        figure.key
    }

    /// Adds the result of one run.
    pub(crate) fn record(&mut self, key: &'static str, server: &'static str, value: f64, load: Option<Load>) {
        debug_assert!(self.figures().any(|figure| figure.key == key), "{key} is no figure");
        let sample = Sample { value, load };
        self.samples.entry((key, server)).or_default().push(sample);
    }

    /// Returns the servers with results for the figure, Sterna first.
    pub(crate) fn servers(&self, key: &str) -> Vec<&'static str> {
        let mut servers: Vec<&'static str> =
            self.samples.keys().filter(|(figure, _)| *figure == key).map(|(_, server)| *server).collect();
        servers.sort_by_key(|server| *server != OWN);
        servers
    }

    /// Summarizes the runs of a figure. Returns `None` if there are none.
    pub(crate) fn spread(&self, key: &'static str, server: &'static str) -> Option<Spread> {
        let samples = self.samples.get(&(key, server))?;
        let runs: Vec<f64> = samples.iter().map(|sample| sample.value).collect();
        let mut sorted = runs.clone();
        sorted.sort_by(f64::total_cmp);
        let load = samples.iter().filter_map(|sample| sample.load).reduce(Load::worse);
        let least = *sorted.first()?;
        let most = *sorted.last()?;
        Some(Spread { runs, least, median: median(&sorted)?, most, load })
    }

    /// Returns the peer with the best median, and that median.
    pub(crate) fn best_peer(&self, figure: &Figure) -> Option<(&'static str, f64)> {
        let peers = self.servers(figure.key).into_iter().filter(|server| ![OWN, BASELINE].contains(server));
        let medians = peers.filter_map(|peer| Some((peer, self.spread(figure.key, peer)?.median)));
        medians.reduce(|best, other| if (other.1 > best.1) == figure.more_is_better() { other } else { best })
    }

    /// Divides Sterna's median by the best peer's median. If the target names another figure, divides by
    /// Sterna's median for that figure instead. Returns the ratio and the name of the peer or figure.
    pub(crate) fn ratio(&self, figure: &Figure) -> Option<(f64, &'static str)> {
        let own = self.spread(figure.key, OWN)?.median;
        let (other, name) = match figure.goal {
            Goal::TimesOwn(key, _) => (self.spread(key, OWN)?.median, key),
            _ => self.best_peer(figure).map(|(peer, median)| (median, peer))?,
        };
        (other > 0.0).then_some((own / other, name))
    }

    /// Divides Sterna's median by the baseline's median.
    pub(crate) fn ratio_to_baseline(&self, figure: &Figure) -> Option<f64> {
        let own = self.spread(figure.key, OWN)?.median;
        let baseline = self.spread(figure.key, BASELINE)?.median;
        (baseline > 0.0).then_some(own / baseline)
    }

    /// Returns whether the target is reached, or `None` if there is no target or nothing to compare with.
    pub(crate) fn is_reached(&self, figure: &Figure) -> Option<bool> {
        let own = self.spread(figure.key, OWN).or_else(|| self.spread(figure.key, CLUSTER))?.median;
        match figure.goal {
            Goal::TimesPeer(times) | Goal::TimesOwn(_, times) => Some(self.ratio(figure)?.0 >= times),
            Goal::AtMostTimesPeer(times) => Some(self.ratio(figure)?.0 <= times),
            Goal::AtMost(most) => Some(own <= most),
            Goal::AtLeast(least) => Some(own >= least),
            Goal::Stated => None,
        }
    }
}

/// Returns the median of sorted values.
fn median(sorted: &[f64]) -> Option<f64> {
    let middle = sorted.len() / 2;
    let upper = *sorted.get(middle)?;
    Some(if sorted.len() % 2 == 1 { upper } else { (sorted[middle - 1] + upper) / 2.0 })
}

/// Returns a percentile by the nearest-rank method. `part` is between 0 and 1: 0.99 for the 99th percentile.
pub(crate) fn percentile(values: &mut [f64], part: f64) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let rank = (values.len() as f64 * part).ceil() as usize;
    values.get(rank.saturating_sub(1)).copied()
}
