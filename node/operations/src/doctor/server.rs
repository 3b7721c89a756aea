//! Checks the state that the server reports: old and held messages in the queue, and nodes that are unavailable.

use futures::future::join_all;
use sterna_gateway_delivery::backup_mx::{BackupMx, Peers, ask_for_stuck_mail};
use sterna_gateway_delivery::withheld::{has_unread_quarantine, unread_holds};
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{ClusterView, CountsView, NodeView, Text, text};
use sterna_storage_directory::Directory;
use sterna_storage_kv::release;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_mail::queue::Queue;
use sterna_storage_raft::cluster::Node;
use sterna_storage_types::{Result, Timestamp, boxed};

/// A message that has been in the queue for longer than this is reported.
const OLD_MESSAGE_HOURS: i64 = 4;

/// Judges the state of the queue and the cluster. `cluster` is `None` on a single server.
pub fn check_server(counts: &CountsView, cluster: Option<&ClusterView>) -> Vec<Finding> {
    let finding = |check: Text, state, text: Text| Finding::new(SERVER, &check, state, text);
    let waiting = |oldest: Timestamp| (Timestamp::now().as_millis() - oldest.as_millis()) / 3_600_000;
    let hours = counts.oldest.map_or(0, waiting);
    let queue = match hours >= OLD_MESSAGE_HOURS {
        true => {
            let text = text!("a message has waited for {hours} hours", hours);
            finding(text!("queue"), State::Problem, text)
                .with_values(["old"])
                .with_cure(text!("`sterna queue list` shows the reasons"))
        }
        false if counts.held > 0 => {
            let text =
                text!("{count} messages, {held} of them on hold", count = counts.entries, held = counts.held);
            finding(text!("queue"), State::Ok, text)
        }
        false => finding(text!("queue"), State::Ok, text!("{count} messages", count = counts.entries)),
    };
    [queue].into_iter().chain(cluster.into_iter().flat_map(check_cluster)).collect()
}

/// Returns a finding for each account whose mail the hourly limit holds.
#[boxed]
pub async fn check_hourly_limit(directory: &Directory, queue: &Queue) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    for id in queue.accounts_over_limit().await? {
        let Some(account) = directory.account(id).await? else { continue };
        let address = account.address.to_string();
        let text =
            text!("{address} has exceeded its hourly limit, so its mail is held in the queue", address);
        let cure = text!(
            "its password may be stolen: read `sterna queue list --state held`, then release or cancel that mail"
        );
        findings.push(Finding::new(SERVER, &text!("hourly limit"), State::Problem, text).with_cure(cure));
    }
    Ok(findings)
}

/// Returns a problem if mail is on hold or in quarantine, and its digest has no reader.
#[boxed]
pub async fn check_digests(
    directory: &Directory,
    mail: &MailStore,
    queue: &Queue,
) -> Result<Option<Finding>> {
    let is_unread =
        has_unread_quarantine(directory, mail).await? || !unread_holds(directory, queue).await?.is_empty();
    Ok(is_unread.then(|| {
        let text =
            text!("mail is on hold or in quarantine, and no administrator or postmaster gets its digest");
        Finding::new(SERVER, &text!("digests"), State::Problem, text)
            .with_cure(text!("name an administrator with `sterna account role ADDRESS --whole-server`"))
    }))
}

/// Returns a problem for each node that keeps mail which it cannot hand over to the primary region. `own` is the
/// backup MX of this node.
#[boxed]
pub async fn check_hand_over(
    cluster: &ClusterView,
    peers: &dyn Peers,
    own: Option<BackupMx>,
) -> Vec<Finding> {
    let mut checks = Vec::new();
    for node in &cluster.nodes {
        if node.region.is_some() && !matches!(node.state.as_str(), "removed" | "frontend") {
            checks.push(hand_over_of(node, cluster.node, peers, own.as_ref()));
        }
    }
    join_all(checks).await.into_iter().flatten().collect()
}

/// Each node has a check of its own, so that its problem begins and ends by itself, and lasts while it is silent.
async fn hand_over_of(
    node: &NodeView,
    own_id: u64,
    peers: &dyn Peers,
    own: Option<&BackupMx>,
) -> Option<Finding> {
    let id = node.id;
    let is_stuck = match own {
        Some(mx) if id == own_id => mx.has_stuck_mail().await.ok(),
        None if id == own_id => Some(false),
        _ if node.answers == Some(false) => None,
        _ => ask_for_stuck_mail(peers, id).await,
    };
    let check = text!("hand-over by node {id}", id);
    match is_stuck {
        Some(false) => None,
        Some(true) => {
            let text = text!("this node keeps accepted mail that it cannot hand over to the primary region");
            let cure = text!("`sterna region held` on that node lists it: see docs/operate/regions.md");
            Some(Finding::new(SERVER, &check, State::Problem, text).with_cure(cure))
        }
        None => Some(Finding::new(
            SERVER,
            &check,
            State::Unknown,
            text!("the node does not report its held mail"),
        )),
    }
}

fn check_cluster(cluster: &ClusterView) -> Vec<Finding> {
    let finding = |check: Text, state, text: Text| Finding::new(SERVER, &check, state, text);
    let silent = cluster.nodes.iter().filter(|node| node.answers == Some(false)).map(|node| {
        let text = text!("node {id} at {address} cannot be reached", id = node.id, address = node.address);
        finding(text!("cluster"), State::Problem, text)
            .with_cure(text!("start it, or replace it: see docs/operate/cluster.md"))
    });
    let mut findings: Vec<Finding> = silent.collect();
    if findings.is_empty() {
        findings.push(finding(text!("cluster"), State::Ok, text!("all nodes answer")));
    }
    if cluster.groups.is_empty() {
        findings.push(match &cluster.warning {
            Some(warning) => finding(text!("quorum"), State::Problem, Text::verbatim(warning)),
            None => finding(text!("quorum"), State::Ok, text!("FoundationDB answers")),
        });
        return findings;
    }
    let leaderless = cluster.groups.iter().find(|group| !group.voters.is_empty() && group.leader.is_none());
    findings.push(match leaderless {
        Some(group) => finding(
            text!("quorum"),
            State::Problem,
            text!("the group {name} has no leader: it stores nothing", name = group.name),
        )
        .with_cure(text!("start a majority of its voters: `sterna cluster status` lists them")),
        None => finding(text!("quorum"), State::Ok, text!("each group has a leader")),
    });
    findings
}

/// Checks that all nodes support the same data format. Reports each node that runs an older release and so
/// cannot read the newest format that another node supports.
pub fn check_versions(nodes: &[Node]) -> Finding {
    let members = || nodes.iter().filter(|node| node.removed.is_none());
    let newest = members().map(|node| node.data_format).max();
    let older = members().filter(|node| Some(node.data_format) < newest);
    let older: Vec<String> =
        older.map(|node| format!("{} ({})", node.id.0, release::of_format(node.data_format))).collect();
    if older.is_empty() {
        return Finding::new(
            SERVER,
            &text!("versions"),
            State::Ok,
            text!("all nodes read the same data format"),
        );
    }
    let text = text!(
        "nodes with an older release: {nodes}; features that need new data are off",
        nodes = older.join(", ")
    );
    Finding::new(SERVER, &text!("versions"), State::Problem, text)
        .with_cure(text!("finish the upgrade: see docs/operate/upgrade.md"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use sterna_storage_kv::DataFormat;
    use sterna_storage_raft::NodeId;
    use sterna_storage_raft::cluster::{Fingerprint, Site};

    use super::*;

    #[test]
    fn group_with_voters_and_no_leader_is_problem() {
        for (leader, voters, expected) in [
            (Some(1), vec![1, 2, 3], State::Ok),
            (None, vec![1, 2, 3], State::Problem),
            (None, vec![], State::Ok),
        ] {
            let group = json!({
                "name": "mail", "role": "follower", "leader": leader, "term": 1, "voters": voters,
                "learners": [], "applied_entries": 0,
            });
            let node = json!({ "id": 2, "address": "b:1", "state": "member", "answers": false });
            let view = json!({ "id": "c", "node": 1, "authority": "", "nodes": [node], "groups": [group] });
            let findings = check_cluster(&serde_json::from_value(view).expect("a view"));
            let states: Vec<_> = findings.iter().map(|one| (&*one.check, one.state)).collect();
            assert_eq!(states, [("cluster", State::Problem), ("quorum", expected)]);
        }
    }

    #[test]
    fn older_node_is_problem_until_removed() {
        let time = Timestamp::from_secs(0);
        let node = |id, data_format, removed| Node {
            id: NodeId(id),
            address: "a.example:1".to_owned().try_into().expect("an address"),
            key: Fingerprint([0; 32]),
            certified_until: time,
            joined: time,
            removed,
            data_format,
            site: Site::default(),
        };
        let check = |removed| {
            check_versions(&[
                node(1, DataFormat::stated(Some(&u8::MAX)), None),
                node(2, DataFormat::CURRENT, removed),
            ])
        };
        assert_eq!((check(None).state, check(Some(time)).state), (State::Problem, State::Ok));
        assert!(check(None).text.contains("older release: 2 (Sterna "));
    }
}
