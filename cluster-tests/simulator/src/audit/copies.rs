//! Checks that each message is where it belongs, once and unchanged (I1, I3, I7, I11).

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::mailboxes::{Held, Mail, read_all};
use crate::installation::{Attempt, History, Node, Place};
use crate::load::{ACCOUNTS, Company, Edit, Ledger, Message, Route, number_in};
use crate::plan::Kind;
use crate::services::remote::Delivery;

/// A node that serves within these times after a delivery to another server has recorded that delivery.
const COMMIT_TIME: Duration = Duration::from_secs(1);
const RECORDING_TIME: Duration = Duration::from_secs(6);
/// After a fault, a node can take this long to reach the others again.
const RECOVERY_TIME: Duration = Duration::from_secs(30);

/// The rule, and the evidence.
type Breach = (&'static str, String);

pub(super) fn check(company: &Company, mail: &Mail) {
    let it = &company.it;
    for (account, held) in mail {
        for (held, number) in held.iter().filter_map(|held| Some((held, held.number?))) {
            company.check_uid(&format!("{account}/{}", held.mailbox), held.uid, number);
        }
    }
    let ledger = company.ledger();
    let audit = Audit {
        ledger: &ledger,
        history: &it.history.borrow(),
        mail,
        deliveries: &it.remote.deliveries.borrow(),
    };
    for message in &ledger.messages {
        let outcome =
            message.destinations.iter().try_for_each(|destination| audit.destination(message, destination));
        if let Err((rule, evidence)) = outcome.and_then(|()| audit.strays(message)) {
            return it.world.fail(rule, &message.name(), format!("{} {evidence}", message.name()));
        }
        if message.sent.acknowledged.is_some()
            && message.destinations.iter().any(|it| it.starts_with("deferred@"))
        {
            it.world.count("phase: queued mail expired");
        }
        it.world.count(match (message.sent.acknowledged, message.is_safe(audit.history)) {
            (None, _) => "load: messages without confirmation",
            (Some(_), true) => "load: messages confirmed",
            (Some(_), false) => "load: messages confirmed within the lag of a destruction",
        });
    }
}

struct Audit<'a> {
    ledger: &'a Ledger,
    history: &'a History,
    mail: &'a Mail,
    deliveries: &'a [Delivery],
}

impl Audit<'_> {
    /// If a message stays damaged, its report quotes only the fields that the server has added, with the queue id.
    fn is_report_on(&self, text: &str, message: &Message) -> bool {
        let has_queue_id = || message.queue_id.as_ref().is_some_and(|id| text.contains(id));
        let may_be_damaged =
            || self.history.had_damaged_object(message.sent.began, |it| it.replica.place != Place::BACKUP);
        text.contains("multipart/report")
            && (text.contains(&format!("<{}@remote.example>", message.name()))
                || has_queue_id() && may_be_damaged())
    }

    fn was_held(&self, message: &Message) -> bool {
        matches!(message.route, Route::Mx { machine, .. } if self.history.was_holding(machine, message.sent))
    }

    fn loss_rule(&self, message: &Message) -> &'static str {
        if self.was_held(message) { "I11: held mail is lost" } else { "I1: confirmed mail is lost" }
    }

    fn destination(&self, message: &Message, address: &str) -> Result<(), Breach> {
        if address.starts_with("refused@") || address.starts_with("deferred@") {
            let mut texts = self.mail[ACCOUNTS[0]].iter().filter_map(|held| held.text.as_ref().ok());
            let is_silent = message.was_accepted_safely(self.history)
                && !texts.any(|text| self.is_report_on(text, message));
            return if is_silent {
                Err(("I3: a refusal is not reported", format!("to {address}")))
            } else {
                Ok(())
            };
        }
        if address.ends_with("@one.example") || address.ends_with("@two.example") {
            self.account(message, address)
        } else {
            self.remote(message, address)
        }
    }

    /// Returns whether a user's change of a message must be in force. A merge applies that of a gap if both regions had
    /// the message. One that has arrived in the gap may have been handed over again, and that copy may lack the change.
    fn is_in_force(&self, message: &Message, edit: Attempt) -> bool {
        let is_older = message.seen.is_some_and(|seen| self.history.is_firm(seen));
        self.history.is_firm(edit) || is_older && self.history.survives_merges(edit)
    }

    /// Returns how many copies an account may have.
    fn expected(&self, message: &Message, account: &str) -> RangeInclusive<usize> {
        let has_account =
            self.ledger.newcomers.get(account).is_none_or(|created| self.history.survives_merges(*created));
        let least = usize::from(message.is_safe(self.history) && has_account);
        match message.edit.as_ref().filter(|(_, edited, _)| edited == account) {
            Some((Edit::Expunge, _, attempt)) => 0..=usize::from(!self.is_in_force(message, *attempt)),
            Some((Edit::Recall, _, attempt)) => 0..=usize::from(!self.history.survives_merges(*attempt)),
            Some((Edit::Copy, _, attempt)) if self.is_in_force(message, *attempt) => 2 * least..=2,
            Some((Edit::Copy, ..)) => least..=2,
            _ => least..=1,
        }
    }

    fn account(&self, message: &Message, account: &str) -> Result<(), Breach> {
        let all = self.mail.get(account).into_iter().flatten();
        let copies: Vec<&Held> = all.filter(|held| held.number == Some(message.number)).collect();
        let expected = self.expected(message, account);
        let places: Vec<_> = copies.iter().map(|held| format!("{} UID {}", held.mailbox, held.uid)).collect();
        let evidence = format!("is in {account} {places:?}, and should be there {expected:?} times");
        if copies.len() < *expected.start() {
            return Err((self.loss_rule(message), evidence));
        }
        if copies.len() > *expected.end() {
            return Err((
                if *expected.end() == 0 { "I13: removed mail returns" } else { "I3: mail is doubled" },
                evidence,
            ));
        }
        for held in &copies {
            match &held.text {
                Ok(text) if text.ends_with(&message.body()) => {}
                Ok(_) => return Err(("I1: a message has changed", evidence)),
                Err(error) if message.was_accepted_safely(self.history) => {
                    return Err(("I1: a body is missing", format!("{evidence}: {error}")));
                }
                Err(_) => {}
            }
        }
        let edit = message
            .edit
            .as_ref()
            .filter(|(_, edited, attempt)| edited == account && self.is_in_force(message, *attempt));
        let is_undone = match edit {
            Some((Edit::Flag, ..)) => copies.iter().any(|held| !held.is_flagged),
            Some((Edit::Move, ..)) => copies.iter().any(|held| held.mailbox != "Junk"),
            _ => false,
        };
        if is_undone {
            Err(("I1: a confirmed change is undone", format!("{evidence}, after {edit:?}")))
        } else {
            Ok(())
        }
    }

    fn remote(&self, message: &Message, address: &str) -> Result<(), Breach> {
        let is_copy = |it: &&Delivery| it.recipient == address && number_of(it) == Some(message.number);
        let copies: Vec<_> = self.deliveries.iter().filter(is_copy).collect();
        if copies.is_empty() && message.was_accepted_safely(self.history) {
            return Err((self.loss_rule(message), format!("has not reached {address}")));
        }
        if copies.iter().any(|copy| !copy.text.ends_with(&message.body())) {
            return Err(("I1: a message has changed", format!("on its way to {address}")));
        }
        match copies.windows(2).find(|pair| !self.may_be_repeated(pair[0])) {
            Some(pair) => Err((
                "I3: mail is sent twice",
                format!("has reached {address} at {:?} and {:?}", pair[0].at, pair[1].at),
            )),
            None => Ok(()),
        }
    }

    /// Returns whether the acknowledgement of a delivery, or its record, may have been lost.
    fn may_be_repeated(&self, first: &Delivery) -> bool {
        use Kind::*;
        let Some(at) = first.acknowledged else { return true };
        let history = self.history;
        let until = at + RECORDING_TIME;
        let spares_records = |kind| {
            matches!(
                kind,
                Rotation | Backup | Transfer | ClockJump | ClockRate | RemoteDeferral | RemoteLostReply
            ) || matches!(
                kind,
                BucketErrors | BucketLostReplies | BucketLateWrites | BucketOutage | ObjectDamage
            )
        };
        let stops_only_writes =
            |kind| matches!(kind, FullDisk | SlowDisk | SlowConnection | DatabaseFaults | Move);
        let had = |is_selected: &dyn Fn(Kind) -> bool| {
            history.had(at.saturating_sub(RECOVERY_TIME), until, is_selected)
        };
        let could_record = history.has_served(first.from, at + COMMIT_TIME, until)
            && history.starts.iter().all(|(node, start)| *node != first.from || !(at..until).contains(start))
            && !had(&stops_only_writes);
        history.had_loss(first.at, until) || !could_record && had(&|kind| !spares_records(kind))
    }

    /// Looks for copies and reports that nothing has asked for.
    fn strays(&self, message: &Message) -> Result<(), Breach> {
        let has_copy = |held: &Vec<Held>| held.iter().any(|held| held.number == Some(message.number));
        if let Some((account, _)) =
            self.mail.iter().find(|(account, held)| !message.destinations.contains(account) && has_copy(held))
        {
            return Err(("I3: mail reaches another account", format!("is in {account}")));
        }
        let is_reported =
            || self.deliveries.iter().any(|it| it.sender.is_empty() && self.is_report_on(&it.text, message));
        match is_reported() && self.was_held(message) {
            true => Err(("I7: held mail causes a report", "to its sender".into())),
            false => Ok(()),
        }
    }
}

fn number_of(delivery: &Delivery) -> Option<usize> {
    number_in(delivery.text.lines().find_map(|line| line.strip_prefix("Subject: "))?)
}

/// Undeletes all that users have expunged, and checks that it returns: deleted mail is kept for 14 days (I12).
pub(super) async fn check_deleted(company: &Company, node: &Node) -> Result<()> {
    let it = &company.it;
    for account in [ACCOUNTS[0], ACCOUNTS[2]] {
        for mailbox in it.list(node, &format!("/accounts/{account}/deleted")).await? {
            let request = format!("POST /accounts/{account}/deleted/{}/restore", mailbox["id"]);
            it.call(node, &request, json!({"into": "Undeleted"})).await?;
        }
    }
    let mail = read_all(company, node, false).await?;
    for message in &company.ledger().messages {
        let Some((edit, account, attempt)) = &message.edit else { continue };
        let history = it.history.borrow();
        let is_there =
            mail.get(account).into_iter().flatten().any(|held| held.number == Some(message.number));
        match edit {
            Edit::Expunge if !is_there && message.is_safe(&history) => {
                it.world.fail(
                    "I12: deleted mail cannot be restored",
                    &message.name(),
                    format!("{} of {account}", message.name()),
                );
            }
            Edit::Recall if is_there && history.survives_merges(*attempt) => {
                it.world.fail(
                    "I13: removed mail returns",
                    &message.name(),
                    format!("{account} undeletes {}", message.name()),
                );
            }
            _ => {}
        }
    }
    Ok(())
}
