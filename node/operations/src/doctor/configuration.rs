//! Compares the settings of the running nodes, and reports nodes that cannot apply them or need a restart.

use std::collections::BTreeSet;
use std::time::Duration;

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{ConfigDifferenceView, ConfigVariantView, Text, text};
use sterna_node_config::{ClusterValues, SEALED, catalogue};
use sterna_storage_directory::Directory;
use sterna_storage_mail::queue::{NodeSettings, Queue, RunningNodes};
use sterna_storage_types::{Result, Timestamp, boxed};
use toml::Value;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer as _, X509Certificate};

/// The key under which certificates are compared.
const CERTIFICATE: &str = "tls.certificate";
/// Separates a certificate's names from its last day.
const UNTIL: &str = " until ";
/// Age of a revision from which a node that has not read it counts as stuck.
const REVISION_DELAY: Duration = Duration::from_secs(10);

/// Returns what a node reports of its certificate: the names, and the last day.
pub fn certificate_summary(octets: &[u8]) -> Option<String> {
    let (_, leaf) = X509Certificate::from_der(octets).ok()?;
    let names = &leaf.subject_alternative_name().ok()??.value.general_names;
    let names = names
        .iter()
        .filter_map(|name| if let GeneralName::DNSName(name) = name { Some(*name) } else { None });
    let names = Vec::from_iter(names.collect::<BTreeSet<_>>()).join(" ");
    Some(format!("{names}{UNTIL}{}", leaf.validity().not_after.to_datetime().date()))
}

/// Returns the settings in which nodes differ. A node has the value of its file, else that of the cluster, else the
/// default. Secrets are not compared.
pub fn config_differences(cluster: &ClusterValues, nodes: &[NodeSettings]) -> Vec<ConfigDifferenceView> {
    let keys: BTreeSet<&String> = nodes.iter().flat_map(|node| node.in_file.keys()).collect();
    let mut differences = Vec::new();
    for key in keys {
        let otherwise = value_without_file(cluster, key);
        let value_of = |node: &NodeSettings| node.in_file.get(key).or(otherwise.as_ref()).cloned();
        differences.extend(difference(key, nodes, &value_of));
    }
    // Nodes may have certificates for different names. One with the same names and another date has missed a renewal.
    let names_of = |node: &NodeSettings| Some(node.certificate.split_once(UNTIL)?.0.to_owned());
    for names in nodes.iter().filter_map(names_of).collect::<BTreeSet<_>>() {
        let alike: Vec<_> =
            nodes.iter().filter(|node| names_of(node).as_ref() == Some(&names)).cloned().collect();
        differences.extend(difference(CERTIFICATE, &alike, &|node| Some(node.certificate.clone())));
    }
    differences
}

/// Returns whether a file that has `text` for this key may give its node another value than the cluster does.
pub fn overrides_cluster(cluster: &ClusterValues, key: &str, text: &str) -> bool {
    // Two secrets look the same when they are masked.
    text.contains(SEALED) || !is_same(Some(text), value_without_file(cluster, key).as_deref())
}

/// Returns the cluster's value in TOML, or else the default.
fn value_without_file(cluster: &ClusterValues, key: &str) -> Option<String> {
    let default = || catalogue::setting(key)?.default.clone();
    cluster.shown().remove(key).or_else(default).map(|value| value.to_string())
}

fn difference(
    key: &str,
    nodes: &[NodeSettings],
    value_of: &dyn Fn(&NodeSettings) -> Option<String>,
) -> Option<ConfigDifferenceView> {
    let mut values: Vec<ConfigVariantView> = Vec::new();
    for node in nodes {
        let value = value_of(node);
        match values.iter_mut().find(|known| is_same(known.value.as_deref(), value.as_deref())) {
            Some(known) => known.nodes.push(node.name.clone()),
            None => values.push(ConfigVariantView { value, nodes: vec![node.name.clone()] }),
        }
    }
    (values.len() > 1).then(|| ConfigDifferenceView { key: key.to_owned(), values })
}

/// Compares values in TOML. A file may have `5` for `5.0`.
fn is_same(one: Option<&str>, other: Option<&str>) -> bool {
    let parse = |text: Option<&str>| text?.parse::<Value>().ok();
    match (parse(one), parse(other)) {
        (Some(Value::Integer(whole)), Some(Value::Float(float)))
        | (Some(Value::Float(float)), Some(Value::Integer(whole))) => whole as f64 == float,
        _ => one == other,
    }
}

/// Returns the number and the values of the newest revision below `before` that can be read; else those of revision 0.
#[boxed]
pub async fn last_readable_config(
    directory: &Directory,
    mut before: Option<u64>,
) -> Result<(u64, ClusterValues)> {
    while let Some(revision) = directory.configuration_history(before, 1).await?.pop() {
        if let Some(values) = ClusterValues::of(&revision) {
            return Ok((revision.number, values));
        }
        before = Some(revision.number);
    }
    Ok((0, ClusterValues::default()))
}

/// Checks that all nodes run the same settings. Returns no finding if they do.
#[boxed]
pub async fn check_configuration(directory: &Directory, queue: &Queue) -> Vec<Finding> {
    let read = async {
        let newest = directory.configuration_history(None, 1).await?.pop().unwrap_or_default();
        let mut running = queue.running_nodes().await?;
        for node in running.reports.iter_mut().filter(|node| node.seen < newest.number) {
            if Timestamp::now().since(newest.at) > REVISION_DELAY {
                node.problem.get_or_insert_with(|| format!("revision {} has not arrived", newest.number));
            }
        }
        let (_, values) = last_readable_config(directory, None).await?;
        anyhow::Ok(judge(&values, &running))
    };
    read.await.unwrap_or_else(|error| vec![finding(State::Unknown, Text::verbatim(error))])
}

fn finding(state: State, text: Text) -> Finding {
    Finding::new(SERVER, &text!("configuration"), state, text)
}

/// The ids do not depend on the names of nodes, so that an accepted finding stays so while frontends come and go.
fn judge(cluster: &ClusterValues, running: &RunningNodes) -> Vec<Finding> {
    let mut findings: Vec<_> =
        config_differences(cluster, &running.reports).iter().map(of_difference).collect();
    let problems: BTreeSet<&String> = running.reports.iter().flat_map(|node| &node.problem).collect();
    for problem in problems {
        let nodes = names(&running.reports, &|node| node.problem.as_ref() == Some(problem));
        let text = text!("the last good settings stay in force on {nodes}", nodes);
        let cure = text!("correct the setting or the node's file, or run `sterna config rollback`");
        findings.push(
            finding(State::Problem, text.then(Text::verbatim(problem))).with_error(problem).with_cure(cure),
        );
    }
    let keys: BTreeSet<&str> =
        running.reports.iter().flat_map(|node| &node.awaiting_restart).map(String::as_str).collect();
    if !keys.is_empty() {
        let nodes = names(&running.reports, &|node| !node.awaiting_restart.is_empty());
        let settings = Vec::from_iter(keys.iter().copied()).join(", ");
        let text = text!("changes of {settings} wait for a restart of {nodes}", settings, nodes);
        findings.push(
            finding(State::Problem, text).with_values(keys).with_cure(text!("restart one node at a time")),
        );
    }
    if running.silent > 0 && *cluster != ClusterValues::default() {
        let text = text!("nodes with a release before 2.0 ignore the cluster's settings");
        findings.push(
            finding(State::Problem, text).with_cure(text!("finish the upgrade: see docs/operate/upgrade.md")),
        );
    }
    findings
}

fn of_difference(ConfigDifferenceView { key, values }: &ConfigDifferenceView) -> Finding {
    let texts = values.iter().map(|one| one.value.as_deref().unwrap_or("-"));
    let variants = texts.clone().zip(values).map(|(text, one)| format!("{text} ({})", one.nodes.join(", ")));
    let variants = Text::verbatim(variants.collect::<Vec<_>>().join("; "));
    let finding = finding(State::Problem, text!("the nodes differ in {key}", key).then(variants));
    match key.as_str() {
        // Each renewal changes a date.
        CERTIFICATE => finding.with_values([key]).with_cure(text!(
            "give all nodes the same certificate, or accept this finding if each has its own"
        )),
        _ => finding
            .with_values(texts.chain([key.as_str()]))
            .with_cure(text!("remove it from the nodes' files, and set it with `sterna config set`")),
    }
}

fn names(nodes: &[NodeSettings], is_named: &dyn Fn(&NodeSettings) -> bool) -> String {
    nodes.iter().filter(|node| is_named(node)).map(|node| node.name.as_str()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, in_file: &[(&str, &str)]) -> NodeSettings {
        let in_file = in_file.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect();
        NodeSettings { name: name.to_owned(), in_file, ..NodeSettings::default() }
    }

    fn findings(cluster: &str, reports: &[NodeSettings], silent: usize) -> Vec<Finding> {
        let cluster = ClusterValues::parse(cluster).expect("TOML");
        judge(&cluster, &RunningNodes { reports: reports.to_vec(), silent })
    }

    fn texts(cluster: &str, reports: &[NodeSettings], silent: usize) -> Vec<String> {
        findings(cluster, reports, silent).into_iter().map(|finding| finding.text).collect()
    }

    #[test]
    fn nodes_differ_only_in_effective_values() {
        let with = |name, text| node(name, &[("smtp.recipients", text)]);
        let stored = "'smtp.recipients' = 300";
        assert_eq!(texts(stored, &[with("a", "200")], 0), [""; 0]);
        assert_eq!(texts(stored, &[with("a", "200"), with("b", "200")], 0), [""; 0]);
        assert_eq!(texts(stored, &[with("a", "300"), node("b", &[])], 0), [""; 0]);
        assert_eq!(texts("", &[with("a", "1000"), node("b", &[])], 0), [""; 0]);
        assert_eq!(
            texts(stored, &[with("a", "1000"), node("b", &[]), with("c", "300")], 0),
            ["the nodes differ in smtp.recipients: 1000 (a); 300 (b, c)"]
        );
        assert!(is_same(Some("5"), Some("5.0")) && !is_same(Some("5"), Some("5.5")));
    }

    #[test]
    fn finding_about_certificates_outlasts_renewal() {
        let with =
            |name, certificate: &str| NodeSettings { certificate: certificate.to_owned(), ..node(name, &[]) };
        let nodes =
            [with("a", "mx until 1"), with("b", "mx until 1"), with("c", "other until 2"), with("d", "")];
        assert_eq!(texts("", &nodes, 0), [""; 0]);
        let found = |one| findings("", &[with("a", one), with("b", "mx until 1")], 0).remove(0);
        let [before, after] = ["mx until 2", "mx until 3"].map(found);
        assert_eq!(before.text, "the nodes differ in tls.certificate: mx until 2 (a); mx until 1 (b)");
        assert_eq!(before.id, after.id);
    }

    #[test]
    fn failures_restarts_and_earlier_releases_are_found() {
        let failed = |name| NodeSettings { problem: Some("no such file".to_owned()), ..node(name, &[]) };
        let waiting = NodeSettings { awaiting_restart: vec!["search.index".to_owned()], ..node("c", &[]) };
        assert_eq!(
            texts("'search.index' = false", &[failed("a"), failed("b"), waiting], 1),
            [
                "the last good settings stay in force on a, b: no such file",
                "changes of search.index wait for a restart of c",
                "nodes with a release before 2.0 ignore the cluster's settings",
            ]
        );
        assert_eq!(texts("", &[node("a", &[])], 1), [""; 0]);
    }
}
