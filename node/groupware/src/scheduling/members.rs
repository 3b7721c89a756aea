//! The last step of an organizer's task: new members of the meeting's groups get it, and former ones lose it
//! (`docs/develop/decisions.md#meeting-members`).

use std::collections::{BTreeMap, BTreeSet};

use sterna_gateway_calendar::itip::{self, Method, Notice, Origin};
use sterna_gateway_net::budget::{committing, compute};
use sterna_storage_groupware::{Lane, Source};
use sterna_storage_kv::Transaction;
use sterna_storage_mail::mailstore::Invited;
use sterna_storage_types::{AccountId, QueueId, boxed};
use tokio::time::Instant;

use super::apply::{Incoming, Verdict};
use super::audience::{Absence, Audience, Census};
use super::courier::{Attempt, Courier, Round, Target, recipients};
use super::guards::{self, Admission, Mailed};
use super::roster::MEETING_MEMBERS;
use crate::error::Result;

#[boxed]
impl Courier<'_> {
    /// Records where the meeting's groups lead. If the other steps are done, first serves those that have joined or left.
    pub(super) async fn follow_groups(
        &mut self,
        round: &Round<'_>,
        before: Attempt,
        deadline: Instant,
    ) -> Result<Attempt> {
        let Self { service, task, owner, claim, .. } = *self;
        let uid = &task.dispatch.uid;
        let is_reply = task.dispatch.notices.iter().any(|notice| notice.method == Method::Reply);
        if is_reply || claim.lane == Lane::Deferred {
            return Ok(before);
        }
        let stamp = round.messages.stamp();
        let known =
            Audience::read(&mut service.store.open(&mut service.store.begin(), owner.id).await?, uid).await?;
        let known = known.unwrap_or_default();
        if !known.members.is_empty() {
            // An outdated cache would make a member look like a former one.
            service.directory.catch_up().await?;
        }
        let attendees = recipients(task).into_keys().chain(round.messages.invited());
        let attendees: BTreeSet<String> = attendees.map(str::to_owned).collect();
        let mut census = Census::take(&service.directory, owner, attendees).await?;
        if known.stamp > stamp || (known.groups.is_empty() && census.groups.is_empty()) {
            return Ok(before);
        }
        // The members of a group that has lost its address have not left it.
        for group in known.groups.keys().filter(|group| round.messages.is_invited(group)) {
            let is_lost = census.groups.insert(group.clone());
            census.is_partial |= is_lost;
        }
        let served = &known.members | &self.progress.accounts;
        let former: Vec<AccountId> =
            served.into_iter().filter(|id| !census.accounts.contains_key(id)).collect();
        let mut absence = if census.is_partial { Absence::Unproved } else { Absence::Left };
        if !former.is_empty() || !known.members.is_subset(&census.members) {
            absence = census.absence(&service.directory, &known).await?;
        }
        let mut next = Audience { stamp, groups: BTreeMap::new(), ..known.clone() };
        for group in census.groups.iter().filter(|group| round.messages.is_invited(group)) {
            next.groups.insert(group.clone(), self.invitation_of(group, &known, round));
        }
        let mut attempt = before;
        if attempt == Attempt::Done && task.sends_mail {
            attempt = self.welcome(&census, &next, round, deadline).await?;
        }
        if attempt == Attempt::Done && absence == Absence::Left && !round.messages.is_ended() {
            attempt = self.dismiss_all(&former, round, deadline).await;
        }
        if attempt == Attempt::Done {
            // A former member that has answered gets changes until the organizer's copy ceases to list it.
            let listed = round.messages.members();
            let is_listed = |id: &AccountId| {
                census.accounts.get(id).is_some_and(|(_, ways)| ways.iter().any(|way| listed.contains(way)))
            };
            if absence != Absence::Unproved {
                next.members.retain(|id| absence == Absence::Left && is_listed(id));
                next.nested.clear();
            }
            next.members.extend(&census.members);
            next.members = next.members.into_iter().take(MEETING_MEMBERS + 1).collect();
        } else {
            // The task's own recipients need no second invitation.
            next.members.extend(census.members.intersection(&self.progress.accounts));
        }
        next.add_nested(&census.nested);
        if next.groups.is_empty() && attempt != Attempt::Done {
            return Ok(attempt);
        }
        let edit = service.store.edit();
        let save = async |tx: &mut Transaction| next.save(&mut edit.open(tx, owner.id).await?, uid).await;
        committing(edit.run(save)).await?;
        Ok(attempt)
    }

    /// Returns the mail that has brought the present version to a group; none if that was not accepted.
    fn invitation_of(&self, group: &String, known: &Audience, round: &Round<'_>) -> Vec<QueueId> {
        let invites =
            |notice: &&Notice| notice.method == Method::Request && notice.recipients.contains(group);
        let earlier = known.groups.get(group).map_or(&[][..], Vec::as_slice);
        let Some(notice) = self.task.dispatch.notices.iter().find(invites) else { return earlier.to_vec() };
        let addresses = std::slice::from_ref(group);
        let Admission::Granted(messages) = guards::admission(&round.mail, addresses) else {
            return Vec::new();
        };
        if messages.is_empty() || round.messages.is_whole(notice, addresses) {
            return messages;
        }
        // Mail about single occurrences counts only together with the last mail that had them all.
        earlier.first().map_or_else(Vec::new, |whole| [&[*whole][..], &messages].concat())
    }

    /// Serves the new members as if the last invitation to their group had reached them.
    async fn welcome(
        &mut self,
        census: &Census,
        audience: &Audience,
        round: &Round<'_>,
        deadline: Instant,
    ) -> Result<Attempt> {
        let service = self.service;
        let notice = round.messages.whole_notice();
        let mut mail = BTreeMap::new();
        for (group, messages) in audience.groups.iter().filter(|(_, messages)| !messages.is_empty()) {
            mail.insert(group.as_str(), Mailed { messages: messages.clone(), ..Mailed::default() });
        }
        let mut targets = Vec::new();
        'members: for id in &(&(&census.members - &audience.members) - &self.progress.accounts) {
            let Some((account, addresses)) = census.accounts.get(id) else { continue };
            let Admission::Granted(messages) = guards::admission(&mail, addresses) else { continue };
            for message in &messages {
                let invited = Invited { id: *message, domain: account.domain, account: account.id };
                if invited.is_recalled(&mut service.store.begin()).await? {
                    continue 'members;
                }
            }
            if !messages.is_empty() {
                let account = account.clone();
                let addresses = addresses.clone();
                targets.push(Target { account, addresses, notice: Some(&notice), is_listed: false });
            }
        }
        if targets.is_empty() {
            return Ok(Attempt::Done);
        }
        let mut blocking = BTreeSet::new();
        if let (Some(mailer), Ok(from)) = (&service.mailer, self.task.dispatch.sender.parse()) {
            let accounts: Vec<AccountId> = targets.iter().map(|target| target.account.id).collect();
            blocking.extend(mailer.blocking(&from, &accounts).await?);
        }
        let round = Round {
            messages: round.messages,
            memory_octets: round.memory_octets,
            sender: round.sender.clone(),
            delegate: None,
            languages: round.languages.clone(),
            mail,
            blocking,
            common: None,
        };
        let results = self.serve_all(&targets, &round, 1, deadline).await;
        let mut attempt = if results.len() < targets.len() { Attempt::OutOfTime } else { Attempt::Done };
        for (at, result) in results {
            attempt = attempt.max(self.note_target(&targets[at], &BTreeMap::new(), result));
        }
        Ok(attempt)
    }

    async fn dismiss_all(&self, former: &[AccountId], round: &Round<'_>, deadline: Instant) -> Attempt {
        let mut attempt = Attempt::Done;
        for account in former {
            match self.dismiss(*account, round).await {
                Ok(true) if Instant::now() >= deadline => return Attempt::OutOfTime,
                Ok(_) => {}
                Err(error) => attempt = attempt.max(self.failure(&error)),
            }
        }
        attempt
    }

    /// Cancels the copy of a former member. Returns whether that has changed it.
    async fn dismiss(&self, account: AccountId, round: &Round<'_>) -> Result<bool> {
        let service = self.service;
        let Some(recipient) = service.directory.account(account).await? else { return Ok(false) };
        // No address leads into a disabled domain, so its accounts only seem to have left.
        if !service.directory.domain_by_id(recipient.domain).await?.is_some_and(|domain| domain.enabled) {
            return Ok(false);
        }
        let found = service.read_meeting(&recipient, &self.task.dispatch.uid, 0).await?;
        let Some((held, copy, memory)) = found else { return Ok(false) };
        if held.object.attributes.is_cancelled {
            return Ok(false);
        }
        let stamp = round.messages.stamp();
        let Some(message) = compute(|| itip::dismissal(&copy, stamp)).await else { return Ok(false) };
        drop((copy, memory));
        let incoming = Incoming {
            recipient: &recipient,
            message: &message,
            item: None,
            memory_octets: round.memory_octets,
            sender: &round.sender,
            account: Some(self.owner),
            via: None,
            origin: Origin::Colleague,
            source: &Source { colleague: Some(self.owner.id), ..Source::default() },
        };
        Ok(service.apply(incoming).await?.0 == Verdict::Applied)
    }
}
