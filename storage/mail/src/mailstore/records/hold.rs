//! The legal holds of an account.

use serde::{Deserialize, Serialize};
use sterna_storage_kv::record::Record;
use sterna_storage_kv::table::facts::Facts;
use sterna_storage_kv::table::presets;
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{AccountId, Result, Timestamp};

tables! {
    /// Exists while an account has a hold. Sterna 1.1 knows only this table, and replaces or clears its records.
    pub(in crate::mailstore) LEGAL_HOLDS: HoldSummary {
        key: [b"A", account: AccountId, b"\x04"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a hold that has ended must not return"), merge: Applied(summary_facts), deletion: Cleared,
        export: Reported("no file format has holds"),
        ..presets::INTERNAL
    }
    /// The holds of an account by name, also the released ones.
    pub(in crate::mailstore) NAMED_HOLDS: LegalHolds {
        key: [b"A", account: AccountId, b"\x18"],
        database: Mail, stripe: Part("account"), owner: Account,
        restore: Dropped("a hold that has ended must not return"), merge: Applied(facts), deletion: Cleared,
        export: Reported("no file format has holds"),
        ..presets::INTERNAL
    }
    /// The accounts with a change of their holds, or a purge, that the backup target does not list yet.
    pub(in crate::mailstore) UNLISTED_ACCOUNTS: UnlistedChange {
        key: [b"la", account: AccountId],
        database: Mail, stripe: Subspace, owner: Installation,
        ..presets::INTERNAL
    }
}

/// A change that the backup target has yet to list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnlistedChange {
    /// A random number that distinguishes it from the next change.
    token: u64,
    /// The account's holds. A purge clears their own record.
    pub holds: Vec<LegalHold>,
}

impl Record for UnlistedChange {
    const VERSION: u8 = 1;
}

/// Size of an account's record of holds, in octets: about 1,000 holds.
///
/// Past the limit: the oldest released hold leaves the history. The audit log still has it.
const HOLD_HISTORY_OCTETS: usize = 90_000;

/// Name of a hold that was given none.
pub(in crate::mailstore) const UNNAMED: &str = "unnamed";

/// The holds of an account that are in force, taken as one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldSummary {
    /// When the oldest began.
    pub since: Timestamp,
    /// Their names, newest first, separated by `; `.
    pub reason: String,
}

impl Record for HoldSummary {
    const VERSION: u8 = 1;
}

/// While an account has a hold that is not released, the purge keeps its expunged messages. The records of
/// moved or restored messages are still purged, and so are uploads (see `MailStore::retain`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegalHold {
    /// Its name, such as that of a case.
    pub name: String,
    /// When it began, by the wall clock: the store clock stands still while no server runs.
    pub since: Timestamp,
    /// The actor that began it, as the audit log names it. Sterna 1.1 stores none.
    pub begun_by: Option<String>,
    /// When it was released, and by which actor.
    pub release: Option<(Timestamp, String)>,
}

/// All holds of an account.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LegalHolds {
    /// The holds, oldest first.
    pub list: Vec<LegalHold>,
}

impl Record for LegalHolds {
    const VERSION: u8 = 1;
}

impl LegalHolds {
    /// Reads the holds of an account. A summary that Sterna 1.1 has written counts as one more hold, and one that
    /// it has cleared ends no named hold.
    pub(in crate::mailstore) async fn read(tx: &mut Transaction, account: AccountId) -> Result<Self> {
        tx.read_ahead(|| [LEGAL_HOLDS.key(account), NAMED_HOLDS.key(account)]);
        let stored = LEGAL_HOLDS.at(account).get(tx).await?;
        let mut holds = NAMED_HOLDS.at(account).get(tx).await?.unwrap_or_default();
        let Some(HoldSummary { since, reason }) = stored else { return Ok(holds) };
        // A repair writes a summary without a reason.
        let is_known = holds.summary().is_some_and(|known| reason.is_empty() || known.reason == reason);
        if !is_known && !holds.names().contains(&reason.as_str()) {
            let name = if reason.is_empty() { UNNAMED.to_owned() } else { reason };
            holds.list.push(LegalHold { name, since, begun_by: None, release: None });
        }
        Ok(holds)
    }

    pub(in crate::mailstore) fn write(&mut self, tx: &mut Transaction, account: AccountId) {
        while self.encode().len() > HOLD_HISTORY_OCTETS
            && let Some(oldest) = self.list.iter().position(|hold| hold.release.is_some())
        {
            self.list.remove(oldest);
        }
        NAMED_HOLDS.at(account).set(tx, self);
        self.mark_unlisted(tx, account);
        match self.summary() {
            Some(summary) => LEGAL_HOLDS.at(account).set(tx, &summary),
            None => LEGAL_HOLDS.at(account).clear(tx),
        }
    }

    /// Has the backup target list the account with these holds.
    pub(in crate::mailstore) fn mark_unlisted(&self, tx: &mut Transaction, account: AccountId) {
        UNLISTED_ACCOUNTS
            .at(account)
            .set(tx, &UnlistedChange { token: rand::random(), holds: self.list.clone() });
    }

    /// Adds the holds and releases of another record of the same account.
    pub fn absorb(&mut self, other: &[LegalHold]) {
        for hold in other {
            match self.list.iter().position(|known| known.name == hold.name && known.since == hold.since) {
                Some(at) if self.list[at].release.is_none() => {
                    self.list[at].release.clone_from(&hold.release)
                }
                Some(_) => {}
                None => {
                    let at = self.list.partition_point(|known| known.since <= hold.since);
                    self.list.insert(at, hold.clone());
                }
            }
        }
    }

    fn in_force(&self) -> impl DoubleEndedIterator<Item = &LegalHold> {
        self.list.iter().filter(|hold| hold.release.is_none())
    }

    /// Returns whether any hold is in force.
    pub fn is_held(&self) -> bool {
        self.in_force().next().is_some()
    }

    /// Returns the names of the holds in force, newest first. A name that two regions have begun occurs once.
    pub fn names(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for hold in self.in_force().rev() {
            if !names.contains(&hold.name.as_str()) {
                names.push(hold.name.as_str());
            }
        }
        names
    }

    /// Returns `None` if no hold is in force.
    pub fn summary(&self) -> Option<HoldSummary> {
        let since = self.in_force().map(|hold| hold.since).min()?;
        Some(HoldSummary { since, reason: self.names().join("; ") })
    }

    /// Returns this account's record of a hold that another region has.
    pub(in crate::mailstore) fn find(&self, other: &LegalHold) -> Option<&LegalHold> {
        self.list.iter().find(|hold| hold.name == other.name && hold.since == other.since)
    }
}

/// Returns whether an account has a hold in force. If one begins before this transaction commits, the commit fails
/// with a conflict.
pub(in crate::mailstore) async fn is_held(tx: &mut Transaction, account: AccountId) -> Result<bool> {
    Ok(LegalHolds::read(tx, account).await?.is_held())
}

fn summary_facts(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::existing().with("reason", HoldSummary::decode(value)?.reason)))
}

/// What stays unmerged is reported for the summary.
fn facts(_: &[u8], value: &[u8]) -> Result<Option<Facts>> {
    Ok(Some(Facts::whole(value).unreported()))
}
