//! Applies the lists of blocked senders of the accounts that a message reaches only after its arrival, by a group or
//! a script.

use std::sync::Arc;

use sterna_storage_auxiliary::spam::SpamStore;
use sterna_storage_types::{AccountId, Result, boxed};

use super::account_verdicts;
use super::policy::PolicyConfig;
use super::spam::{Sender, is_blocked};
use super::verdict::{AccountVerdict, Verdict};

/// Number of accounts whose lists are read at once.
const READ_TOGETHER: usize = 50;

/// Reads only the lists, not the models, so that a large group costs little. Cheap to clone.
#[derive(Clone)]
pub struct BlockedSenders {
    store: SpamStore,
    policy: Arc<PolicyConfig>,
}

#[boxed]
impl BlockedSenders {
    /// Returns `None` if the settings switch the checks off.
    pub fn new(policy: &PolicyConfig, store: SpamStore) -> Option<Self> {
        policy.enabled.then(|| Self { store, policy: Arc::new(policy.clone()) })
    }

    /// Returns the verdict for those of the accounts that have blocked the sender, if there are any. `earlier` is
    /// the verdict on arrival. Fails if the store does so temporarily. Damaged lists block nothing.
    pub async fn verdict(
        &self,
        sender: &Sender,
        accounts: &[AccountId],
        earlier: Verdict,
    ) -> Result<Option<AccountVerdict>> {
        let mut blocking = Vec::new();
        for some in accounts.chunks(READ_TOGETHER) {
            match self.store.sender_lists_of(some).await {
                Ok(all) => {
                    blocking
                        .extend(all.iter().filter(|(_, lists)| is_blocked(lists, sender)).map(|(id, _)| *id));
                }
                Err(error) if error.is_temporary() => return Err(error),
                Err(error) => {
                    // Meaning: the message is judged without the blocked senders or the learned examples that
                    // cannot be read.
                    // Remedy: see `error`.
                    tracing::warn!(%error, "cannot read the spam filter, judging without it");
                    break;
                }
            }
        }
        Ok((!blocking.is_empty())
            .then(|| account_verdicts::blocked(blocking, earlier, self.policy.junk_score_tenths())))
    }
}
