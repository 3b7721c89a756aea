//! RENAME, DELETE and APPEND for one folder, from three nodes at the same time.

use std::collections::BTreeMap;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured};

use super::synchronizing_client::number_after;
use crate::support::mail;

const COMMANDS: [&str; 3] = ["RENAME Old New", "DELETE Old", "APPEND Old {14+}\r\nSubject: x\r\n\r\n"];
/// The response to each of `COMMANDS` if the folder no longer exists.
const REFUSALS: [&str; 3] = ["r NO [NONEXISTENT]", "r NO [NONEXISTENT]", "r NO [TRYCREATE]"];

#[test]
fn concurrent_rename_delete_and_append_take_turns() {
    for cluster in TestCluster::on_each_engine(&["ann"]) {
        cluster.nodes[0].cli(&["account", "set", "ann@example.test", "--quota", "1MB"]);
        let mut clients = cluster.nodes.each_ref().map(|node| mail::log_in(node, "ann"));
        let mut last_validity = 0;
        let mut outcomes = BTreeMap::<_, u32>::new();
        for round in 0..brief_or_thorough(18_usize, 60) {
            mail::command(&mut clients[0], "CREATE Old");
            let validity = status(&mut clients[1], "Old", "UIDVALIDITY").expect("just created");
            assert!(validity > last_validity, "round {round}: UIDVALIDITY {validity} after {last_validity}");
            last_validity = validity;
            // Rotate the commands from round to round. Over all rounds, each command is sent first at least once,
            // and goes to each node.
            let node_of = |command: usize| (command + round / 3) % 3;
            for command in (round..round + 3).map(|command| command % 3) {
                clients[node_of(command)].send_line(&format!("r {}", COMMANDS[command]));
            }
            let [renamed, deleted, appended] = [0, 1, 2].map(|command| {
                let answer = clients[node_of(command)].expect_after("r ").pop().expect("a tagged line");
                let is_done = answer.starts_with("r OK");
                assert!(is_done || answer.starts_with(REFUSALS[command]), "{}: {answer}", COMMANDS[command]);
                is_done
            });
            assert_ne!(renamed, deleted, "round {round}: exactly one of RENAME and DELETE must succeed");
            for client in &mut clients {
                assert_eq!(status(client, "Old", "MESSAGES"), None, "round {round}");
                assert_eq!(
                    status(client, "New", "MESSAGES"),
                    renamed.then_some(appended.into()),
                    "round {round}"
                );
            }
            if renamed {
                mail::command(&mut clients[2], "DELETE New");
            }
            *outcomes.entry((renamed, appended)).or_default() += 1;
        }
        let quota = mail::command(&mut clients[0], "GETQUOTAROOT INBOX");
        assert_eq!(quota.iter().find_map(|line| number_after(line, "(STORAGE ")), Some(0), "{quota:?}");
        print_uncaptured(&format!("rounds by (renamed, appended): {outcomes:?}"));
    }
}

/// Returns an item of STATUS, or `None` if the mailbox does not exist.
fn status(client: &mut LineClient, mailbox: &str, item: &str) -> Option<u64> {
    client.send_line(&format!("s STATUS {mailbox} ({item})"));
    let lines = client.expect_after("s ");
    let value = number_after(&lines[0], &format!("({item} "));
    assert!(value.is_some() || lines[0].starts_with("s NO [NONEXISTENT]"), "{lines:?}");
    value
}
