//! Names the changes that a merge never applies: those of older messages, folders, JMAP identities and the
//! cluster's nodes.

use std::collections::HashMap;

use sterna_storage_kv::merge::Unmerged;
use sterna_storage_mail::mailstore::LeftChanges;
use sterna_storage_raft::cluster::Roster;
use sterna_storage_transfer::standby::FormerPrimary;
use sterna_storage_types::{AccountId, Result};

use crate::stores::Stores;

/// Lines of a report.
#[derive(Default)]
pub(crate) struct LeftBehind {
    /// The changes that an operator must see.
    pub(crate) changes: Vec<Unmerged>,
    /// One line for each account whose older messages have other flags.
    pub(crate) flags: Vec<Unmerged>,
}

impl LeftBehind {
    /// Compares the accounts that both regions have. Must follow the merge of mail, which creates folders and
    /// repeats recalls.
    pub(crate) async fn of_accounts(former: &FormerPrimary, stores: &Stores) -> Result<Self> {
        let mut lines = Self::default();
        let here: HashMap<_, _> = stores.mail.retained_accounts().await?.into_iter().collect();
        for (account, _) in former.mail().retained_accounts().await? {
            if !here.contains_key(&account) {
                continue;
            }
            let left = stores.mail.changes_left_in(former.mail(), former.loss(), account).await?;
            if left != LeftChanges::default() {
                lines.add(&name_of(account, former, stores).await?, left);
            }
        }
        Ok(lines)
    }

    fn add(&mut self, account: &str, left: LeftChanges) {
        let messages = [(left.moved, "moved"), (left.copied, "copied"), (left.deleted, "deleted")];
        let folders = [
            (left.created_mailboxes, "created"),
            (left.changed_mailboxes, "renamed or changed"),
            (left.deleted_mailboxes, "deleted"),
        ];
        self.changes.extend(line("older messages", account, &messages));
        self.changes.extend(line("folders", account, &folders));
        self.changes.extend(line("JMAP identities", account, &[(left.identities, "changed")]));
        self.flags.extend(line("older messages", account, &[(left.flagged, "with other flags")]));
    }
}

/// Returns `None` if all counts are 0.
fn line(objects: &str, account: &str, counts: &[(u64, &str)]) -> Option<Unmerged> {
    let counts = counts.iter().filter(|(count, _)| *count > 0);
    let texts: Vec<_> = counts.map(|(count, what)| format!("{count} {what}")).collect();
    (!texts.is_empty()).then(|| Unmerged::change(format!("{objects} of {account}"), texts.join(", ")))
}

async fn name_of(id: AccountId, former: &FormerPrimary, stores: &Stores) -> Result<String> {
    let account = match stores.directory.account(id).await? {
        None => former.directory.account(id).await?,
        account => account,
    };
    Ok(account.map_or_else(|| format!("the deleted account {id}"), |account| account.address.to_string()))
}

/// Names the nodes that the former region has removed, and that still belong to the cluster here. The promotion has
/// removed all others.
pub(crate) async fn removed_nodes(former: &Roster, here: &Roster) -> Result<Vec<Unmerged>> {
    let former = former.nodes().await?;
    let mut nodes = here.nodes().await?;
    nodes.retain(|own| {
        own.removed.is_none() && former.iter().any(|it| it.id == own.id && it.removed.is_some())
    });
    Ok(nodes
        .iter()
        .map(|node| Unmerged::change(format!("node {}", node.id), "removed from the cluster"))
        .collect())
}
