//! Names the messages that use a body, for lists of what is damaged or lost.

use sterna_storage_bodies::{Owner, owners_of};
use sterna_storage_directory::Directory;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::{BodyId, Error, Result, boxed};

/// Looks up accounts and folders.
#[derive(Clone, Copy)]
pub struct OwnerNames<'a> {
    /// Has the addresses.
    pub directory: &'a Directory,
    /// Has the folders.
    pub mail: &'a MailStore,
    /// Whether folders appear by their ids, for a reader who may not see users' mail.
    pub hides_folders: bool,
}

#[boxed]
impl OwnerNames<'_> {
    /// Returns account, folder and UID. Returns `None` for a search index, which the server builds again.
    pub async fn describe(&self, owner: Owner) -> Result<Option<String>> {
        let (key, uid, note) = match owner {
            Owner::Message { mailbox, uid } => (mailbox, uid, ""),
            Owner::Expunged { mailbox, uid } => (mailbox, uid, " (deleted)"),
            Owner::Queue(id) => return Ok(Some(format!("queue entry {id}"))),
            Owner::SearchIndex { .. } => return Ok(None),
        };
        let Some(account) = self.directory.account(key.account).await? else {
            return Ok(Some(format!("deleted account {}, UID {uid}{note}", key.account.0)));
        };
        if self.hides_folders {
            return Ok(Some(format!("{}, folder {}, UID {uid}{note}", account.address, key.mailbox.0)));
        }
        let name = match self.mail.mailbox_name(key).await {
            Err(Error::Corrupt(_)) => None,
            name => name?,
        };
        let name = name.as_ref().map_or("deleted mailbox", |name| name.as_str());
        Ok(Some(format!("{}, {name}, UID {uid}{note}", account.address)))
    }

    /// Describes the first `limit` owners of these bodies. Also returns whether it has left out any.
    pub async fn describe_bodies(&self, bodies: &[BodyId], limit: usize) -> Result<(Vec<String>, bool)> {
        let mut lines = Vec::new();
        let mut left = limit;
        for body in bodies {
            let owners = owners_of(&mut self.mail.database().begin(), *body, Some(left + 1)).await?;
            for owner in owners.iter().take(left) {
                lines.extend(self.describe(*owner).await?);
            }
            // A body without owners counts too, so that the number of reads is limited.
            match left.checked_sub(owners.len().max(1)) {
                Some(rest) => left = rest,
                None => return Ok((lines, true)),
            }
        }
        Ok((lines, false))
    }
}
