//! What users and administrators do in the primary region while its standby copies nothing, and what must hold
//! after the merge.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{Rng as _, SeedableRng as _};
use sterna_cluster_tests::cluster::refused;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, Service, TestServer, address};

use super::export::exported;
use crate::disk::full::incompressible;
use crate::support::incoming::{json, send};
use crate::support::keys::{key, rotate};
use crate::support::mail;

/// The account in the second domain.
const EVE: &str = "eve@other.test";
/// The account that submits scheduled mail. No step changes it.
const SENDER: &str = "bob";

/// A text that gets an object of its own in each domain.
static LONG: LazyLock<String> = LazyLock::new(|| incompressible(300_000));

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// A message above 256 KiB arrives for two domains.
    LongMail,
    /// A rule puts a message into quarantine.
    Quarantine,
    /// A message from before the gap, or from within it, is recalled.
    Recall,
    /// An account is put under legal hold, gets a message, and deletes it.
    LegalHold,
    /// A message is scheduled, for much later or for the next second.
    Schedule,
    /// A scheduled message is cancelled.
    Cancel,
    Suspend,
    ChangePassword,
    /// An account is created, and gets a message.
    AddAccount,
    /// An account gets a message, and is deleted.
    DeleteAccount,
    RotateKey,
}

#[derive(Default)]
struct Account {
    /// Whether [`PASSWORD`] must be refused.
    is_locked: bool,
    is_deleted: bool,
    is_held: bool,
    /// Whether only the old primary region has it.
    is_new: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Delivered,
    Quarantined,
    Recalled,
    /// Its recipient has deleted it under a legal hold.
    Kept,
    Scheduled,
    Cancelled,
}

/// An acknowledged message.
struct Message {
    /// Its queue id; empty for a submitted message that is delivered.
    id: String,
    subject: String,
    text: &'static str,
    recipients: Vec<String>,
    fate: Fate,
}

/// All that the installation has acknowledged.
pub(super) struct Ledger {
    dice: StdRng,
    accounts: BTreeMap<String, Account>,
    messages: Vec<Message>,
    /// The cluster key before the first rotation.
    replaced_key: Option<String>,
}

impl Ledger {
    /// Creates what the standby still copies: accounts, delivered mail and scheduled mail.
    pub(super) fn begin(node: &TestServer, seed: u64) -> Self {
        node.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: casino"]);
        node.cli(&["domain", "add", "other.test"]);
        node.cli(&["account", "add", EVE, "--no-password"]);
        let names = ["ann", "cat", "dan", "fay", "gus"];
        names[1..].iter().for_each(|name| node.add_account(name));
        let accounts = names.into_iter().map(|name| (address(name), Account::default())).collect();
        let dice = StdRng::seed_from_u64(seed);
        let mut ledger = Self { dice, accounts, messages: Vec::new(), replaced_key: None };
        ledger.apply(node, Step::LongMail);
        ledger.deliver(node, vec![address("ann")], "Hello.\r\n", Fate::Delivered);
        (0..2).for_each(|_| ledger.schedule(node));
        ledger
    }

    /// Draws one of the accounts that are not deleted and meet the condition.
    fn pick(&mut self, condition: fn(&Account) -> bool) -> Option<String> {
        let fitting = self.accounts.iter().filter(|(_, it)| !it.is_deleted && condition(it));
        fitting.map(|(address, _)| address.clone()).collect::<Vec<_>>().choose(&mut self.dice).cloned()
    }

    fn account(&mut self, address: &str) -> &mut Account {
        self.accounts.get_mut(address).expect("a known account")
    }

    fn with_fate(&self, fate: Fate) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(move |message| message.fate == fate)
    }

    /// Waits until only the scheduled messages are queued.
    fn settle(&self, node: &TestServer) {
        mail::wait_for_queue(node, self.with_fate(Fate::Scheduled).count());
    }

    fn deliver(&mut self, node: &TestServer, recipients: Vec<String>, text: &'static str, fate: Fate) {
        let topic = if fate == Fate::Quarantined { "casino" } else { "message" };
        let subject = format!("{topic} {:03}", self.messages.len());
        let to: Vec<&str> = recipients.iter().map(String::as_str).collect();
        let message = format!("From: someone@far.test\r\nSubject: {subject}\r\n\r\n{text}");
        let id = send(node, "someone@far.test", &to, &message);
        self.messages.push(Message { id, subject, text, recipients, fate });
    }

    fn submit(&mut self, node: &TestServer, seconds: u64, fate: Fate) {
        let subject = format!("submitted {:03}", self.messages.len());
        let text = "Later.\r\n";
        let message = format!("Subject: {subject}\r\n\r\n{text}");
        mail::submit_with(node, SENDER, &format!("HOLDFOR={seconds}"), &[EVE], &message);
        self.messages.push(Message { id: String::new(), subject, text, recipients: vec![EVE.into()], fate });
    }

    fn schedule(&mut self, node: &TestServer) {
        self.settle(node);
        self.submit(node, 86_400, Fate::Scheduled);
        let id = mail::queue(node).into_iter().find(|id| self.messages.iter().all(|it| it.id != *id));
        self.messages.last_mut().expect("just added").id = id.expect("a queue entry");
    }

    /// Takes a step. Does nothing if no account or message fits it.
    pub(super) fn apply(&mut self, node: &TestServer, step: Step) {
        let account = match step {
            Step::LegalHold => self.pick(|it| !it.is_new && !it.is_locked && !it.is_held),
            Step::Suspend | Step::ChangePassword => self.pick(|it| !it.is_new && !it.is_locked),
            Step::DeleteAccount => self.pick(|it| !it.is_new && !it.is_held),
            _ => self.pick(|_| true),
        };
        let Some(account) = account else { return };
        match step {
            Step::LongMail => self.deliver(node, vec![account, EVE.into()], LONG.as_str(), Fate::Delivered),
            Step::Quarantine => {
                let text = if self.dice.random_ratio(1, 3) { LONG.as_str() } else { "You have won.\r\n" };
                self.deliver(node, vec![account], text, Fate::Quarantined);
            }
            Step::Recall => self.recall(node),
            Step::LegalHold => self.hold_and_delete(node, &account),
            Step::Schedule if self.dice.random_ratio(1, 3) => self.submit(node, 1, Fate::Delivered),
            Step::Schedule => self.schedule(node),
            Step::Cancel => self.cancel(node),
            Step::Suspend => {
                node.cli(&["account", "set", &account, "--disable"]);
                self.account(&account).is_locked = true;
            }
            Step::ChangePassword => {
                node.cli(&["account", "password", &account, "--generate"]);
                self.account(&account).is_locked = true;
            }
            Step::AddAccount => {
                let new = address(&format!("new{}", self.accounts.len()));
                node.cli(&["account", "add", &new, "--no-password"]);
                self.accounts.insert(new.clone(), Account { is_new: true, ..Account::default() });
                self.deliver(node, vec![new], "Welcome.\r\n", Fate::Delivered);
            }
            Step::DeleteAccount => {
                self.deliver(node, vec![account.clone()], "Goodbye.\r\n", Fate::Delivered);
                self.settle(node);
                node.cli(&["account", "delete", &account, "--yes"]);
                self.account(&account).is_deleted = true;
            }
            Step::RotateKey => {
                self.replaced_key.get_or_insert_with(|| key(node));
                rotate(node);
            }
        }
    }

    /// Sends a long message to two domains through the standby, which holds it.
    pub(super) fn hold_on_standby(&mut self, standby: &TestServer) {
        if let Some(account) = self.pick(|it| !it.is_new) {
            self.deliver(standby, vec![account, EVE.into()], LONG.as_str(), Fate::Delivered);
        }
    }

    fn recall(&mut self, node: &TestServer) {
        self.settle(node);
        let is_gone = |to: &String| self.accounts.get(to).is_some_and(|it| it.is_deleted);
        let fits = |it: &Message| {
            it.fate == Fate::Delivered && !it.id.is_empty() && !it.recipients.iter().any(is_gone)
        };
        let places: Vec<usize> = (0..self.messages.len()).filter(|at| fits(&self.messages[*at])).collect();
        let Some(place) = places.choose(&mut self.dice) else { return };
        node.cli(&["recall", &self.messages[*place].id]);
        self.messages[*place].fate = Fate::Recalled;
    }

    fn cancel(&mut self, node: &TestServer) {
        let is_scheduled = |at: &usize| self.messages[*at].fate == Fate::Scheduled;
        let places: Vec<usize> = (0..self.messages.len()).filter(is_scheduled).collect();
        let Some(place) = places.choose(&mut self.dice) else { return };
        node.cli(&["queue", "cancel", "--yes", &self.messages[*place].id]);
        self.messages[*place].fate = Fate::Cancelled;
    }

    fn hold_and_delete(&mut self, node: &TestServer, account: &str) {
        node.cli(&["account", "hold", account, "--reason", "a case"]);
        self.account(account).is_held = true;
        self.settle(node);
        self.deliver(node, vec![account.into()], "Evidence.\r\n", Fate::Kept);
        self.settle(node);
        let mut wire = mail::log_in(node, account.split('@').next().expect("a local part"));
        for command in ["SELECT INBOX", "STORE * +FLAGS (\\Deleted)", "EXPUNGE"] {
            mail::command(&mut wire, command);
        }
    }

    /// Returns the accounts that the operator must create for the merge.
    pub(super) fn new_accounts(&self) -> Vec<String> {
        self.accounts.iter().filter(|(_, it)| it.is_new).map(|(address, _)| address.clone()).collect()
    }

    /// Checks the new primary region after the merge. Returns the number of acknowledged messages.
    pub(super) fn audit(mut self, node: &TestServer) -> usize {
        self.audit_access(node);
        self.settle(node);
        let scheduled: BTreeSet<_> = self.with_fate(Fate::Scheduled).map(|it| it.id.clone()).collect();
        assert_eq!(BTreeSet::from_iter(mail::queue(node)), scheduled, "scheduled mail");
        let listed = json(node, &["quarantine", "list"]);
        let listed = listed.as_array().expect("a list").iter().filter_map(|it| it["id"].as_str());
        let quarantined: BTreeSet<_> = self.with_fate(Fate::Quarantined).map(|it| it.id.as_str()).collect();
        assert_eq!(listed.collect::<BTreeSet<_>>(), quarantined, "mail in quarantine");
        for id in quarantined {
            // Fails if the message was visible already.
            assert_eq!(json(node, &["quarantine", "release", id])["copies"], 1, "release of {id}");
        }
        // Merged mail can be recalled like any other.
        self.recall(node);
        for account in self.accounts.keys().map(String::as_str).chain([EVE]) {
            self.audit_mail(node, account);
        }
        self.messages.len()
    }

    /// Checks that nothing that was taken away has returned. Then restores the deleted accounts.
    fn audit_access(&self, node: &TestServer) {
        for (address, account) in self.accounts.iter().filter(|(_, it)| !it.is_new) {
            let mut wire = LineClient::connect_tls(node.port(Service::Imaps), node.authority());
            wire.expect("* OK");
            wire.send_line(&format!("t LOGIN {address} \"{PASSWORD}\""));
            let reply = wire.expect_after("t ").pop().expect("a tagged line");
            let may_log_in = !account.is_locked && !account.is_deleted;
            assert_eq!(reply.starts_with("t OK"), may_log_in, "login of {address}: {reply}");
            if account.is_held {
                let shown = refused(node, &["account", "delete", address, "--yes"]);
                assert!(shown.contains("hold"), "{shown}");
            }
            if account.is_deleted {
                node.cli(&["account", "undelete", address]);
            }
        }
        if let Some(replaced) = &self.replaced_key {
            wait_for("the replaced key to go out of use", || (key(node) != *replaced).then_some(()));
        }
    }

    fn audit_mail(&self, node: &TestServer, account: &str) {
        let found = exported(node, account);
        for message in self.messages.iter().filter(|it| it.recipients.iter().any(|to| to == account)) {
            let Message { subject, fate, .. } = message;
            let copies: Vec<_> = found.iter().filter(|it| it.subject() == subject.as_str()).collect();
            let deleted = copies.iter().filter(|it| it.is_deleted).count();
            let visible = usize::from(matches!(fate, Fate::Delivered | Fate::Quarantined));
            assert_eq!(copies.len() - deleted, visible, "copies of {subject} ({fate:?}) for {account}");
            assert!(
                *fate != Fate::Kept || deleted == 1,
                "{account} has {deleted} deleted copies of {subject}"
            );
            let text = message.text.replace('\r', "");
            assert!(copies.iter().all(|it| it.text.ends_with(&text)), "{subject} differs for {account}");
        }
    }
}
