//! What a client sees of changes that were made on another node.

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::host::wait_for;

use super::support::deliver;
use crate::support::mail;

#[test]
fn search_finds_mail_of_other_nodes_without_noop() {
    for cluster in TestCluster::on_each_engine(&["ann"]) {
        let mut client = mail::log_in(&cluster.nodes[1], "ann");
        mail::command(&mut client, "SELECT INBOX");
        deliver(&cluster.nodes[0], "ann", "hello");
        wait_for("the message", || {
            let answers = mail::command(&mut client, "UID SEARCH ALL");
            answers.iter().any(|line| line.starts_with("* SEARCH 1")).then_some(())
        });
    }
}

#[test]
fn message_is_recent_on_one_node_only() {
    for cluster in TestCluster::on_each_engine(&["ann"]) {
        deliver(&cluster.nodes[0], "ann", "hello");
        let recent = std::thread::scope(|scope| {
            let select = |node| {
                let mut client = mail::log_in(node, "ann");
                mail::command(&mut client, "SELECT INBOX").contains(&"* 1 RECENT".to_owned())
            };
            let sessions: Vec<_> =
                cluster.nodes.iter().map(|node| scope.spawn(move || select(node))).collect();
            sessions.into_iter().map(|session| session.join().expect("selects")).filter(|is| *is).count()
        });
        assert_eq!(recent, 1);
    }
}

#[test]
fn notify_reports_changes_of_other_nodes() {
    for cluster in TestCluster::on_each_engine(&["ann"]) {
        let [one, two, three] = &cluster.nodes;
        let mut client = mail::log_in(one, "ann");
        let wanted =
            "MessageNew MessageExpunge FlagChange MailboxName SubscriptionChange MailboxMetadataChange";
        mail::command(&mut client, &format!("NOTIFY SET (personal ({wanted}))"));
        let mut other = mail::log_in(two, "ann");
        for (command, expected) in [
            ("CREATE Plans", "* LIST (\\HasNoChildren) \"/\" \"Plans\""),
            ("SUBSCRIBE Plans", "* LIST (\\HasNoChildren \\Subscribed) \"/\" \"Plans\""),
            ("SETMETADATA Plans (/shared/comment \"x\")", "* METADATA \"Plans\" /shared/comment"),
        ] {
            mail::command(&mut other, command);
            client.expect(expected);
        }
        let found = mail::command(&mut client, "GETMETADATA Plans /shared/comment");
        assert!(found.contains(&"* METADATA \"Plans\" (/shared/comment \"x\")".to_owned()), "{found:?}");
        deliver(three, "ann", "hello");
        client.expect("* STATUS \"INBOX\" (MESSAGES 1 UIDNEXT 2 ");
        let found = mail::command(&mut other, "ESEARCH IN (personal) SUBJECT hello");
        assert!(found.iter().any(|line| line.contains("MAILBOX \"INBOX\"")), "{found:?}");
        mail::command(&mut other, "SELECT INBOX");
        mail::command(&mut other, "STORE 1 +FLAGS (\\Seen)");
        client.expect("* STATUS \"INBOX\" (MESSAGES 1 UIDNEXT 2 ");
    }
}
