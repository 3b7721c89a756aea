//! Lets the spam filter learn from the mail that an import stores or moves (`docs/develop/decisions.md#spam-filter`).

use sterna_storage_auxiliary::spam::Learner;
use sterna_storage_directory::Account;
use sterna_storage_types::{Result, Timestamp};

use super::ImportState;

/// A step of an import, with the time of its start. Empty if the filter does not learn.
///
/// Its task exists before the step, so that it survives a crash. It is written afterwards, since it may be done by then.
pub(crate) struct ImportLesson(Option<(Learner, Timestamp)>);

impl ImportLesson {
    /// Announces that mail is about to be saved in an account.
    pub(crate) async fn begin(state: &ImportState, account: &Account) -> Result<Self> {
        let Some(spam) = &state.spam else { return Ok(Self(None)) };
        let learner = Learner { account: account.id, domain: account.domain };
        let since = spam.now().await?;
        spam.ensure_import(learner, since).await?;
        Ok(Self(Some((learner, since))))
    }

    /// Announces that the mail is saved.
    pub(crate) async fn end(&self, state: &ImportState) {
        let (Some((learner, since)), Some(spam)) = (self.0, &state.spam) else { return };
        if let Err(error) = spam.add_import(learner, since).await {
            // Meaning: the spam filter may miss some imported messages of `account`.
            // Remedy: `sterna spam learn`.
            tracing::warn!(account = ?learner.account, %error, "cannot pass imported mail to the spam filter");
        }
    }
}
