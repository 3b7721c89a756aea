//! Counts the external recipients of the mail of each account, of its scripts and of each group, so that all
//! nodes enforce the same limits. A count changes in the transaction that queues the message, or that
//! records the recipients as counted.

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::{Counter, Fates, Prefix, Row, presets};
use sterna_storage_kv::{KeyRange, RangeOptions, Read, Transaction, fates, tables};
use sterna_storage_types::{AccountId, Error, OperationId, QueueId, Result, Timestamp, boxed};

use super::Queue;
use super::entry::{self, EntryHeader, LimitHold};

/// Length of a daily counting period. A period begins with its first message.
pub(super) const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Length of an hourly one.
pub(super) const HOUR: Duration = Duration::from_secs(60 * 60);
/// Number of messages of one account that may be committed concurrently without an exact count. An exact
/// count needs a read conflict on the counter. The transaction omits this read conflict if the account's
/// remaining allowance is at least `PARALLEL` times the message's number of recipients.
const PARALLEL: u64 = 100;
/// The same for an hourly limit. With the default limit, each count of outsiders is exact.
const HOURLY_PARALLEL: u64 = 1000;

const DAILY_COUNT: Fates = fates! {
    restore: Dropped("the count is valid only for a day"), merge: Dropped("the count is valid only for a day"),
    deletion: Cleared,
    ..presets::INTERNAL
};

tables! {
    /// The counting period of the mail that an account submits.
    pub(super) SENDER_PERIODS: SentRecord {
        key: [b"s", account: AccountId],
        database: Mail, stripe: Part("account"), owner: Account,
        ..DAILY_COUNT
    }
    /// The further recipients of that period, to which messages add without conflict.
    pub(super) SENDER_COUNTS: Counter {
        key: [b"s", account: AccountId, since: Timestamp],
        database: Mail, stripe: Part("account"), owner: Account,
        ..DAILY_COUNT
    }
    /// The counting period of the mail of an account's scripts.
    pub(super) SCRIPT_PERIODS: SentRecord {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffs", account: AccountId],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Account,
        ..DAILY_COUNT
    }
    /// The further recipients of that period, to which messages add without conflict.
    pub(super) SCRIPT_COUNTS: Counter {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffs", account: AccountId, since: Timestamp],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Account,
        ..DAILY_COUNT
    }
    /// The counting period of the mail that a group distributes.
    pub(super) GROUP_PERIODS: SentRecord {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffg", group: u64],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Domain,
        restore: Unaffected, deletion: Kept("the mail database does not learn of the deletion of a group"),
        ..DAILY_COUNT
    }
    /// The further recipients of that period, to which messages add without conflict.
    pub(super) GROUP_COUNTS: Counter {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffg", group: u64, since: Timestamp],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Domain,
        restore: Unaffected, deletion: Kept("the mail database does not learn of the deletion of a group"),
        ..DAILY_COUNT
    }
    /// The hourly counting period of each kind of an account's recipients.
    pub(super) HOURLY_PERIODS: SentRecord {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffh", account: AccountId, kind: u8],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Account,
        ..DAILY_COUNT
    }
    /// The further recipients of that period, to which messages add without conflict.
    pub(super) HOURLY_COUNTS: Counter {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffh", account: AccountId, kind: u8, since: Timestamp],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Account,
        ..DAILY_COUNT
    }
    /// The accounts that have exceeded their limit, until the administrators are told.
    pub(super) LIMIT_NOTICES: LimitNotice {
        key: [b"s\xff\xff\xff\xff\xff\xff\xff\xffn", account: AccountId],
        reserved: "no account has the highest id",
        database: Mail, stripe: Offset(8), owner: Account,
        ..presets::TASK
    }
}

/// A notice to send.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct LimitNotice {
    /// By the store clock.
    pub(super) due: Timestamp,
    pub(super) cause: LimitCause,
}

/// Why administrators get a notice about an account. This enum is stored, so only append variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LimitCause {
    /// Its scripts have used up their share.
    Scripts,
    /// A hold has begun.
    Hold,
    /// A message to a group has exceeded the limit, and is sent.
    Newsletter,
}

impl Record for LimitNotice {
    const VERSION: u8 = 1;
}

/// What external recipients are counted against. This enum is stored with queued mail, so only append
/// variants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum RecipientCounter {
    /// The mail that an account submits.
    Sender(AccountId),
    /// The mail that scripts redirect or write for an account.
    Scripts(AccountId),
    /// The mail that the group with this id distributes.
    Group(u64),
    /// One kind of the recipients that an account reaches within an hour.
    Hourly(AccountId, u8),
}

/// A counter and its limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecipientLimit {
    /// The counter.
    pub counter: RecipientCounter,
    /// Maximum number of recipients within the counter's period.
    pub max: u32,
}

/// The number of external recipients of one message, and the daily limit of its sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SentRecipients {
    /// The account that sends the message.
    pub account: AccountId,
    /// Number of recipients at other systems. With 0 nothing is counted, but the limit must not be reached.
    pub recipients: u32,
    /// Maximum number of external recipients that the account may have within a day.
    pub max_per_day: u32,
}

/// The start of a counting period, by the store clock, and a number of recipients. The period's other recipients are
/// in a counter.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SentRecord {
    pub(super) since: Timestamp,
    /// Recipients that the counter does not include, such as those of the period's first message.
    pub(super) recipients: u32,
    /// Hashes of addresses that do not count again.
    #[serde(default)]
    pub(super) targets: Vec<u64>,
}

impl SentRecord {
    pub(super) fn new(since: Timestamp, recipients: u32) -> Self {
        Self { since, recipients, targets: Vec::new() }
    }
}

impl Record for SentRecord {
    const VERSION: u8 = 1;
}

impl RecipientCounter {
    fn period(self) -> Row<SentRecord> {
        match self {
            Self::Sender(account) => SENDER_PERIODS.at(account),
            Self::Scripts(account) => SCRIPT_PERIODS.at(account),
            Self::Group(group) => GROUP_PERIODS.at(group),
            Self::Hourly(account, kind) => HOURLY_PERIODS.at(account, kind),
        }
    }

    /// Begins the keys of the counts. Their range has the key of the period too.
    fn counts(self) -> Prefix<(Timestamp,), Counter> {
        match self {
            Self::Sender(account) => SENDER_COUNTS.of(account),
            Self::Scripts(account) => SCRIPT_COUNTS.of(account),
            Self::Group(group) => GROUP_COUNTS.of(group),
            Self::Hourly(account, kind) => HOURLY_COUNTS.of(account).and(kind),
        }
    }

    /// Announces the read of the period and its count.
    pub(super) fn read_ahead(self, tx: &mut Transaction) {
        tx.read_ahead(|| [Read::range(self.counts().range())]);
    }

    fn is_hourly(self) -> bool {
        matches!(self, Self::Hourly(..))
    }
}

/// A refund can make a counter negative.
fn count_of(value: &[u8]) -> Result<i64> {
    let octets = value.try_into().map_err(|_| {
        Error::Corrupt("the counter of an account's external recipients has an invalid length".into())
    })?;
    Ok(i64::from_le_bytes(octets))
}

#[boxed]
impl SentRecipients {
    /// Announces the read of [`Self::count_in`].
    pub fn read_ahead(&self, tx: &mut Transaction) {
        RecipientCounter::Sender(self.account).read_ahead(tx);
    }

    /// Adds the recipients to the account's count. Fails with `OverQuota` if the daily limit would be
    /// exceeded.
    pub async fn count_in(&self, tx: &mut Transaction) -> Result<()> {
        let counter = RecipientCounter::Sender(self.account);
        RecipientLimit { counter, max: self.max_per_day }.count_in(tx, self.recipients).await
    }
}

/// The state of a limit, as a transaction has read it.
pub(super) struct Allowance {
    /// The key to which the current period's recipients are added, if a period has begun.
    counter: Option<Bytes>,
    /// How many more recipients the limit allows.
    pub(super) left: u64,
}

#[boxed]
impl RecipientLimit {
    /// Returns how many more recipients the limit allows in the current period.
    pub async fn left(&self, tx: &mut Transaction) -> Result<u64> {
        Ok(self.read(tx).await?.left)
    }

    /// Reads the period and its count together.
    pub(super) async fn read(&self, tx: &mut Transaction) -> Result<Allowance> {
        let now = tx.now().await?;
        let pairs = tx.range(self.counter.counts().range(), RangeOptions::SNAPSHOT).collect().await?;
        let value_of = |key: &Bytes| pairs.iter().find(|pair| pair.0 == *key).map(|pair| pair.1.clone());
        let stored =
            value_of(&self.counter.period().key()).map(|value| SentRecord::decode(&value)).transpose()?;
        let length = if self.counter.is_hourly() { HOUR } else { DAY };
        let known = stored.filter(|known| now.since(known.since) < length);
        let counter = known.as_ref().map(|known| self.counter.counts().and(known.since).key());
        let counted = counter.as_ref().and_then(value_of).map_or(Ok(0), |value| count_of(&value))?;
        let sent = counted.saturating_add(known.map_or(0, |known| known.recipients.into()));
        Ok(Allowance { counter, left: u64::from(self.max).saturating_sub(sent.max(0).cast_unsigned()) })
    }

    /// Adds recipients to the count. Fails with `OverQuota` if the limit is reached or would be exceeded.
    pub async fn count_in(&self, tx: &mut Transaction, recipients: u32) -> Result<()> {
        let allowance = self.read(tx).await?;
        self.use_up(tx, allowance, recipients).await
    }

    /// Like [`Self::count_in`], after this transaction has read the limit.
    pub(super) async fn use_up(
        &self,
        tx: &mut Transaction,
        allowance: Allowance,
        recipients: u32,
    ) -> Result<()> {
        let now = tx.now().await?;
        let Allowance { counter, left } = allowance;
        if u64::from(recipients.max(1)) > left {
            return Err(Error::OverQuota("the daily limit of external recipients is reached".into()));
        }
        match counter {
            _ if recipients == 0 => {}
            Some(counter) => {
                let parallel = if self.counter.is_hourly() { HOURLY_PARALLEL } else { PARALLEL };
                if u64::from(recipients) * parallel > left {
                    tx.add_read_conflict(self.counter.counts().range());
                }
                tx.add(counter, recipients.into());
            }
            None => {
                let key = self.counter.period().key();
                tx.add_read_conflict(KeyRange::key(&key));
                // Delete the counter of the previous period.
                tx.clear_range(self.counter.counts().range());
                tx.set(key, SentRecord::new(now, recipients).encode());
            }
        }
        Ok(())
    }
}

#[boxed]
impl Queue {
    /// Returns the time until the account's counting period ends and its count is reset.
    pub async fn time_until_sending(&self, account: AccountId) -> Result<Duration> {
        let mut tx = self.inner.db.begin();
        let now = tx.now().await?;
        let since = SENDER_PERIODS.at(account).get_snapshot(&mut tx).await?.map(|known| known.since);
        Ok(since.map_or(Duration::ZERO, |since| DAY.saturating_sub(now.since(since))))
    }

    /// Removes the counts of a deleted account.
    pub async fn forget_sent(&self, account: AccountId) -> Result<()> {
        let forget = async |tx: &mut Transaction| {
            for counter in [RecipientCounter::Sender(account), RecipientCounter::Scripts(account)] {
                tx.clear_range(counter.counts().range());
            }
            self.restart_hour(tx, account);
            Ok(())
        };
        self.inner.db.run(forget).await
    }

    /// Removes the hourly counts of an account.
    pub(super) fn restart_hour(&self, tx: &mut Transaction, account: AccountId) {
        tx.clear_range(HOURLY_COUNTS.of(account).range());
    }

    /// Takes the recipients of an entry off the daily counts, once, if an hourly limit holds it. A cancellation does
    /// that too. Fails with `NotFound` if there is no such entry.
    pub async fn refund(&self, id: QueueId) -> Result<()> {
        if entry::head(&mut self.inner.db.begin(), id).await?.limit.is_none() {
            return Ok(());
        }
        let refund = self.inner.db.run_once(OperationId::random(), async |tx| {
            let before = entry::head(tx, id).await?;
            let Some(limit) = before.limit else { return Ok(()) };
            let refunded = Some(LimitHold { submitted: 0, of_scripts: 0, ..limit });
            EntryHeader { limit: refunded, ..before.clone() }.replace(tx, id, Some(&before));
            self.refund_in(tx, limit).await
        });
        refund.await
    }

    pub(super) async fn refund_in(&self, tx: &mut Transaction, limit: LimitHold) -> Result<()> {
        for (counter, recipients) in [
            (RecipientCounter::Sender(limit.account), limit.submitted),
            (RecipientCounter::Scripts(limit.account), limit.of_scripts),
        ] {
            if let Some(key) = (RecipientLimit { counter, max: 0 }).read(tx).await?.counter {
                tx.add(key, -i64::from(recipients));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue::tests::Fixture;

    #[tokio::test]
    async fn recipients_per_day_are_counted_for_all_nodes() {
        let fixture = Fixture::new().await;
        let [one, other] = [fixture.queue(false).await, fixture.queue(false).await];
        let count = async |account: u64, recipients| {
            let sent = SentRecipients { account: AccountId(account), recipients, max_per_day: 10 };
            fixture.db.run(async |tx| sent.count_in(tx).await).await
        };
        assert_eq!(one.time_until_sending(AccountId(1)).await.expect("reads"), Duration::ZERO);
        count(1, 6).await.expect("within the limit");
        assert!(matches!(count(1, 5).await, Err(Error::OverQuota(_))));
        count(1, 4).await.expect("refused recipients do not count");
        assert!(matches!(count(1, 1).await, Err(Error::OverQuota(_))));
        count(2, 10).await.expect("another account");
        let wait = other.time_until_sending(AccountId(1)).await.expect("reads");
        assert!(wait > Duration::from_secs(86_000) && wait <= Duration::from_secs(86_400), "{wait:?}");
        other.forget_sent(AccountId(1)).await.expect("removed");
        count(1, 10).await.expect("the count was reset");
    }

    #[tokio::test]
    async fn sender_scripts_and_group_are_counted_apart() {
        let fixture = Fixture::new().await;
        let sender = RecipientCounter::Sender(AccountId(1));
        let scripts = RecipientCounter::Scripts(AccountId(1));
        let limits =
            [scripts, RecipientCounter::Group(1), sender].map(|counter| RecipientLimit { counter, max: 10 });
        for (limit, recipients) in limits.iter().zip(1..) {
            fixture.db.run(async |tx| limit.count_in(tx, recipients).await).await.expect("within the limit");
        }
        for (limit, left) in limits.iter().zip([9, 8, 7]) {
            assert_eq!(limit.left(&mut fixture.db.begin()).await.expect("reads"), left);
        }
    }

    #[tokio::test]
    async fn parallel_messages_conflict_only_near_limit() {
        let fixture = Fixture::new().await;
        let sent = SentRecipients { account: AccountId(1), recipients: 1, max_per_day: 300 };
        let count = async |sent: SentRecipients| fixture.db.run(async |tx| sent.count_in(tx).await).await;
        count(sent).await.expect("the first message");
        for (recipients, is_exact) in [(200, false), (50, true)] {
            let [mut one, mut other] = [fixture.db.begin(), fixture.db.begin()];
            sent.count_in(&mut one).await.expect("within the limit");
            sent.count_in(&mut other).await.expect("within the limit");
            one.commit().await.expect("the first commit succeeds");
            assert_eq!(matches!(other.commit().await, Err(Error::Conflict)), is_exact);
            count(SentRecipients { recipients, ..sent }).await.expect("within the limit");
        }
        // 1 + 2 + 200 + 1 + 50 recipients.
        assert!(matches!(count(SentRecipients { recipients: 47, ..sent }).await, Err(Error::OverQuota(_))));
        count(SentRecipients { recipients: 46, ..sent }).await.expect("exactly the limit");
    }
}
