//! The steps of one task: first the mail, then the calendars of the colleagues that it may reach, then the sender's
//! SCHEDULE-STATUS.
//!
//! A colleague gets all that it is invited to under any of its addresses and groups, whatever has changed. So the
//! removal of one of these cancels nothing that another still grants. Colleagues get the mail too, because many
//! programs show invitations nowhere else.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::future::try_join_all;
use futures::{FutureExt as _, StreamExt as _, stream};
use sterna_gateway_calendar::content::Component;
use sterna_gateway_calendar::itip::{
    self, Addresses, Delivery, Messages, Method, Notice, Origin, Refusal, working_octets,
};
use sterna_gateway_delivery::deliver::invitations::{JUNK, not_applied};
use sterna_gateway_delivery::trace::steps;
use sterna_gateway_net::budget::{committing, compute};
use sterna_storage_directory::{Account, DIRECTORY_PAGE_ITEMS};
use sterna_storage_groupware::{ETag, Lane, OBJECT_OCTETS, Source, Task as Claim};
use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::{AccountId, Address, Error as StorageError, OperationId, QueueId, boxed};
use tokio::time::{Instant, timeout};
use tracing::warn;

use super::apply::{Incoming, Verdict, copy_of};
use super::guards::{self, Admission, Mailed};
use super::guests::Guests;
use super::inbox::InboxItem;
use super::mail::{find_languages, languages_of, queue_ids};
use super::roster::{MEETING_MEMBERS, Reach, Roster};
use super::task::{Backlog, Progress, Task};
use crate::error::{Error, Result, optional};
use crate::mailer::{Languages, Letter};
use crate::service::{GROUPWARE_WAIT, Groupware};

/// Calendars that one task changes at the same time, so that their commits share syncs.
const CONCURRENT_CALENDARS: usize = 32;
/// The part of a task's memory that the messages for these calendars may take.
const CONCURRENT_MEMORY_DIVISOR: usize = 4;
/// How long one calendar may take before it is left to a retry, which has no such limit.
///
/// Past the limit: the sender's later messages go first.
const RECIPIENT_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 600 } else { 3 });

/// How an attempt at a task has ended.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attempt {
    Done,
    /// What is left has to wait for an earlier task about the meeting.
    Waiting,
    /// Another writer was faster for a recipient. That is no fault, and needs only a short pause.
    Contended,
    /// A step has failed, and may succeed later.
    Failed,
    OutOfTime,
}

/// A colleague that gets a message.
pub(super) struct Target<'a> {
    pub(super) account: Arc<Account>,
    /// The attendees that lead to it.
    pub(super) addresses: Vec<String>,
    /// A notice for one of them; without it, the copy is only refreshed.
    pub(super) notice: Option<&'a Notice>,
    pub(super) is_listed: bool,
}

/// What the recipients of one attempt share.
pub(super) struct Round<'r> {
    pub(super) messages: &'r Messages,
    /// The memory of one message.
    pub(super) memory_octets: usize,
    pub(super) sender: Addresses,
    pub(super) delegate: Option<Arc<Account>>,
    pub(super) languages: Arc<Languages>,
    pub(super) mail: BTreeMap<&'r str, Mailed>,
    /// The colleagues that have blocked the sender.
    pub(super) blocking: BTreeSet<AccountId>,
    /// Present if several colleagues are served at the same time.
    pub(super) common: Option<CommonRequest>,
}

/// The request for all colleagues that are invited to the whole meeting. It is made once.
pub(super) struct CommonRequest {
    message: Component,
    item: Option<InboxItem>,
}

impl CommonRequest {
    fn of(messages: &Messages) -> Option<Self> {
        let message = messages.of_notice(&messages.whole_notice())?;
        Some(Self { item: InboxItem::of(&message), message })
    }
}

/// Works on one task.
pub(super) struct Courier<'a> {
    pub(super) service: &'a Groupware,
    pub(super) claim: &'a Claim,
    pub(super) task: &'a Task,
    pub(super) owner: &'a Account,
    pub(super) progress: Progress,
    /// The accounts to which the deliveries have added tasks.
    pub(super) woken: Vec<AccountId>,
    pub(super) guests: Guests,
}

/// Returns the recipients of a task with their places.
pub(super) fn recipients(task: &Task) -> BTreeMap<&str, usize> {
    let all = task.dispatch.notices.iter().flat_map(|notice| &notice.recipients);
    all.map(String::as_str).collect::<BTreeSet<_>>().into_iter().zip(0..).collect()
}

#[boxed]
impl<'a> Courier<'a> {
    /// Does the steps that are left, at least one, and goes on until `deadline`.
    pub(super) async fn deliver(&mut self, deadline: Instant) -> Result<Attempt> {
        let dispatch = &self.task.dispatch;
        self.progress.meeting = ETag::of(dispatch.uid.as_bytes()).0;
        let Some(earlier) = self.earlier_backlog().await? else { return Ok(Attempt::Waiting) };
        let memory_octets = dispatch.memory_octets();
        let mut memory = self.service.reserve(memory_octets).await?;
        let messages = compute(|| dispatch.messages()).await;
        let sender = Addresses::new(self.service.calendar_addresses(self.owner).await?);
        let sender = self.service.with_spelling(sender, self.owner, &dispatch.sender).await?;
        let places = recipients(self.task);
        let store = &self.service.store;
        self.guests = Guests::read(
            &mut store.open(&mut store.begin(), self.owner.id).await?,
            &dispatch.uid,
            &dispatch.notices,
        )
        .await?;
        let mut attempt = Attempt::Done;
        let (mut targets, mailed) = self.find_targets(&messages, &places, &mut attempt).await;
        // A recipient that could not be looked up would miss its mail for good.
        if attempt != Attempt::Done {
            return Ok(attempt);
        }
        let accounts: Vec<AccountId> = targets.iter().map(|target| target.account.id).collect();
        self.progress.backlog =
            Some(Backlog { accounts: accounts.iter().copied().collect(), has_mail: true });
        let languages = self.languages(&places, &mailed).await?;
        let mut round = Round {
            messages: &messages,
            memory_octets: memory_octets / 3,
            sender,
            delegate: self.delegate().await?,
            languages: Arc::new(languages),
            mail: BTreeMap::new(),
            blocking: BTreeSet::new(),
            common: None,
        };
        for (place, notice) in dispatch.notices.iter().enumerate() {
            let is_mailed = |one: &&str| mailed.contains(one) && one.parse::<Address>().is_ok();
            let recipients: Vec<&str> =
                notice.recipients.iter().map(String::as_str).filter(is_mailed).collect();
            let was_done = self.progress.letters.contains(&place);
            attempt = attempt.max(self.post(place, &recipients, &earlier, &mut round).await);
            if Instant::now() >= deadline && !was_done && self.progress.letters.contains(&place) {
                return Ok(Attempt::OutOfTime);
            }
        }
        if let Some(backlog) = &mut self.progress.backlog {
            backlog.has_mail = attempt != Attempt::Done;
        }
        if let (Some(mailer), Ok(from)) = (&self.service.mailer, dispatch.sender.parse::<Address>()) {
            round.blocking.extend(mailer.blocking(&from, &accounts).await?);
        }
        targets.retain(|target| {
            !earlier.accounts.contains(&target.account.id)
                && guards::admission(&round.mail, &target.addresses) != Admission::Pending
        });
        if targets.len() < accounts.len() {
            attempt = attempt.max(Attempt::Waiting);
        }
        let each_octets = 1 + round.memory_octets + working_octets(round.memory_octets);
        let fitting = memory.max_octets() / CONCURRENT_MEMORY_DIVISOR / each_octets;
        let concurrent = fitting.min(targets.len()).clamp(1, CONCURRENT_CALENDARS);
        if concurrent > 1 {
            memory.grow_to(memory_octets + concurrent * round.memory_octets, GROUPWARE_WAIT).await?;
            round.common = compute(|| CommonRequest::of(&messages)).await;
        }
        let results = self.serve_all(&targets, &round, concurrent, deadline).await;
        if results.len() < targets.len() {
            attempt = Attempt::OutOfTime;
        }
        for (at, mut result) in results {
            // Stored copies that exceed the memory of a task together may fit one by one.
            if concurrent > 1 && matches!(result, Ok((Verdict::Refused(Refusal::TooLarge), _))) {
                result = self.serve(&targets[at], &round).await;
            }
            attempt = attempt.max(self.note_target(&targets[at], &places, result));
        }
        self.follow_groups(&round, attempt, deadline).await
    }

    /// Returns the languages of the mail. The first attempt chooses them.
    async fn languages(
        &mut self,
        places: &BTreeMap<&str, usize>,
        mailed: &BTreeSet<&str>,
    ) -> Result<Languages> {
        if self.task.sends_mail && self.progress.languages.is_none() {
            self.progress.languages =
                find_languages(self.service, self.owner, places, mailed).boxed().await?;
        }
        Ok(languages_of(self.progress.languages.as_ref(), places))
    }

    /// Returns what earlier tasks about the meeting have left to do, or `None` if that is not known.
    async fn earlier_backlog(&self) -> Result<Option<Backlog>> {
        let mut all = Some(Backlog::default());
        let mut add = |progress: &[u8]| {
            let Ok(Progress { meeting, backlog, .. }) = Progress::decode(progress) else { return };
            match (&mut all, backlog) {
                _ if meeting != self.progress.meeting => {}
                (Some(all), Some(one)) => {
                    all.accounts.extend(one.accounts);
                    all.has_mail |= one.has_mail;
                }
                _ => all = None,
            }
        };
        self.service.store.deferred_before(self.claim, &mut add).await?;
        Ok(all)
    }

    /// Serves colleagues until `deadline`, and returns the results with their positions. It ends only after progress,
    /// so that failing recipients do not keep others from their turn.
    pub(super) async fn serve_all(
        &self,
        targets: &[Target<'_>],
        round: &Round<'_>,
        concurrent: usize,
        deadline: Instant,
    ) -> Vec<(usize, Result<(Verdict, bool)>)> {
        let has_progress = &AtomicBool::new(false);
        let mut steps = Vec::with_capacity(targets.len());
        for (at, target) in targets.iter().enumerate() {
            let step = async move {
                if Instant::now() >= deadline && has_progress.load(Ordering::Relaxed) {
                    return None;
                }
                let result = match self.claim.lane {
                    Lane::Retry | Lane::Deferred => self.serve(target, round).await,
                    _ => timeout(RECIPIENT_TIMEOUT, self.serve(target, round))
                        .await
                        .unwrap_or(Err(StorageError::Conflict.into())),
                };
                has_progress.fetch_or(result.is_ok(), Ordering::Relaxed);
                Some((at, result))
            };
            steps.push(step.boxed());
        }
        let mut steps = stream::iter(steps).buffer_unordered(concurrent);
        let mut results = Vec::new();
        while let Some(result) = steps.next().await {
            results.extend(result);
        }
        results
    }

    /// Hands the message to a colleague, unless a guard of mail keeps it out, and records that in the trace of the mail.
    async fn serve(&self, target: &Target<'_>, round: &Round<'_>) -> Result<(Verdict, bool)> {
        let Admission::Granted(messages) = guards::admission(&round.mail, &target.addresses) else {
            return self.withhold(target).await;
        };
        let trace = |reason: Option<&str>, messages: &[QueueId]| {
            let recipient = target.account.address.to_string();
            for id in messages {
                let changed = || steps::step("calendar_changed").with("recipient", recipient.as_str());
                let step = reason.map_or_else(changed, |reason| not_applied(&recipient, reason));
                self.service.reception.trace.record(step.of(*id));
            }
        };
        if round.blocking.contains(&target.account.id) {
            trace(Some(JUNK), &messages);
            return self.withhold(target).await;
        }
        let source = Source { messages, colleague: Some(self.owner.id), actor: Some(self.task.holder) };
        let (verdict, has_task) = self.hand_over(target, round, &source).await?;
        match verdict {
            Verdict::Applied => trace(None, &source.messages),
            Verdict::NoCalendar => {}
            _ => trace(Some(&verdict.to_string()), &source.messages),
        }
        Ok((verdict, has_task))
    }

    /// Returns whether a request could bring a colleague what no guard of mail has accepted.
    async fn evades_guards(
        &self,
        target: &Target<'_>,
        messages: &Messages,
        message: &Component,
    ) -> Result<bool> {
        let is_request = message.has_value("METHOD", Method::Request.name());
        let Some(notice) = target.notice.filter(|_| is_request && !target.account.room) else {
            return Ok(false);
        };
        let has_files = guards::has_files(message);
        if !self.task.sends_mail {
            return Ok(has_files);
        }
        if !has_files || messages.is_whole(notice, &target.addresses) {
            return Ok(false);
        }
        // The mail has only some occurrences, so the colleague must have got the others before.
        if !self.has_live_copy(target.account.id).await? {
            return Ok(true);
        }
        let mut tx = self.service.store.begin();
        let mut home = self.service.store.open(&mut tx, target.account.id).await?;
        Ok(home.is_held_back(&self.task.dispatch.uid).await?)
    }

    /// Makes sure that no later refresh brings a colleague the change that it does not get now.
    async fn withhold(&self, target: &Target<'_>) -> Result<(Verdict, bool)> {
        let account = target.account.id;
        let is_change = target.notice.is_some_and(|notice| notice.method != Method::Reply);
        if is_change && self.has_live_copy(account).await? {
            let edit = self.service.store.edit();
            let uid = &self.task.dispatch.uid;
            let hold = async |tx: &mut Transaction| edit.open(tx, account).await?.hold_back(uid).await;
            committing(edit.run(hold)).await?;
        }
        Ok((Verdict::Withheld, false))
    }

    /// Returns the account that has made the change, unless that is the owner.
    pub(super) async fn delegate(&self) -> Result<Option<Arc<Account>>> {
        match self.task.holder == self.owner.id {
            true => Ok(None),
            false => self.service.account(self.task.holder).await.map(Some),
        }
    }

    /// Returns the colleagues that are not done yet, and the recipients that get mail.
    async fn find_targets(
        &mut self,
        messages: &Messages,
        places: &BTreeMap<&'a str, usize>,
        attempt: &mut Attempt,
    ) -> (Vec<Target<'a>>, BTreeSet<&'a str>) {
        let dispatch = &self.task.dispatch;
        let with_notice =
            |notice: &'a Notice| notice.recipients.iter().map(move |one| (one.as_str(), notice));
        let notices: BTreeMap<&str, &Notice> = dispatch.notices.iter().flat_map(with_notice).collect();
        let members = messages.members();
        let addresses: BTreeSet<String> =
            places.keys().copied().chain(messages.invited()).map(str::to_owned).collect();
        let mut roster = Roster::new(&self.service.directory, self.owner);
        let mut targets: BTreeMap<AccountId, Target<'a>> = BTreeMap::new();
        let mut mailed: BTreeSet<&'a str> = BTreeSet::new();
        // A cancellation for an address that may have led to other accounts before.
        let mut unsure = None;
        for address in addresses {
            let notice = notices.get(address.as_str()).copied();
            let is_reply = notice.is_some_and(|notice| notice.method == Method::Reply);
            let reach = match self.guests.admits(self.service, &dispatch.uid, &address, notice).await {
                Ok(true) if is_reply => roster.organizer(&address).await,
                Ok(true) => roster.attendee(&address).await,
                Ok(false) => Ok(Reach::nobody()),
                Err(error) => Err(error),
            };
            let reach = match reach {
                Ok(reach) => reach,
                Err(error) => {
                    *attempt = (*attempt).max(self.failure(&error.into()));
                    continue;
                }
            };
            if let Some((recipient, place)) = places.get_key_value(address.as_str()) {
                self.progress.deliveries.extend(reach.refusal.map(|refusal| (*place, refusal)));
                mailed.extend((reach.needs_mail() && !members.contains(&address)).then_some(*recipient));
            }
            if messages.is_ended() && (reach.has_group || reach.refusal.is_some()) {
                unsure = unsure.or(notice);
            }
            let is_silent = !self.task.sends_mail && messages.is_invited(&address);
            for (id, account) in reach.accounts {
                // Busy times would show the accounts behind a group or an alias, and no mail would warn them.
                let is_hidden =
                    is_silent && !account.room && account.address.to_string().to_lowercase() != address;
                if is_hidden && !self.task.turns_private {
                    continue;
                }
                let new = || Target { account, addresses: Vec::new(), notice: None, is_listed: false };
                let target = targets.entry(id).or_insert_with(new);
                target.addresses.push(address.clone());
                target.notice = target.notice.or(notice.filter(|_| !is_hidden));
                target.is_listed |= !reach.has_group;
            }
        }
        // An organizer can write MEMBER itself, and a member can leave. No mail to a group reaches those.
        for target in targets.values().filter(|target| !target.account.room) {
            if !target.addresses.iter().any(|address| mailed.contains(address.as_str())) {
                for address in &target.addresses {
                    mailed.extend(places.get_key_value(address.as_str()).map(|(recipient, _)| *recipient));
                }
            }
        }
        if messages.is_ended()
            && let Err(error) = self.add_holders(unsure, &mut targets).await
        {
            *attempt = (*attempt).max(self.failure(&error));
        }
        let is_private = messages.is_private();
        targets.retain(|id, target| {
            let follows = if target.account.room { is_private } else { target.is_listed };
            (target.notice.is_some() || (dispatch.refreshes && follows) || self.task.turns_private)
                && *id != self.owner.id
                && !self.progress.accounts.contains(id)
        });
        (targets.into_values().collect(), mailed)
    }

    /// Adds the colleagues that a cancellation may not name. `unsure` is one for an address that may have led to them.
    /// A meeting from a backup also lacks those that were invited later. After a restore of everything they have no copy.
    async fn add_holders(
        &self,
        mut unsure: Option<&'a Notice>,
        targets: &mut BTreeMap<AccountId, Target<'a>>,
    ) -> Result<()> {
        let task = self.task;
        if unsure.is_none() {
            let mut tx = self.service.store.begin();
            let mut home = self.service.store.open(&mut tx, self.owner.id).await?;
            unsure = home
                .restored_at(&task.dispatch.uid, Some(task.created))
                .await?
                .and(task.dispatch.notices.first());
        }
        if unsure.is_some() {
            for account in self.holders().await? {
                let target = Target { account, addresses: Vec::new(), notice: unsure, is_listed: false };
                targets.entry(target.account.id).or_insert(target);
            }
        }
        Ok(())
    }

    /// Returns the colleagues with a live copy of the meeting, among the first `MEETING_MEMBERS` of the company. The
    /// organizer's copy cannot list them: it would show the members of groups and the accounts behind aliases.
    async fn holders(&self) -> Result<Vec<Arc<Account>>> {
        let directory = &self.service.directory;
        let mut holders = Vec::new();
        let mut after = None;
        let mut left = MEETING_MEMBERS;
        let mut domains = directory.company_domains(self.owner.domain).await?;
        while left > 0 && !domains.is_empty() {
            let limit = left.min(DIRECTORY_PAGE_ITEMS);
            let page = directory.accounts(&domains[0].name, after.as_deref(), limit).await?;
            left = left.saturating_sub(page.items.len().max(1));
            for batch in page.items.chunks(CONCURRENT_CALENDARS) {
                let copies = batch.iter().map(|account| self.has_live_copy(account.id));
                let found = batch.iter().zip(try_join_all(copies).await?);
                holders.extend(found.filter(|(_, is_live)| *is_live).map(|(account, _)| account.clone()));
            }
            after = page.next;
            if after.is_none() {
                domains.remove(0);
            }
        }
        Ok(holders)
    }

    async fn has_live_copy(&self, account: AccountId) -> Result<bool> {
        let store = &self.service.store;
        let mut tx = store.begin();
        let Some(mut home) = optional(store.open(&mut tx, account).await.map_err(Error::from))? else {
            return Ok(false);
        };
        let copy = copy_of(&mut home, &self.task.dispatch.uid).await?;
        Ok(copy.is_some_and(|copy| copy.attributes.schedule_tag.is_some() && !copy.attributes.is_cancelled))
    }

    async fn hand_over(
        &self,
        target: &Target<'_>,
        round: &Round<'_>,
        source: &Source,
    ) -> Result<(Verdict, bool)> {
        let Round { messages, memory_octets, ref sender, .. } = *round;
        let own = || messages.whole_request(&target.addresses).or_else(|| messages.of_notice(target.notice?));
        let is_common = !target.account.room && messages.is_invited_to_all(&target.addresses);
        let common = round.common.as_ref().filter(|_| is_common);
        let message = match common {
            Some(common) => Some(Cow::Borrowed(&common.message)),
            None => compute(own).await.map(Cow::Owned),
        };
        let Some(mut message) = message else { return Ok((Refusal::Unknown.into(), false)) };
        if self.evades_guards(target, messages, &message).await? {
            return self.withhold(target).await;
        }
        if target.account.room {
            message = Cow::Owned(guards::without_files(message.into_owned()));
        }
        let is_reply = message.has_value("METHOD", Method::Reply.name());
        let incoming = Incoming {
            recipient: &target.account,
            message: &message,
            item: common.and_then(|common| common.item.as_ref()),
            memory_octets,
            sender,
            account: Some(self.owner),
            via: target
                .addresses
                .iter()
                .map(String::as_str)
                .find(|via| !is_reply && messages.is_invited(via)),
            origin: if target.notice.is_some() { Origin::Colleague } else { Origin::Refresh },
            source,
        };
        self.service.apply(incoming).await
    }

    pub(super) fn note_target(
        &mut self,
        target: &Target<'_>,
        places: &BTreeMap<&str, usize>,
        result: Result<(Verdict, bool)>,
    ) -> Attempt {
        let delivery = match result {
            Ok((verdict, has_task)) => {
                self.woken.extend(has_task.then_some(target.account.id));
                delivery_of(verdict)
            }
            Err(error) => match self.failure(&error) {
                Attempt::Done => Some(Delivery::Undeliverable),
                attempt => return attempt,
            },
        };
        self.progress.accounts.insert(target.account.id);
        if let Some(backlog) = &mut self.progress.backlog {
            backlog.accounts.remove(&target.account.id);
        }
        for (place, delivery) in
            target.addresses.iter().filter_map(|address| places.get(address.as_str()).zip(delivery))
        {
            // A group has the best status of its members.
            let known = self.progress.deliveries.entry(*place).or_insert(delivery);
            *known = if self.progress.reached.insert(*place) { delivery } else { delivery.min(*known) };
        }
        Attempt::Done
    }

    /// Sends the mail of a notice, unless an earlier attempt has, and notes in `round` what has become of it.
    async fn post<'r>(
        &mut self,
        place: usize,
        recipients: &[&'r str],
        earlier: &Backlog,
        round: &mut Round<'r>,
    ) -> Attempt {
        let Self { service, task, .. } = *self;
        let notice = &task.dispatch.notices[place];
        let parse = |address: &str| address.parse::<Address>().ok();
        let mailer = service.mailer.as_ref().filter(|_| task.sends_mail && !recipients.is_empty());
        let Some((mailer, from)) = mailer.zip(parse(&task.dispatch.sender)) else { return Attempt::Done };
        let messages = round.messages;
        let Some(message) = compute(|| messages.of_notice(notice)).await else { return Attempt::Done };
        let addresses: Vec<Address> = recipients.iter().copied().filter_map(parse).collect();
        let id = OperationId::derived(&[&self.claim.id.0, &(place as u64).to_be_bytes()]);
        let delegate = round.delegate.clone();
        let languages = round.languages.clone();
        let letter = Letter {
            id,
            created: task.created,
            owner: self.owner,
            delegate: delegate.as_deref(),
            from: &from,
            recipients: &addresses,
            languages: &languages,
            is_update: notice.is_update,
            message: &message,
        };
        let places = self::recipients(task);
        let mut attempt = Attempt::Done;
        if !self.progress.letters.contains(&place) {
            attempt = match earlier.has_mail {
                true => Attempt::Waiting,
                false => self.note_letter(
                    place,
                    recipients,
                    &places,
                    mailer.send(&letter).await.map_err(Error::from),
                ),
            };
        }
        // The sender's domain gets mail of its own, which need not wait for that to others.
        let is_near = |at: &usize| addresses[*at].domain() == from.domain();
        let mut near: Vec<usize> = (0..addresses.len()).filter(is_near).collect();
        if attempt == Attempt::Done {
            self.progress.letters.insert(place);
        } else if earlier.accounts.is_empty()
            && !near.is_empty()
            && (earlier.has_mail || near.len() < addresses.len())
        {
            let names: Vec<&str> = near.iter().map(|at| recipients[*at]).collect();
            let addresses: Vec<Address> = near.iter().map(|at| addresses[*at].clone()).collect();
            let sent = mailer.send(&Letter { recipients: &addresses, ..letter }).await;
            if self.note_letter(place, &names, &places, sent.map_err(Error::from)) != Attempt::Done {
                near.clear();
            }
        } else {
            near.clear();
        }
        for (at, id) in queue_ids(&letter) {
            let mailed = round.mail.entry(recipients[at]).or_default();
            mailed.messages.push(id);
            mailed.is_pending |= attempt != Attempt::Done && near.binary_search(&at).is_err();
            mailed.is_refused =
                places.get(recipients[at]).is_some_and(|one| self.progress.refused.contains(one));
        }
        attempt
    }

    fn note_letter(
        &mut self,
        place: usize,
        recipients: &[&str],
        places: &BTreeMap<&str, usize>,
        sent: Result<Vec<Delivery>>,
    ) -> Attempt {
        let deliveries = match sent.map_err(|error| self.failure(&error)) {
            Ok(deliveries) => deliveries,
            Err(Attempt::Done) => vec![Delivery::Undeliverable; recipients.len()],
            Err(attempt) => return attempt,
        };
        let method = self.task.dispatch.notices[place].method;
        for (recipient, delivery) in
            recipients.iter().filter_map(|recipient| places.get(recipient)).zip(deliveries)
        {
            // The server writes the answers of a room.
            if guards::refuses(method, delivery) && !self.owner.room {
                self.progress.refused.insert(*recipient);
                self.progress.deliveries.insert(*recipient, delivery);
            }
            self.progress.deliveries.entry(*recipient).or_insert(delivery);
        }
        Attempt::Done
    }

    /// Logs the error of a step. Returns [`Attempt::Done`] if a repetition would not help.
    pub(super) fn failure(&self, error: &Error) -> Attempt {
        if matches!(error, Error::Storage(StorageError::Conflict | StorageError::Changed(_))) {
            return Attempt::Contended;
        }
        // Meaning: an invitation or answer of `account` is late, or has failed for one recipient. With `id`:
        // that message has not changed the calendar of `account` yet.
        // Remedy: nothing, unless it repeats. The organizer's copy has the
        // [status](docs/admin/calendars.md#delivery-status).
        warn!(account = %self.owner.id, %error, "cannot deliver a message about a meeting");
        if matches!(error, Error::Storage(error) if error.is_temporary()) {
            Attempt::Failed
        } else {
            Attempt::Done
        }
    }

    /// Writes the statuses into the sender's copy, and removes the task in the same commit. The recipients without a
    /// status get `otherwise`. Fails with `Changed` if the copy has changed meanwhile, or the claim is lost.
    pub(super) async fn finish(&self, otherwise: Delivery) -> Result<()> {
        let Self { service, claim, task, .. } = *self;
        let status = |(address, place): (&str, usize)| {
            (address.to_owned(), self.progress.deliveries.get(&place).copied().unwrap_or(otherwise))
        };
        let deliveries: BTreeMap<String, Delivery> = recipients(task).into_iter().map(status).collect();
        let uid = &task.dispatch.uid;
        let mut object = None;
        if !deliveries.is_empty() {
            object = copy_of(&mut service.store.open(&mut service.store.begin(), claim.account).await?, uid)
                .await?;
        }
        let (copy, _memory) = service.read_copy(claim.account, object.as_ref(), 0).await?;
        let record = |mut copy| itip::record_deliveries(&mut copy, &deliveries).then(|| copy.to_string());
        let text = compute(|| copy.and_then(record).filter(|text| text.len() <= OBJECT_OCTETS)).await;
        let edit = service.store.edit();
        let commit = async |tx: &mut Transaction| {
            let mut home = edit.open(tx, claim.account).await?;
            if let Some((old, text)) = object.as_ref().zip(text.as_ref()) {
                if home.object(old.id).await?.as_ref() != Some(old) {
                    return Err(StorageError::Changed("the meeting".into()));
                }
                home.put(old.collection, &old.attributes, text.as_bytes(), Quota::default()).await?;
            }
            self.guests.save(&mut home, uid).await?;
            home.finish_task(claim).await
        };
        optional(committing(edit.run(commit)).await.map_err(Error::from)).map(drop)
    }
}

fn delivery_of(verdict: Verdict) -> Option<Delivery> {
    Some(match verdict {
        Verdict::NoCalendar | Verdict::Withheld => return None,
        Verdict::Applied | Verdict::Refused(Refusal::Unchanged | Refusal::Outdated | Refusal::Unknown) => {
            Delivery::Delivered
        }
        Verdict::Refused(Refusal::Invalid(_) | Refusal::TooLarge | Refusal::Method) => {
            Delivery::Undeliverable
        }
        Verdict::Refused(_) | Verdict::NotBookable => Delivery::NotAllowed,
        Verdict::Full => Delivery::Failed,
    })
}
