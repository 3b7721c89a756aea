//! Makes the filter forget what it has learned from mail that an account no longer has (invariant I16).

use sterna_storage_auxiliary::spam::{Learner, Owner, Reputation};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::mailboxes::SpamTrainer;

#[boxed]
impl SpamTrainer {
    /// Looks for the messages of the examples and contacts that were last seen before a time of the store clock, and
    /// forgets those without one. Unless the filter `learns`, no training replaces its models, so they are deleted.
    pub async fn expire(&self, learner: Learner, before: Timestamp, learns: bool) -> Result<()> {
        let Learner { account, domain } = learner;
        let mut kept = Vec::new();
        let mut gone = Vec::new();
        for (id, body) in self.store.old_examples(account, before).await? {
            if let Some(known) = body
                && self.mail.has_body(account, known).await?
            {
                kept.push((id, body));
            } else {
                gone.push(id);
            }
        }
        self.store.renew_examples(account, &kept).await?;
        if !learns && !gone.is_empty() {
            for owner in [Owner::Account(account), Owner::Domain(domain)] {
                self.store.publish(owner, domain, &[], &Reputation::default()).await?;
            }
        }
        self.store.remove_examples(learner, &gone).await?;
        if self.store.has_old_contacts(account, before).await? {
            let found = self.sent_contacts(account).await?;
            self.store.expire_contacts(learner, &found, before).await?;
        }
        Ok(())
    }
}
