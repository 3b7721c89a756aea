//! The final check. Compares the mail that exists at the end of a test with the ledger, which records what
//! the clients sent and what the servers acknowledged.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::server::{Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;

use super::editor::Edits;
use super::imap::{Fetched, Flags, Imap};
use super::ledger::{Attempt, Ledger, MAILBOXES, Mailbox, Outcome};
use super::message::{ACCOUNTS, Name};
use super::model::Own;
use super::shared::{RetryMode, SharedState};

/// Content of a mailbox.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Found {
    /// The messages, by UID.
    pub(super) messages: BTreeMap<u32, Own>,
    pub(super) octets: u64,
}

/// Counts of the audit.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) promised: usize,
    pub(super) doubtful: usize,
    /// `doubtful` counts the attempts that were sent completely but got no response. This field counts how
    /// many of those attempts resulted in a stored message.
    pub(super) doubtful_there: usize,
    pub(super) messages: usize,
    pub(super) far: usize,
}

/// Reads a whole mailbox and checks its UIDs, MODSEQs, counters and texts.
fn mailbox(imap: &mut Imap<'_, '_>, ledger: &Ledger, place: Mailbox) -> io::Result<Found> {
    let status = imap.status(place)?;
    let mut found = BTreeMap::new();
    let mut octets = 0;
    let look = |message: Fetched| {
        let Fetched { uid, modseq, size_octets, .. } = message;
        let last = found.last_key_value().map_or(0, |(last, _)| *last);
        assert!(uid > last, "{place:?}: UIDs do not ascend: {uid} after {last}");
        assert!(modseq > 0 && modseq <= status["HIGHESTMODSEQ"], "MODSEQ {modseq} of {uid} in {place:?}");
        assert_eq!(size_octets, message.text.len() as u64, "RFC822.SIZE of {uid} in {place:?}");
        let name = Name::of(&message.text).unwrap_or_else(|error| panic!("{place:?} {uid}: {error}"));
        assert!(
            message.text.ends_with(&name.text()),
            "{name} ({uid} in {place:?}) is damaged: {}",
            message.text
        );
        ledger.record_seen(place, uid, &name);
        octets += size_octets;
        found.insert(uid, Own { name, flags: message.flags });
    };
    if status["MESSAGES"] > 0 {
        imap.each_message(place, look)?;
    }
    let last = found.last_key_value().map_or(0, |(last, _)| u64::from(*last));
    assert!(last < status["UIDNEXT"], "{place:?}: UID {last} is not below UIDNEXT: {status:?}");
    let with = |flag: &str| found.values().filter(|own: &&Own| own.flags.contains(flag)).count();
    let recount = [
        ("MESSAGES", found.len() as u64),
        ("UNSEEN", (found.len() - with("\\Seen")) as u64),
        ("DELETED", with("\\Deleted") as u64),
        ("SIZE", octets),
    ];
    for (item, counted) in recount {
        assert_eq!(status[item], counted, "{item} of {place:?}");
    }
    ledger.known(|known| {
        let back = found.keys().find(|uid| known.gone.contains(&(place, **uid)));
        assert!(back.is_none(), "{back:?} in {place:?} was expunged and has reappeared");
        for ((_, uid), name) in known.seen.iter().filter(|((seen, _), _)| *seen == place) {
            let is_accounted = found.contains_key(uid) || known.gone.contains(&(place, *uid));
            assert!(is_accounted, "{name} had UID {uid} in {place:?} and is missing");
        }
    });
    Ok(Found { messages: found, octets })
}

/// Reads all mailboxes at one of the servers.
pub(super) fn mailboxes(world: &SharedState, at: usize) -> HashMap<Mailbox, Found> {
    let mut all = HashMap::new();
    for account in 0..ACCOUNTS.len() {
        world.retry(Service::Imap, at, RetryMode::Patient, |line| {
            let mut imap = Imap::log_in(line, account)?;
            for mailbox in MAILBOXES {
                let place = Mailbox { account, mailbox };
                all.insert(place, self::mailbox(&mut imap, &world.ledger, place)?);
            }
            Ok(())
        });
    }
    all
}

/// Checks that the message of every delivery attempt is in the expected mailboxes and nowhere else. Does the
/// same for the messages of the editors, the clients that change mailboxes by IMAP.
pub(super) fn attempts(
    ledger: &Ledger,
    found: &HashMap<Mailbox, Found>,
    far: &HashSet<Name>,
    editors: &HashMap<usize, Edits>,
) -> Counts {
    let mut copies = HashMap::<(Name, Mailbox), usize>::new();
    for (place, Found { messages, .. }) in found {
        let state = editors.get(&place.account).map(|edits| match place.mailbox {
            "INBOX" => &edits.state[0],
            _ => &edits.state[1],
        });
        let is_own = |own: &Own| matches!(own.name.kind, "edit" | "bulk");
        let own: BTreeMap<u32, Own> =
            messages.iter().filter(|(_, own)| is_own(own)).map(|(uid, own)| (*uid, own.clone())).collect();
        assert_eq!(Some(&own), state, "{place:?} differs from the editor's state");
        for other in messages.values().filter(|own| !is_own(own)) {
            *copies.entry((other.name.clone(), *place)).or_default() += 1;
        }
    }
    let mut counts = Counts { far: far.len(), ..Counts::default() };
    counts.messages = found.values().map(|found| found.messages.len()).sum();
    ledger.known(|known| {
        for (name, attempt) in &known.attempts {
            let there = |place: &Mailbox| copies.remove(&(name.clone(), *place)).unwrap_or(0);
            let mut there: Vec<usize> = attempt.places.iter().map(there).collect();
            // The remote server may get a message twice. This happens if Sterna is killed between the remote
            // server's acceptance and the commit that records the delivery.
            there.extend(attempt.remote.then(|| usize::from(far.contains(name))));
            judge(name, attempt, &there, &mut counts);
        }
        let unknown = far.iter().find(|name| !known.attempts.contains_key(name));
        assert!(unknown.is_none(), "the remote server has {unknown:?}, which was never sent");
    });
    assert!(copies.is_empty(), "messages in unexpected mailboxes: {:?}", copies.keys().collect::<Vec<_>>());
    counts
}

fn judge(name: &Name, attempt: &Attempt, there: &[usize], counts: &mut Counts) {
    let all = |count: usize| there.iter().all(|copies| *copies == count);
    match attempt.outcome {
        Outcome::Unsent => assert!(all(0), "{name} was not sent completely, but exists: {there:?}"),
        Outcome::Promised => {
            counts.promised += 1;
            assert!(all(1), "{name} was acknowledged, but exists {there:?} times: {attempt:?}");
        }
        Outcome::Unknown => {
            counts.doubtful += 1;
            counts.doubtful_there += usize::from(all(1));
            assert!(all(0) || all(1), "{name} was delivered inconsistently: {there:?} of {attempt:?}");
        }
    }
}

/// Returns the messages that the remote server has received completely.
pub(super) fn far(sink: &Sink) -> HashSet<Name> {
    let whole = |message: String| {
        let message = message.replace("\r\n", "\n");
        let name = Name::of(&message).ok()?;
        message.trim_end().ends_with(name.text().replace("\r\n", "\n").trim_end()).then_some(name)
    };
    sink.each_message().filter_map(whole).collect()
}

/// Checks that each account's usage equals the size of its messages.
pub(super) fn quotas(at: usize, server: &TestServer, world: &SharedState, found: &HashMap<Mailbox, Found>) {
    for account in 0..ACCOUNTS.len() {
        let of_account = found.iter().filter(|(place, _)| place.account == account);
        quota(at, server, world, account, of_account.map(|(_, found)| found.octets).sum());
    }
}

/// Checks that the account's usage is exactly `octets`: a further message must be accepted if the quota
/// leaves exactly enough space for it, and rejected if the quota is one octet smaller.
fn quota(at: usize, server: &TestServer, world: &SharedState, account: usize, octets: u64) {
    let name = Name { kind: "append", account, client: 99, number: 1, attempt: 1, octets: 100, addresses: 0 };
    let whole = octets + name.text().len() as u64;
    let place = Mailbox { account, mailbox: MAILBOXES[1] };
    let limit = |octets: u64| {
        let owner = address(ACCOUNTS[account]);
        ApiCaller::token(server).ok(
            "PATCH",
            &format!("/accounts/{owner}"),
            &serde_json::json!({ "quota_octets": octets }),
        );
    };
    limit(whole - 1);
    world.retry(Service::Imap, at, RetryMode::Patient, |line| {
        let refused = Imap::log_in(line, account)?.refused_append(place, &name)?;
        assert!(
            refused.contains("[OVERQUOTA]"),
            "the usage of {} is below {octets} octets: {refused}",
            place.owner()
        );
        Ok(())
    });
    // Changing an account closes its sessions.
    limit(whole);
    world.retry(Service::Imap, at, RetryMode::Patient, |line| {
        Imap::log_in(line, account)?.append(place, &Flags::new(), &name, false).map(drop)
    });
}
