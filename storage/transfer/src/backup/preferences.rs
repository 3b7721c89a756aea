//! Restores the webmail's preferences of a deleted account. They are private annotations of the account.

use sterna_storage_mail::mailstore::{MailStore, MetadataChange};
use sterna_storage_types::{AccountId, Error, Result};

/// Begins the names of the annotations that `node/webmail` writes.
const PREFIX: &str = "/vendor/sterna/webmail/";

/// The preferences that do not return. The user may have withdrawn a permission for remote images since the backup
/// (invariant I13), and folders get new ids.
const LEFT_OUT: [&str; 3] = ["imagesenders", "remoteimages", "foldedfolders"];

/// Adds to `account` the preferences that it lacks, from the account `old` in `backup`.
pub(super) async fn restore_preferences(
    backup: &MailStore,
    old: AccountId,
    mail: &MailStore,
    account: AccountId,
) -> Result<()> {
    let present = mail.metadata(account, None, account).await?;
    let mut changes = Vec::new();
    for entry in backup.metadata(old, None, old).await? {
        let returns = entry.name.strip_prefix(PREFIX).is_some_and(|key| !LEFT_OUT.contains(&key));
        let is_present = present.iter().any(|other| other.user.is_some() && other.name == entry.name);
        if entry.user.is_some() && returns && !is_present {
            changes.push(MetadataChange { user: Some(account), name: entry.name, value: Some(entry.value) });
        }
    }
    if changes.is_empty() {
        return Ok(());
    }
    match mail.change_metadata(account, None, &changes).await {
        // Since an interrupted restore, the user's own annotations have taken the room.
        Err(Error::TooLarge(_)) => Ok(()),
        stored => stored,
    }
}
