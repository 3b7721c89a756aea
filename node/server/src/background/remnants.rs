//! Erases what an account's records still say about its deleted mail: the envelopes of submissions, the hashes of
//! imports and Threads, and what the spam filter has learned (invariant I16).

use std::time::Duration;

use sterna_gateway_checks::spam::SpamTrainer;
use sterna_node_config::LiveConfig;
use sterna_storage_auxiliary::spam::Learner;
use sterna_storage_directory::Account;
use sterna_storage_kv::idempotency;
use sterna_storage_mail::mailstore::ExpiryTime;
use sterna_storage_types::{OperationId, Result};

/// Days between two reviews of an account.
const REVIEW_DAYS: u32 = 30;
/// How long a remnant stays at least. With the reviews, it goes within 150 days of the deletion. The rest of the
/// deadline is for the metadata's files and for backups.
const REMNANT_LIFETIME: Duration = Duration::from_hours(110 * 24);
const DAY: Duration = Duration::from_hours(24);

/// Reviews accounts.
pub(crate) struct Remnants {
    pub(crate) trainer: SpamTrainer,
    pub(crate) config: LiveConfig,
}

impl Remnants {
    /// Reviews an account, unless that was done in this period. The periods of accounts begin on different days.
    pub(super) async fn erase(&self, account: &Account, now: ExpiryTime) -> Result<()> {
        let mail = &self.trainer.mail;
        let days = u64::from(REVIEW_DAYS);
        let period = (u64::from(now.store.day()) + account.id.0 % days) / days;
        let marker = OperationId::derived(&[
            b"review of remnants",
            &account.id.0.to_be_bytes(),
            &period.to_be_bytes(),
        ]);
        if mail.database().begin().get_snapshot(&idempotency::key(marker)).await?.is_some() {
            return Ok(());
        }
        let before = now.minus(REMNANT_LIFETIME);
        let learner = Learner { account: account.id, domain: account.domain };
        let learns = self.config.current().policy.learns();
        let submissions = mail.submissions().expire(account.id, before.wall).await;
        let imports = mail.expire_imports(account.id, now.store, before.store).await;
        let lessons = self.trainer.expire(learner, before.store, learns).await;
        let threads = mail.expire_thread_hashes(account.id).await;
        submissions.and(imports).and(threads).and(lessons)?;
        let end = now.store.plus(DAY * REVIEW_DAYS);
        mail.database().run_idempotent(async |tx| idempotency::store_result(tx, marker, end, &())).await
    }
}
