//! Shared mailboxes, where a transcript is not enough: groups, aliases, and many messages.

use sterna_storage_directory::{Alias, NewGroup};
use sterna_storage_types::{Address, Flags};

use super::support::{Client, Node, Setting};

const INBOX: &str = "\"Other Users/ann@example.org/INBOX\"";

fn address(name: &str) -> Address {
    format!("{name}@example.org").parse().expect("an address")
}

/// Returns a node with sessions of ann and bob.
async fn start() -> (Node, Client, Client) {
    let node = Node::start(&Setting { users: vec!["bob".into()], ..Setting::default() }).await;
    let mut ann = node.connect().await;
    ann.log_in(false).await;
    let mut bob = node.connect().await;
    bob.log_in_as("bob", false).await;
    (node, ann, bob)
}

/// Runs a command whose responses must contain `expected`.
async fn expect(client: &mut Client, command: &str, expected: &str) {
    client.send(format!("t {command}\r\n").as_bytes()).await;
    let mut responses = String::new();
    while !responses.contains("\nt ") {
        responses.push('\n');
        responses.push_str(&client.line().await.expect("a response"));
    }
    assert!(responses.contains(expected), "{command}: {responses}");
}

#[tokio::test]
async fn rights_of_group_follow_its_members() {
    let (node, mut ann, mut bob) = start().await;
    let directory = &node.context.directory;
    let team = address("team");
    let members = [address("bob")];
    let group = NewGroup { address: team.clone(), is_list: false, owners: vec![address("ann")] };
    directory.create_group(group.clone()).await.expect("created");
    expect(&mut ann, "SETACL INBOX team@example.org lr", "t OK").await;
    expect(&mut ann, "SETACL INBOX -team r", "t NO [CANNOT]").await;
    expect(&mut ann, "GETACL INBOX", " team@example.org lr\n").await;
    let my_rights = format!("MYRIGHTS {INBOX}");
    expect(&mut bob, &my_rights, "t NO [NONEXISTENT]").await;

    expect(&mut bob, &format!("NOTIFY SET (mailboxes {INBOX} (MailboxName))"), "t OK").await;
    directory.add_group_members(&team, &members).await.expect("added");
    assert_eq!(bob.line().await, Some(format!("* LIST (\\HasNoChildren \\Subscribed) \"/\" {INBOX}")));
    expect(&mut bob, "NOTIFY NONE", "t OK").await;
    expect(&mut bob, &format!("SELECT {INBOX}"), "t OK").await;
    directory.remove_group_members(&team, &members).await.expect("removed");
    assert_eq!(bob.line().await.as_deref(), Some("* BYE The open mailbox is no longer shared with you"));

    // A new group at the same address inherits nothing.
    directory.delete_group(&team).await.expect("deleted");
    directory.create_group(group).await.expect("created");
    directory.add_group_members(&team, &members).await.expect("added");
    let mut bob = node.connect().await;
    bob.log_in_as("bob", false).await;
    expect(&mut bob, &my_rights, "t NO [NONEXISTENT]").await;
    expect(&mut ann, "SETACL INBOX team lrs", "t OK").await;
    expect(&mut bob, &my_rights, " lrs\n").await;
    expect(&mut ann, "DELETEACL INBOX team", "t OK").await;
    expect(&mut bob, &my_rights, "t NO [NONEXISTENT]").await;
}

#[tokio::test]
async fn alias_stands_for_its_accounts() {
    let (node, mut ann, mut bob) = start().await;
    let outside: Address = "kim@elsewhere.example".parse().expect("an address");
    for (name, targets) in [
        ("robert", vec![address("bob")]),
        ("away", vec![outside]),
        ("all", ["ann", "robert", "away"].map(address).to_vec()),
    ] {
        node.context.directory.create_alias(&Alias::new(address(name), targets)).await.expect("created");
    }
    for name in ["robert", "all"] {
        expect(&mut ann, &format!("SETACL INBOX {name} lr"), "t OK").await;
        expect(&mut ann, "GETACL INBOX", "lrswipkxteacd bob@example.org lr\n").await;
        expect(&mut ann, &format!("DELETEACL INBOX {name}"), "t OK").await;
        expect(&mut bob, &format!("MYRIGHTS {INBOX}"), "t NO").await;
    }
    expect(&mut ann, "SETACL INBOX away lr", "t NO [NONEXISTENT]").await;
}

#[tokio::test]
async fn own_seen_follows_many_messages() {
    let (node, mut ann, mut bob) = start().await;
    node.file("INBOX", Flags::default(), b"Subject: x\r\n\r\n".to_vec()).await;
    expect(&mut ann, "SETACL INBOX bob lrs", "t OK").await;
    expect(&mut ann, "SELECT INBOX", "t OK").await;
    // More messages than one transaction copies.
    for _ in 0..11 {
        expect(&mut ann, "COPY 1:* INBOX", "t OK").await;
    }
    expect(&mut bob, &format!("SELECT {INBOX}"), "t OK").await;
    expect(&mut bob, "STORE 2:1023,1025:2047 +FLAGS.SILENT (\\Seen)", "t OK").await;
    for command in ["COPY", "MOVE"] {
        expect(&mut ann, &format!("CREATE INBOX/{command}"), "t OK").await;
        expect(&mut ann, &format!("{command} 1:* INBOX/{command}"), "t OK").await;
        expect(&mut bob, &format!("SELECT \"Other Users/ann@example.org/INBOX/{command}\""), "t OK").await;
        expect(&mut bob, "SEARCH UNSEEN", "* SEARCH 1 1024 2048\n").await;
    }
}
