//! Generates the reference page for metrics from the descriptions that the server gives to Prometheus.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use metrics::{Counter, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit};

use super::page::{compare, row};

/// The type, description and labels of a metric.
#[derive(Default)]
struct Metric {
    kind: &'static str,
    description: String,
    /// The values of each label. Only the series that are registered at startup are covered.
    labels: BTreeMap<String, BTreeSet<String>>,
}

/// A metrics recorder that collects the descriptions of metrics instead of their values.
#[derive(Default)]
struct Catalogue(Mutex<BTreeMap<String, Metric>>);

impl Catalogue {
    fn describe(&self, name: &KeyName, kind: &'static str, description: &SharedString) {
        let mut metrics = self.0.lock().expect("no panic");
        let metric = metrics.entry(name.as_str().to_owned()).or_default();
        (metric.kind, metric.description) = (kind, description.to_string());
    }

    fn register(&self, key: &Key) {
        let mut metrics = self.0.lock().expect("no panic");
        let metric = metrics.entry(key.name().to_owned()).or_default();
        for label in key.labels().filter(|label| label.key() != "version") {
            metric.labels.entry(label.key().to_owned()).or_default().insert(label.value().to_owned());
        }
    }
}

impl Recorder for Catalogue {
    fn describe_counter(&self, name: KeyName, _: Option<Unit>, description: SharedString) {
        self.describe(&name, "counter", &description);
    }

    fn describe_gauge(&self, name: KeyName, _: Option<Unit>, description: SharedString) {
        self.describe(&name, "gauge", &description);
    }

    fn describe_histogram(&self, name: KeyName, _: Option<Unit>, description: SharedString) {
        self.describe(&name, "histogram", &description);
    }

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.register(key);
        Counter::noop()
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.register(key);
        Gauge::noop()
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        self.register(key);
        Histogram::noop()
    }
}

#[test]
fn reference_page_of_metrics_is_current() {
    let catalogue = Catalogue::default();
    metrics::with_local_recorder(&catalogue, sterna_node_admin::metrics::describe);
    let mut page = "# Metrics\n\nWhat `GET /metrics` returns on the [monitoring port](../operate/monitoring.md#metrics). Labels without \
                    a list of values are named in the text.\n\n"
        .to_owned();
    page += &(row(&["metric", "type", "labels", ""]) + &row(&["---"; 4]));
    for (name, metric) in catalogue.0.into_inner().expect("no panic") {
        assert!(!metric.description.is_empty(), "{name} has no description");
        let labels = metric.labels.into_iter().map(|(label, values)| {
            let values: Vec<String> = values.into_iter().map(|value| format!("`{value}`")).collect();
            format!("`{label}`: {}", values.join(", "))
        });
        let labels = labels.collect::<Vec<_>>().join("; ");
        page += &row(&[&format!("`{name}`"), metric.kind, &labels, &metric.description]);
    }
    compare("metrics.md", &page);
}
