//! Ends the sessions and links in a directory that has gone back to an earlier state. Any of them may have been
//! ended or used since.

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{Database, Pager};
use sterna_storage_types::{Result, boxed};

use super::recovery::end_link;
use crate::records::RecoveryRecord;
use crate::store::{DIRECTORY_PAGE, Directory};
use crate::tables::{BROWSER_SESSIONS, LOGIN_LINKS, PASSWORD_LINKS, RECOVERY_ADDRESSES};

/// Ends all browser sessions, login links and password links. No client may be served meanwhile.
#[boxed]
pub async fn end_restored_sessions(database: &Database) -> Result<()> {
    for range in [BROWSER_SESSIONS.all(), LOGIN_LINKS.all(), PASSWORD_LINKS.all()] {
        database.clear_range_in_batches(range).await?;
    }
    let mut pager = Pager::new(RECOVERY_ADDRESSES.all(), DIRECTORY_PAGE);
    while let Some(page) = pager.next(database).await? {
        for (key, value) in page {
            // A damaged record opens no link, and must not prevent a start.
            if RecoveryRecord::decode(&value).is_ok_and(|it| it.is_confirmed && it.sent.is_some())
                && let Ok(id) = RECOVERY_ADDRESSES.parse(&key)
            {
                database.run_idempotent(async |tx| end_link(tx, id).await).await?;
            }
        }
    }
    Ok(())
}

#[boxed]
impl Directory {
    /// Like [`end_restored_sessions`], for a directory that is open.
    pub async fn end_recovered_sessions(&self) -> Result<()> {
        end_restored_sessions(&self.shared.database).await
    }
}
