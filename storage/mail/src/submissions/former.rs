//! Takes over a submission from a former primary region, together with its queue entry.

use sterna_storage_kv::{Database, Transaction};
use sterna_storage_types::{AccountId, QueueId, Result};

use super::records::{NewSubmission, SUBMISSIONS, SubmissionRecord, UndoStatus};
use super::store::{SubmissionDetails, SubmissionStore};
use super::write;

/// A submission as the former primary region has it.
#[derive(Debug, Clone)]
pub(crate) struct FormerSubmission {
    account: AccountId,
    id: QueueId,
    record: SubmissionRecord,
    details: SubmissionDetails,
}

impl FormerSubmission {
    /// Reads the submission of a queue entry, if `former` has one.
    pub(crate) async fn read(
        former: &Database,
        submitter: Option<AccountId>,
        id: QueueId,
    ) -> Result<Option<Self>> {
        let Some(account) = submitter else { return Ok(None) };
        let store = SubmissionStore::new(former.clone());
        let record = store.records(account, &[id]).await?.pop().flatten();
        let details = store.details(account, &[id]).await?.pop().flatten();
        Ok(record.zip(details).map(|(record, details)| Self { account, id, record, details }))
    }

    /// Adds the submission, unless the account has it.
    pub(crate) async fn add(&self, tx: &mut Transaction) -> Result<()> {
        if SUBMISSIONS.at(self.account, self.id).get(tx).await?.is_some() {
            return Ok(());
        }
        let SubmissionRecord { identity, email, thread, send_at, undo, .. } = self.record.clone();
        let SubmissionDetails { envelope, statuses } = self.details.clone();
        let new = NewSubmission { identity, email, thread, envelope, send_at, undo, if_position: None };
        write::add(tx, self.account, self.id, &new, statuses).await
    }

    /// Gives the account's submission these statuses. Does nothing if it was deleted.
    pub(crate) async fn update(&self, tx: &mut Transaction) -> Result<()> {
        write::set_statuses(tx, self.account, self.id, self.details.statuses.clone()).await?;
        match self.record.undo {
            UndoStatus::Pending => Ok(()),
            undo => write::end_pending(tx, self.account, self.id, undo).await,
        }
    }
}
