//! Begins and releases the legal holds of an account. The purge checks for a hold in each of its transactions.

use sterna_storage_directory::Directory;
use sterna_storage_kv::Transaction;
use sterna_storage_types::{AccountId, Error, Result, Timestamp, boxed};

use crate::mailstore::MailStore;
use crate::mailstore::records::hold::{LEGAL_HOLDS, LegalHold, LegalHolds, NAMED_HOLDS, UNNAMED};
use crate::mailstore::records::mailbox::read_account;

/// Maximum length of the name of a legal hold, in octets.
const HOLD_NAME_OCTETS: usize = 500;

/// Legal holds in force on one account.
///
/// Past the limit: a further hold is refused.
const ACCOUNT_HOLDS: usize = 50;

#[boxed]
impl MailStore {
    /// Returns the holds of an account, also the released ones.
    pub async fn holds(&self, account: AccountId) -> Result<LegalHolds> {
        LegalHolds::read(&mut self.inner.db.begin(), account).await
    }

    /// Like [`Self::holds`], for up to some hundred accounts.
    pub async fn holds_of(&self, accounts: &[AccountId]) -> Result<Vec<LegalHolds>> {
        let mut tx = self.inner.db.begin();
        tx.read_ahead(|| accounts.iter().flat_map(|id| [LEGAL_HOLDS.key(*id), NAMED_HOLDS.key(*id)]));
        let mut all = Vec::new();
        for account in accounts {
            all.push(LegalHolds::read(&mut tx, *account).await?);
        }
        Ok(all)
    }

    /// Keeps all expunged messages of an account from now on. Changes nothing if a hold of this name is in force.
    /// May fail with `NotFound` or `Invalid`.
    pub async fn begin_hold(&self, account: AccountId, name: &str, actor: &str) -> Result<LegalHolds> {
        self.add_hold(account, name, actor, false).await
    }

    /// Like [`Self::begin_hold`], but refuses a second hold. A node of Sterna 1.1 takes all holds for one, and would
    /// release them together.
    pub async fn begin_only_hold(&self, account: AccountId, name: &str, actor: &str) -> Result<LegalHolds> {
        self.add_hold(account, name, actor, true).await
    }

    async fn add_hold(
        &self,
        account: AccountId,
        name: &str,
        actor: &str,
        is_only: bool,
    ) -> Result<LegalHolds> {
        if name.len() > HOLD_NAME_OCTETS || name.chars().any(char::is_control) {
            let text = format!("the reason exceeds {HOLD_NAME_OCTETS} octets or has control characters");
            return Err(Error::Invalid(text.into()));
        }
        let name = if name.is_empty() { UNNAMED } else { name };
        let begin = self.inner.db.run_idempotent(async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            let mut holds = LegalHolds::read(tx, account).await?;
            let names = holds.names();
            if !names.contains(&name) {
                if is_only && !names.is_empty() {
                    let text = "the account is under a legal hold: upgrade all nodes before you add another";
                    return Err(Error::Invalid(text.into()));
                }
                if names.len() >= ACCOUNT_HOLDS {
                    let text = format!("an account has at most {ACCOUNT_HOLDS} legal holds");
                    return Err(Error::Invalid(text.into()));
                }
                let since = Timestamp::now();
                let begun_by = Some(actor.to_owned());
                holds.list.push(LegalHold { name: name.to_owned(), since, begun_by, release: None });
            }
            holds.write(tx, account);
            Ok(holds)
        });
        begin.await
    }

    /// Releases the hold with this name, or else the only one. Fails with `Invalid` if there are several, or if the
    /// account never had the name. After the last hold, the kept messages are purged within the time for which
    /// expunged messages can be restored (`restore_window`).
    pub async fn release_hold(
        &self,
        account: AccountId,
        name: Option<&str>,
        actor: &str,
    ) -> Result<LegalHolds> {
        // A retry of the transaction must not take a hold that has begun since for the only one.
        let before = self.holds(account).await?;
        let name = match (name, &before.names()[..]) {
            (Some(name), _) if before.list.iter().any(|hold| hold.name == name) => name,
            (Some(name), _) => {
                return Err(Error::Invalid(format!("the account has no legal hold {name:?}").into()));
            }
            (None, []) => return Ok(before.clone()),
            (None, [only]) => *only,
            (None, names) => {
                let text = format!("the account has several legal holds: name one of {names:?}");
                return Err(Error::Invalid(text.into()));
            }
        };
        let release = self.inner.db.run_idempotent(async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            let mut holds = LegalHolds::read(tx, account).await?;
            let now = Timestamp::now();
            for hold in holds.list.iter_mut().filter(|hold| hold.name == name) {
                hold.release.get_or_insert_with(|| (now, actor.to_owned()));
            }
            holds.write(tx, account);
            Ok(holds)
        });
        release.await
    }

    /// Adds the holds of a former region that are unknown here. Releases none.
    pub(in crate::mailstore) async fn merge_holds(
        &self,
        account: AccountId,
        former: &LegalHolds,
    ) -> Result<()> {
        let merge = self.inner.db.run_idempotent(async |tx: &mut Transaction| {
            read_account(tx, account).await?;
            let mut holds = LegalHolds::read(tx, account).await?;
            for hold in &former.list {
                if holds.find(hold).is_none() {
                    let at = holds.list.partition_point(|known| known.since <= hold.since);
                    holds.list.insert(at, hold.clone());
                }
            }
            holds.write(tx, account);
            Ok(())
        });
        merge.await
    }

    /// Makes the directory's mark agree with the holds of an account. That conflicts with a concurrent deletion of
    /// the account: if the deletion commits first, this fails; otherwise the deletion fails.
    pub async fn update_hold_mark(&self, directory: &Directory, account: AccountId) -> Result<()> {
        let mut marked = None;
        // The holds may change while the mark is written.
        loop {
            let is_held = self.holds(account).await?.is_held();
            if marked.replace(is_held) == Some(is_held) {
                return Ok(());
            }
            directory.mark_held(account, is_held).await?;
        }
    }
}
