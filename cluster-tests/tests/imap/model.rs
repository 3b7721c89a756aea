//! Several clients send random commands to three nodes, and the results are compared with a naive model of
//! the account.
//!
//! In each round up to three clients send a change at the same time. A separate reader then reads the whole
//! account afresh. The state that it reads must equal the result of applying the round's changes to the model
//! in some order. The clients also disconnect for a random number of rounds and reconnect to any node. After
//! reconnecting, they must see the same state as the reader.

use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};
use rand::{Rng as _, SeedableRng as _};
use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::server::Options;
use sterna_cluster_tests::test_env::{brief_or_thorough, print_uncaptured, setting};

use super::naive_account::{Change, DELETED, Flags, MAILBOXES, Message, NaiveAccount, NaiveMailbox};
use super::synchronizing_client::{SynchronizingClient, number_after};

/// For each client: the extensions that it enables, and the index of its mailbox.
const CLIENTS: [(&str, usize); 7] = [
    ("QRESYNC", 0),
    ("QRESYNC IMAP4rev2", 0),
    ("QRESYNC UIDONLY", 0),
    ("", 0),
    ("QRESYNC", 1),
    ("UIDONLY", 1),
    ("CONDSTORE", 1),
];
const FLAGS: [&str; 4] = [DELETED, "\\Seen", "\\Flagged", "$Work"];
/// No more messages are copied to a mailbox once it has this many.
const MESSAGES: usize = 30;

#[test]
fn random_commands_match_naive_account() {
    compare_with_model(&TestCluster::start(&["ann"]));
}

#[test]
fn random_commands_match_model_on_foundationdb() {
    compare_with_model(&TestCluster::on_foundationdb(&["ann"], &Options::default()));
}

fn compare_with_model(cluster: &TestCluster) {
    let seed = setting("STERNA_IMAP_MODEL_SEED").unwrap_or(5321);
    let duration =
        Duration::from_secs(setting("STERNA_IMAP_MODEL_SECONDS").unwrap_or_else(|| brief_or_thorough(4, 10)));
    print_uncaptured(&format!("IMAP model: STERNA_IMAP_MODEL_SEED={seed}"));

    let mut rng = StdRng::seed_from_u64(seed);
    let mut clients = CLIENTS.map(|(extensions, mailbox)| SynchronizingClient::new(extensions, mailbox));
    let mut account = NaiveAccount::default();
    let mut rounds = 0;
    let mut connects = 0;
    let mut readers = cluster.nodes.each_ref().map(|node| {
        let mut reader = SynchronizingClient::new("", 0);
        reader.connect(node, false);
        reader
    });
    let began = Instant::now();
    while began.elapsed() < duration || rounds < 20 {
        rounds += 1;
        for (number, client) in clients.iter_mut().enumerate() {
            match (client.is_connected(), rng.random_range(0..20)) {
                (true, 0) => client.disconnect(),
                (true, 1..=3) => {
                    check_session(client, &account, &format!("client {number} in round {rounds}"))
                }
                (false, 0..=3) => {
                    client.connect(&cluster.nodes[rng.random_range(0..3)], rng.random());
                    let expected = &account[client.mailbox].messages;
                    assert_eq!(&client.messages, expected, "client {number} reconnects in round {rounds}");
                    connects += 1;
                }
                _ => {}
            }
        }
        let count = rng.random_range(1..=3);
        let mut active =
            clients.iter_mut().filter(|client| client.is_connected()).choose_multiple(&mut rng, count);
        let mut changes = Vec::new();
        for (place, client) in active.iter().enumerate() {
            let octets = 20 + (3 * rounds + place) % 5_000;
            changes.push((client.mailbox, random_change(&mut rng, client, &account, octets)));
        }
        active.iter_mut().zip(&changes).for_each(|(client, (_, change))| client.begin(change));
        active.iter_mut().zip(&changes).for_each(|(client, (_, change))| client.finish_change(change));
        let found = [0, 1].map(|mailbox| read_afresh(&mut readers[rng.random_range(0..3)], mailbox));
        let is_possible = can_lead_to(&account, &changes, &found);
        assert!(is_possible, "round {rounds}: no order of {changes:?}\nleads from {account:?}\nto {found:?}");
        account = found;
    }
    for (number, client) in clients.iter_mut().enumerate() {
        if !client.is_connected() {
            client.connect(&cluster.nodes[number % 3], false);
        }
        check_session(client, &account, &format!("client {number} at the end"));
    }
    print_uncaptured(&format!("IMAP model: {rounds} rounds, {connects} connects"));
}

/// Chooses a random change to messages that the client knows, including messages that other clients have
/// expunged since this client last synchronized.
fn random_change(
    rng: &mut StdRng,
    client: &SynchronizingClient,
    account: &NaiveAccount,
    octets: usize,
) -> Change {
    let flags: Flags = FLAGS.into_iter().filter(|_| rng.random_ratio(1, 3)).map(Into::into).collect();
    let uids: Vec<u32> = client.messages.keys().copied().filter(|_| rng.random_ratio(1, 3)).collect();
    let to = rng.random_range(0..MAILBOXES.len());
    match rng.random_range(0..12) {
        0 => Change::Expunge(None),
        action if action < 4 || uids.is_empty() => Change::Append { to, message: Message { octets, flags } },
        4 => Change::Expunge(Some(uids)),
        5 if account[to].messages.len() < MESSAGES => Change::Copy { uids, to },
        6 => Change::Move { uids, to: 1 - client.mailbox },
        _ => Change::Store {
            uids,
            sign: ["+", "-", ""].choose(rng).expect("not empty"),
            flags,
            is_silent: rng.random(),
        },
    }
}

/// Returns whether some order of the changes leads from `before` to `after`. Each change comes with the
/// mailbox that its client has selected.
fn can_lead_to(before: &NaiveAccount, changes: &[(usize, Change)], after: &NaiveAccount) -> bool {
    if changes.is_empty() {
        return before == after;
    }
    (0..changes.len()).any(|first| {
        let mut account = before.clone();
        let mut rest = changes.to_vec();
        let (selected, change) = rest.remove(first);
        change.apply(&mut account, selected);
        can_lead_to(&account, &rest, after)
    })
}

fn read_afresh(client: &mut SynchronizingClient, mailbox: usize) -> NaiveMailbox {
    client.select(mailbox);
    let status = client.run(&format!("STATUS {} (UIDNEXT)", MAILBOXES[mailbox]));
    let uid_next = status.iter().find_map(|line| number_after(line, "UIDNEXT ")).expect("a status");
    let found = NaiveMailbox { last_uid: uid_next as u32 - 1, messages: client.messages.clone() };
    client.run("UNSELECT");
    found
}

/// Checks that NOOP brings the client up to date, and that SEARCH agrees.
fn check_session(client: &mut SynchronizingClient, account: &NaiveAccount, place: &str) {
    let expected = &account[client.mailbox].messages;
    client.run("NOOP");
    assert_eq!(&client.messages, expected, "{place}");
    let matching =
        expected.values().filter(|one| one.flags.contains("$Work") && !one.flags.contains(DELETED));
    let found = client.run("UID SEARCH RETURN (COUNT) KEYWORD $Work UNDELETED");
    let count = found.iter().find_map(|line| number_after(line, "COUNT "));
    assert_eq!(count, Some(matching.count() as u64), "{place}");
}
