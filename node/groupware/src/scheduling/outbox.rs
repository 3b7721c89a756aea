//! Works off an account's outbox.

use sterna_storage_types::AccountId;

use crate::service::Groupware;

impl Groupware {
    /// Follows each commit that has added a task. The task stays in the outbox.
    pub(crate) async fn send_scheduled(&self, account: AccountId) {
        tracing::debug!(%account, "scheduling messages wait in the outbox");
    }
}
