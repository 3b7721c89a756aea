//! Merges what a former primary region has changed apart from mail. Changes that took access away are applied
//! (invariant I13). All others are reported.

use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_kv::{Database, data_loss};
use sterna_storage_types::Result;

use crate::auxiliary::webhooks::{WEBHOOK_TABLE, WebhookStore};
use crate::directory::{DIRECTORY_TABLE, Directory, DirectoryMerger};
use crate::mailstore::{ACCOUNT_TABLE, ACL_TABLE, MailStore, RightsMerger};
use crate::merge::baseline::{self, Baseline};
use crate::merge::compare::{Comparison, Merger};
use crate::merge::facts::Table;
use crate::merge::position::{self, Treatment};
use crate::merge::{EraVersion, Unmerged};

/// Records the state that later merges compare with, if the stores have yet to recover from a data loss. Must be
/// called before that recovery.
pub async fn record_baseline(config: &Database, mail: &Database) -> Result<()> {
    baseline::record(config, mail, &[DIRECTORY_TABLE, ACCOUNT_TABLE, ACL_TABLE, WEBHOOK_TABLE]).await
}

/// One of the two databases, in both regions.
pub struct DatabasePair<'a> {
    /// The database of a node of the former primary region.
    pub former: &'a Database,
    /// Its latest version.
    pub former_version: EraVersion,
    /// The database of this installation.
    pub here: &'a Database,
}

/// The merge of one former node's changes.
pub struct FormerChanges<'a> {
    /// The directory's database.
    pub config_db: DatabasePair<'a>,
    /// The mail store's database.
    pub mail_db: DatabasePair<'a>,
    /// Directory of this installation.
    pub directory: &'a Directory,
    /// Mail store of this installation.
    pub mail: &'a MailStore,
    /// Webhooks of this installation.
    pub webhooks: &'a WebhookStore,
    /// Whether to report all changes, and apply none.
    pub is_dry_run: bool,
}

impl FormerChanges<'_> {
    /// Returns the changes that stay unmerged. Safe to repeat: what was changed here after a change was applied
    /// is not undone.
    pub async fn run(&self) -> Result<Vec<Unmerged>> {
        let losses = data_loss::count(&mut self.mail_db.former.begin()).await?;
        let baseline = match self.mail.next_recorded_loss(losses).await? {
            Some(loss) => Baseline::open(self.config_db.here, loss).await?,
            None => None,
        };
        let directory = DirectoryMerger { directory: self.directory, former: self.config_db.former };
        let rights = RightsMerger { mail: self.mail, directory: &directory, former: self.mail_db.former };
        // Legal holds come first, so that they protect their accounts from the changes of the directory.
        let tables: [(Table, &dyn Merger); 3] =
            [(ACCOUNT_TABLE, &rights), (ACL_TABLE, &rights), (WEBHOOK_TABLE, self.webhooks)];
        let mut unmerged = self.merge(DatabaseRole::Mail, baseline.as_ref(), &tables).await?;
        let tables: [(Table, &dyn Merger); 1] = [(DIRECTORY_TABLE, &directory)];
        unmerged.extend(self.merge(DatabaseRole::Config, baseline.as_ref(), &tables).await?);
        if !self.is_dry_run {
            Box::pin(self.mail.settle_accounts(self.directory)).await?;
        }
        Ok(unmerged)
    }

    async fn merge(
        &self,
        role: DatabaseRole,
        baseline: Option<&Baseline>,
        tables: &[(Table, &dyn Merger)],
    ) -> Result<Vec<Unmerged>> {
        let config = self.config_db.here;
        let pair = if role == DatabaseRole::Mail { &self.mail_db } else { &self.config_db };
        let may_apply = !self.is_dry_run && baseline.is_some();
        let treatment = position::begin(config, role, pair.former_version, may_apply).await?;
        let mut unmerged = Vec::new();
        if treatment == Treatment::Skip {
            return Ok(unmerged);
        }
        let applies = treatment == Treatment::Apply;
        let comparison = Comparison { former: pair.former, here: pair.here, baseline, applies };
        for (table, merger) in tables {
            unmerged.extend(comparison.run(*table, *merger).await?);
        }
        if applies {
            position::finish(config, role, pair.former_version).await?;
        }
        Ok(unmerged)
    }
}
