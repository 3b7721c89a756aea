//! Makes the filter forget what it has learned from mail that an account no longer has (invariant I16).

use std::collections::{BTreeMap, BTreeSet};

use sterna_storage_auxiliary::spam::{ExampleClass, Learner, Owner, Reputation};
use sterna_storage_types::{Result, Timestamp, boxed};

use super::folder_names::FolderKind;
use super::mailboxes::SpamTrainer;

#[boxed]
impl SpamTrainer {
    /// Looks for the messages of the examples and contacts that were last seen before a time of the store clock, and
    /// forgets those without one. Unless the filter `learns`, no training replaces its models, so they are deleted.
    pub async fn expire(&self, learner: Learner, before: Timestamp, learns: bool) -> Result<()> {
        let Learner { account, domain } = learner;
        let old = self.store.old_examples(account, before).await?;
        let unplaced: BTreeSet<_> =
            old.iter().filter(|(_, body)| body.is_none()).map(|(id, _)| *id).collect();
        let index = self.store.index(account).await?;
        let has_unplaced =
            |class: ExampleClass| index.of(class).iter().any(|entry| unplaced.contains(&entry.id));
        let mut kinds = Vec::new();
        // The examples of an earlier release or of a restore have no body.
        if has_unplaced(ExampleClass::Good) || has_unplaced(ExampleClass::Junk) {
            kinds.extend([FolderKind::Kept, FolderKind::Junk]);
        }
        if self.store.has_old_contacts(account, before).await? {
            kinds.push(FolderKind::Sent);
        }
        let found = if kinds.is_empty() { BTreeMap::new() } else { self.find_marks(account, &kinds).await? };
        let mut kept = Vec::new();
        let mut gone = Vec::new();
        for (id, body) in old {
            let body = found.get(&id).copied().or(body);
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
        let contacts: BTreeSet<_> = found.into_keys().collect();
        self.store.expire_contacts(learner, &contacts, before).await
    }
}
