//! Copies the identities of an account, with their signatures, if only the former primary region has changed any.

use std::collections::BTreeMap;

use sterna_storage_directory::DirectoryMerger;
use sterna_storage_kv::table::{Counter, Value as _};
use sterna_storage_kv::{Database, RangeOptions, Transaction};
use sterna_storage_types::{AccountId, Result};

use crate::account_objects::{IDENTITIES, IDENTITY_REVISIONS, IdentityId, StoredIdentity, account_changed};
use crate::mailstore::MailStore;
use crate::mailstore::records::at_loss;
use crate::mailstore::records::mailbox::read_account;

type Identities = BTreeMap<IdentityId, StoredIdentity>;

/// The merge of one account's identities.
pub(super) struct IdentityMerge<'a> {
    pub(super) mail: &'a MailStore,
    pub(super) directory: &'a DirectoryMerger<'a>,
    pub(super) former: &'a Database,
    pub(super) loss: u64,
    pub(super) account: AccountId,
}

/// Returns whether `former` leads mail to an address by Reply-To or Bcc in another way than `here`.
fn adds_recipients(former: &Identities, here: &Identities) -> bool {
    former.iter().any(|(id, identity)| {
        let own = here.get(id).cloned().unwrap_or_default();
        (identity.reply_to.is_some() && identity.reply_to != own.reply_to)
            || (identity.bcc.is_some() && identity.bcc != own.bcc)
    })
}

impl IdentityMerge<'_> {
    /// Returns the number of identities that still differ, if the former region has changed any.
    pub(super) async fn merge_identities(&self, applies: bool) -> Result<u64> {
        let database = &self.mail.inner.db;
        let revision = IDENTITY_REVISIONS.at(self.account).get_snapshot(&mut self.former.begin()).await?;
        let Some(revision) = revision else { return Ok(0) };
        if revision.0 <= self.merged_revision(&mut database.begin()).await? {
            return Ok(0);
        }
        let former = self.read(&mut self.former.begin()).await?;
        if applies {
            let copy = async |tx: &mut Transaction| self.copy(tx, &former, revision).await;
            database.run_idempotent(copy).await?;
        }
        let here = self.read(&mut database.begin()).await?;
        let changed = former.iter().filter(|(id, identity)| here.get(*id) != Some(*identity)).count();
        Ok((changed + here.keys().filter(|id| !former.contains_key(*id)).count()) as u64)
    }

    /// Returns the last revision that both regions have had.
    async fn merged_revision(&self, tx: &mut Transaction) -> Result<u64> {
        let value = at_loss::identities(tx, self.loss, self.account).await?;
        Ok(value.as_ref().map(Counter::from_value).transpose()?.unwrap_or_default().0)
    }

    async fn read(&self, tx: &mut Transaction) -> Result<Identities> {
        let pairs = tx.range(IDENTITIES.of(self.account).range(), RangeOptions::SNAPSHOT).collect().await?;
        Ok(IDENTITIES.entries(&pairs)?.into_iter().map(|((_, id), identity)| (id, identity)).collect())
    }

    /// Takes over the former region's revision too, so that a later change here counts as one.
    async fn copy(&self, tx: &mut Transaction, former: &Identities, revision: Counter) -> Result<()> {
        let account = self.account;
        // This read conflicts with the end of a given password.
        read_account(tx, account).await?;
        let own = IDENTITY_REVISIONS.at(account).get(tx).await?.unwrap_or_default().0;
        if own >= revision.0 || own != self.merged_revision(tx).await? {
            return Ok(());
        }
        let here = self.read(tx).await?;
        if adds_recipients(former, &here) && self.directory.undisturbed_domain(account).await?.is_none() {
            return Ok(());
        }
        for id in here.keys().filter(|id| !former.contains_key(*id)) {
            IDENTITIES.at(account, *id).clear(tx);
        }
        for (id, identity) in former.iter().filter(|(id, identity)| here.get(*id) != Some(*identity)) {
            IDENTITIES.at(account, *id).set(tx, identity);
        }
        IDENTITY_REVISIONS.at(account).set(tx, &revision);
        at_loss::record_identities(tx, self.loss, account, revision.to_value());
        account_changed(tx, account);
        Ok(())
    }
}
