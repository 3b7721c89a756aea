//! The hourly limit of an account. The message that exceeds it is put on hold, and so is the account's further mail,
//! until an administrator has released or cancelled all these messages.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::{RangeOptions, Read, Transaction};
use sterna_storage_types::{AccountId, OperationId, QueueId, Result, boxed};

use super::entry::{self, EntryHeader, LIMITED_ENTRIES, LimitHold, QUEUE_ENTRIES};
use super::sent::{
    DAY, HOUR, HOURLY_PERIODS, LIMIT_NOTICES, LimitCause, LimitNotice, RecipientCounter, RecipientLimit,
    SentRecord,
};
use super::store::Queue;

/// How many colleagues an account may reach for each outsider of its hourly limit.
///
/// Past the limit: as for `smtp.recipients_per_hour`.
const HOURLY_COLLEAGUES_FACTOR: u32 = 10;
/// Addresses to which an account's scripts can pass on further mail within the hour without being counted again.
///
/// Past the limit: each message to a further address counts.
const HOURLY_SCRIPT_TARGETS: usize = 300;
/// Time for which the count of an account's scripts lasts once they have used half of the hourly limit for the mail of others.
///
/// Past the limit: the scripts reach new addresses again.
const SCRIPT_STOP: Duration = Duration::from_secs(2 * 24 * 60 * 60);
/// Keys that are read at once from the tables of holds.
const HOLD_BATCH: usize = 100;
/// Delay of the notice of a hold, so that the entries that begin it together cause one notice.
const NOTICE_DELAY: Duration = Duration::from_secs(2);
/// Time after which a notice is sent again, unless the node that has claimed it has finished.
const NOTICE_RETRY: Duration = Duration::from_secs(30);

// The kinds of hourly counts. They are part of stored keys.
const OUTSIDERS: u8 = 0;
const COLLEAGUES: u8 = 1;
const SCRIPTS: u8 = 2;
/// Has only the time of the last notice about the scripts.
const SCRIPT_NOTICE: u8 = 3;
/// Has the time and a hash of the last message to groups that was allowed to exceed the limit.
const NEWSLETTER: u8 = 4;
const REPLIES: u8 = 5;

/// What a submitted message counts for. This struct is stored with queued mail, so it must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HourlyCount {
    /// The account that sends the message.
    pub account: AccountId,
    /// Recipients at other systems.
    pub remote: u32,
    /// Addresses of other companies in this system.
    pub hosted: u32,
    /// Addresses of the account's company.
    pub colleagues: u32,
    /// Maximum number of recipients outside the company within an hour.
    pub max: u32,
}

/// The recipients outside its company to which an account's scripts send one message.
#[derive(Debug, Clone, Copy)]
pub struct ScriptCount<'a> {
    /// The account.
    pub account: AccountId,
    /// The [`Self::digest`] of each address.
    pub targets: &'a [u64],
    /// As in [`HourlyCount`].
    pub max: u32,
}

impl HourlyCount {
    /// Announces the reads of [`Queue::count_submitted`].
    pub fn read_ahead(self, tx: &mut Transaction) {
        tx.read_ahead(|| [Read::first(LIMITED_ENTRIES.of(self.account).range(), HOLD_BATCH)]);
        for (limit, _) in self.limits() {
            limit.counter.read_ahead(tx);
        }
    }

    /// Returns each limit that has recipients, with their number.
    fn limits(self) -> Vec<(RecipientLimit, u32)> {
        let limit = |kind, max| RecipientLimit { counter: RecipientCounter::Hourly(self.account, kind), max };
        let mut wanted = vec![
            (limit(OUTSIDERS, self.max), self.remote + self.hosted),
            (limit(COLLEAGUES, self.max.saturating_mul(HOURLY_COLLEAGUES_FACTOR)), self.colleagues),
        ];
        wanted.retain(|(_, recipients)| *recipients > 0);
        wanted
    }

    /// Counts the recipients. Returns `false`, and counts none, if they exceed a limit.
    async fn add(self, tx: &mut Transaction) -> Result<bool> {
        let mut allowed = Vec::new();
        for (limit, recipients) in self.limits() {
            let allowance = limit.read(tx).await?;
            if allowance.left < u64::from(recipients) {
                return Ok(false);
            }
            allowed.push((limit, allowance, recipients));
        }
        for (limit, allowance, recipients) in allowed {
            limit.use_up(tx, allowance, recipients).await?;
        }
        Ok(true)
    }
}

#[boxed]
impl ScriptCount<'_> {
    /// Returns the hash by which an hourly count remembers an address or a message. It is the same on all nodes.
    pub fn digest(octets: &[u8]) -> u64 {
        u128::from_be_bytes(OperationId::derived(&[octets]).0) as u64
    }

    /// Counts recipients of mail that others have sent to the account. Returns how many of the first may have it now.
    ///
    /// Anybody can cause such mail, and must not keep the account from sending. So it begins no hold, each address
    /// counts once, and the scripts may use only half of the limit, unless they name the addresses (`is_named`). Once
    /// they have used that half, their count lasts for days, or a thief would get it again and again.
    pub async fn allow_for_others(&self, tx: &mut Transaction, is_named: bool) -> Result<usize> {
        let Self { account, targets, max } = *self;
        let now = tx.now().await?;
        let stored = HOURLY_PERIODS.at(account, SCRIPTS).get(tx).await?;
        let length = |hour: &SentRecord| if hour.recipients >= max.div_ceil(2) { SCRIPT_STOP } else { HOUR };
        let current = stored.filter(|hour| now.since(hour.since) < length(hour));
        let mut hour = current.unwrap_or(SentRecord::new(now, 0));
        let limit = RecipientLimit { counter: RecipientCounter::Hourly(account, OUTSIDERS), max };
        let is_held = has_hold(tx, account).await?;
        let share = if is_named { max } else { max.div_ceil(2) };
        let share = if is_held { 0 } else { share.saturating_sub(hour.recipients) };
        let left = limit.left(tx).await?.min(share.into()) as usize;
        let mut new = Vec::new();
        let mut allowed = 0;
        for target in targets {
            let is_new = !hour.targets.contains(target);
            if is_new && new.len() == left {
                break;
            }
            new.extend(is_new.then_some(*target));
            allowed += 1;
        }
        if !new.is_empty() {
            limit.count_in(tx, new.len() as u32).await?;
            hour.recipients += new.len() as u32;
            hour.targets.extend(&new);
            hour.targets.rotate_right(if is_named { new.len() } else { 0 });
            hour.targets.truncate(HOURLY_SCRIPT_TARGETS);
            HOURLY_PERIODS.at(account, SCRIPTS).set(tx, &hour);
        }
        if allowed < targets.len() && !is_held {
            note_scripts(tx, account).await?;
        }
        Ok(allowed)
    }

    /// Like [`Self::allow_for_others`], for automatic replies to confirmed senders. A thief can choose few of these, so
    /// they have a count of their own, which starts anew each hour.
    pub async fn allow_replies(&self, tx: &mut Transaction) -> Result<usize> {
        let limit =
            RecipientLimit { counter: RecipientCounter::Hourly(self.account, REPLIES), max: self.max };
        let allowed = (limit.left(tx).await? as usize).min(self.targets.len());
        if allowed > 0 {
            limit.count_in(tx, allowed as u32).await?;
        }
        if allowed < self.targets.len() {
            note_scripts(tx, self.account).await?;
        }
        Ok(allowed)
    }
}

/// Asks for a notice about an account's scripts, once a day. It replaces no other notice.
async fn note_scripts(tx: &mut Transaction, account: AccountId) -> Result<()> {
    let now = tx.now().await?;
    let last = HOURLY_PERIODS.at(account, SCRIPT_NOTICE).get(tx).await?;
    if last.is_none_or(|last| now.since(last.since) >= DAY)
        && LIMIT_NOTICES.at(account).get(tx).await?.is_none()
    {
        HOURLY_PERIODS.at(account, SCRIPT_NOTICE).set(tx, &SentRecord::new(now, 0));
        LIMIT_NOTICES.at(account).set(tx, &LimitNotice { due: now, cause: LimitCause::Scripts });
    }
    Ok(())
}

/// Returns whether the limit holds an entry of the account. Removes the keys that a node of an earlier release has left
/// behind.
async fn has_hold(tx: &mut Transaction, account: AccountId) -> Result<bool> {
    let options = RangeOptions { limit: Some(HOLD_BATCH), ..RangeOptions::SNAPSHOT };
    for (key, _) in tx.range(LIMITED_ENTRIES.of(account).range(), options).collect().await? {
        let (_, id) = LIMITED_ENTRIES.parse(&key)?;
        let head = QUEUE_ENTRIES.at(id).get_snapshot(tx).await?;
        if head.is_some_and(|head| head.held && head.limit.is_some()) {
            return Ok(true);
        }
        tx.clear(key);
    }
    Ok(false)
}

/// Puts an entry on hold, and asks for a notice if it is the first.
async fn hold(tx: &mut Transaction, id: QueueId, limit: LimitHold, keeps_claim: bool) -> Result<()> {
    let account = limit.account;
    if !has_hold(tx, account).await? {
        tx.add_read_conflict(LIMITED_ENTRIES.of(account).range());
        let due = tx.now().await?.plus(NOTICE_DELAY);
        LIMIT_NOTICES.at(account).set(tx, &LimitNotice { due, cause: LimitCause::Hold });
    }
    let before = entry::head(tx, id).await?;
    let claim = before.claim.filter(|_| keeps_claim);
    // The notice tells of this hold, so no digest has to.
    EntryHeader { held: true, is_announced: true, limit: Some(limit), claim, ..before.clone() }.replace(
        tx,
        id,
        Some(&before),
    );
    Ok(())
}

#[boxed]
impl Queue {
    /// Counts a submitted message. Returns `false`, and counts nothing, if it exceeds a limit, or if the account's mail
    /// is on hold already.
    pub async fn count_submitted(&self, tx: &mut Transaction, count: HourlyCount) -> Result<bool> {
        count.read_ahead(tx);
        Ok(!has_hold(tx, count.account).await? && count.add(tx).await?)
    }

    /// Counts recipients that an account has chosen without a message, also against its daily limit. Returns `false`
    /// like [`Self::count_submitted`].
    pub async fn count_chosen(&self, count: HourlyCount, max_per_day: u32) -> Result<bool> {
        let daily = RecipientLimit { counter: RecipientCounter::Sender(count.account), max: max_per_day };
        let commit = self.inner.db.run_once(OperationId::random(), async |tx| {
            if daily.left(tx).await? < u64::from(count.remote) || !self.count_submitted(tx, count).await? {
                return Ok(false);
            }
            daily.count_in(tx, count.remote).await.map(|()| true)
        });
        commit.await
    }

    /// Puts the entry of a message on hold that [`Self::count_submitted`] has not admitted, with this payload. A claim
    /// on it ends.
    pub async fn hold_submitted(
        &self,
        tx: &mut Transaction,
        id: QueueId,
        count: HourlyCount,
        payload: &Bytes,
    ) -> Result<()> {
        let limit = LimitHold { account: count.account, submitted: count.remote, of_scripts: 0 };
        hold(tx, id, limit, false).await?;
        entry::set_payload(tx, id, payload, false)
    }

    /// Counts what an account's scripts send because of a message that it has submitted. Returns `false` if it puts the
    /// claimed entry on hold instead. The claim stays, so that the worker can end its attempt.
    pub async fn count_or_hold(
        &self,
        tx: &mut Transaction,
        id: QueueId,
        count: ScriptCount<'_>,
    ) -> Result<bool> {
        let ScriptCount { account, targets, max } = count;
        let remote = targets.len() as u32;
        if self.count_submitted(tx, HourlyCount { account, remote, hosted: 0, colleagues: 0, max }).await? {
            return Ok(true);
        }
        hold(tx, id, LimitHold { account, submitted: remote, of_scripts: remote }, true).await.map(|()| false)
    }

    /// Counts members to which a group sends the submitted message `original`. One message in an hour may exceed the limit,
    /// with a notice. Returns `false` if it puts the claimed entry `id` on hold instead, like [`Self::count_or_hold`].
    pub async fn count_members(
        &self,
        tx: &mut Transaction,
        id: QueueId,
        original: QueueId,
        count: HourlyCount,
    ) -> Result<bool> {
        let account = count.account;
        let now = tx.now().await?;
        let hash = ScriptCount::digest(&original.0);
        let stored = HOURLY_PERIODS.at(account, NEWSLETTER).get(tx).await?;
        if stored.as_ref().is_some_and(|last| last.targets.contains(&hash))
            || self.count_submitted(tx, count).await?
        {
            return Ok(true);
        }
        if stored.is_some_and(|last| now.since(last.since) < HOUR) || has_hold(tx, account).await? {
            return hold(tx, id, LimitHold { account, submitted: 0, of_scripts: 0 }, true)
                .await
                .map(|()| false);
        }
        let newsletter = SentRecord { since: now, recipients: 0, targets: vec![hash] };
        HOURLY_PERIODS.at(account, NEWSLETTER).set(tx, &newsletter);
        LIMIT_NOTICES.at(account).set(tx, &LimitNotice { due: now, cause: LimitCause::Newsletter });
        Ok(true)
    }

    /// Ends the count of an account's scripts for the mail of others.
    pub async fn resume_scripts(&self, account: AccountId) -> Result<()> {
        let resume = self.inner.db.run_idempotent(async |tx| {
            HOURLY_PERIODS.at(account, SCRIPTS).clear(tx);
            Ok(())
        });
        resume.await
    }

    /// Returns whether the hourly limit holds mail of the account.
    pub async fn is_over_limit(&self, account: AccountId) -> Result<bool> {
        has_hold(&mut self.inner.db.begin(), account).await
    }

    /// Returns the first accounts for which [`Self::is_over_limit`] holds.
    pub async fn accounts_over_limit(&self) -> Result<Vec<AccountId>> {
        let options = RangeOptions { limit: Some(1), ..RangeOptions::SNAPSHOT };
        let mut accounts = Vec::new();
        let mut after = None;
        for _ in 0..HOLD_BATCH {
            let next = self.inner.db.begin().range(LIMITED_ENTRIES.after(after), options).collect().await?;
            let Some((account, _)) = LIMITED_ENTRIES.keys(&next)?.pop() else { break };
            accounts.extend(self.is_over_limit(account).await?.then_some(account));
            after = Some(account);
        }
        Ok(accounts)
    }

    /// Returns accounts whose notice is due, each with its cause. No other call returns them for a while.
    pub async fn claim_limit_notices(&self) -> Result<Vec<(AccountId, LimitCause)>> {
        let claim = self.inner.db.run(async |tx| {
            let pairs = tx.range(LIMIT_NOTICES.all(), RangeOptions::default()).collect().await?;
            let mut accounts = Vec::new();
            for (account, notice) in LIMIT_NOTICES.entries(&pairs)? {
                let now = tx.now().await?;
                if notice.due <= now && accounts.len() < HOLD_BATCH {
                    LIMIT_NOTICES.at(account).set(tx, &LimitNotice { due: now.plus(NOTICE_RETRY), ..notice });
                    accounts.push((account, notice.cause));
                }
            }
            Ok(accounts)
        });
        claim.await
    }

    /// Removes a notice that is sent, or no longer needed. One with another cause has come since, and stays.
    pub async fn finish_limit_notice(&self, account: AccountId, cause: LimitCause) -> Result<()> {
        let finish = self.inner.db.run_idempotent(async |tx| {
            if LIMIT_NOTICES.at(account).get(tx).await?.is_some_and(|notice| notice.cause == cause) {
                LIMIT_NOTICES.at(account).clear(tx);
            }
            Ok(())
        });
        finish.await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::tests::Fixture;

    #[tokio::test]
    async fn used_share_of_scripts_outlasts_its_hour() {
        let fixture = Fixture::new().await;
        let account = AccountId(1);
        for (age, used, max, allowed) in
            [(HOUR, 1, 4, 1), (HOUR, 2, 4, 0), (HOUR, 2, 6, 1), (SCRIPT_STOP, 2, 4, 1)]
        {
            let mut tx = fixture.db.begin();
            let since = tx.now().await.expect("reads").minus(age);
            HOURLY_PERIODS.at(account, SCRIPTS).set(&mut tx, &SentRecord::new(since, used));
            let count = ScriptCount { account, targets: &[1], max };
            assert_eq!(
                count.allow_for_others(&mut tx, false).await.expect("counts"),
                allowed,
                "{age:?} {used} {max}"
            );
        }
    }
}
