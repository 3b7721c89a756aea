//! Renumbers a mailbox before it has used up its UIDs: a new mailbox takes its name, and the messages move
//! there. Clients see a different UIDVALIDITY, and read the mailbox again (RFC 9051 §2.3.1.1).

use sterna_storage_kv::Transaction;
use sterna_storage_kv::table::Counter;
use sterna_storage_types::{Error, MailboxId, MailboxKey, Result, UidSet};

use crate::mailstore::commands::mailboxes::replace_mailbox;
use crate::mailstore::records::deferred_task::{DeferredTask, RENUMBER_TASKS};
use crate::mailstore::records::mailbox::{CountersRecord, MAILBOXES};
use crate::mailstore::{MailStore, MailboxName};

impl MailStore {
    /// Works on [`DeferredTask::Renumber`]. New mail arrives in the new mailbox from the start. Until all
    /// messages have moved, the old mailbox is visible under a temporary name.
    pub(in crate::mailstore) async fn renumber(&self, work: DeferredTask, old: MailboxKey) -> Result<bool> {
        let Some(new) = self.new_mailbox(old).await? else { return self.clear_task(work).await };
        loop {
            let moved = self.move_messages(old.account, old.mailbox, new, &UidSet::all()).await;
            let name = name_of(&mut self.inner.db.begin(), old).await?;
            // The user has deleted the old or the new mailbox.
            let Some(name) = name.filter(|_| !matches!(moved, Err(Error::NotFound(_)))) else {
                return self.clear_task(work).await;
            };
            moved?;
            match self.delete_mailbox_if(old.account, &name, is_unused).await {
                // The old mailbox is still in use: sessions that had it open may have added messages since
                // the move.
                Ok(false) => {}
                // `NotFound` means that another node has deleted the old mailbox first.
                Ok(true) | Err(Error::NotFound(_)) => return self.clear_task(work).await,
                Err(error) => return Err(error),
            }
            if self.status(old.account, old.mailbox).await?.messages == 0 {
                // The old mailbox is empty, so a bulk insert in progress has prevented its deletion. A later
                // run of this task continues after that bulk insert has ended.
                return Ok(false);
            }
        }
    }

    /// Returns the mailbox that replaces `old`, and creates it if needed. Returns `None` if there is nothing
    /// to do.
    async fn new_mailbox(&self, old: MailboxKey) -> Result<Option<MailboxId>> {
        let _turn = self.inner.locks.lock(old).await;
        let replace = async |tx: &mut Transaction| {
            let Counter(known) = RENUMBER_TASKS.at(old).get(tx).await?.unwrap_or_default();
            if known > 0 {
                return Ok(Some((MailboxId(known), false)));
            }
            let Some(name) = name_of(tx, old).await? else { return Ok(None) };
            let aside: MailboxName = format!("Renumbering {}", old.mailbox.0).parse()?;
            let (_, new) = replace_mailbox(tx, old.account, &name, &aside).await?;
            RENUMBER_TASKS.at(old).set(tx, &Counter(new.mailbox.0));
            Ok(Some((new.mailbox, true)))
        };
        let new = match self.run_exactly_once(replace).await {
            // The account was deleted.
            Err(Error::NotFound(_)) => None,
            new => new?,
        };
        if let Some((new, true)) = new {
            self.inner.views.invalidate(old);
            // Meaning: mail programs download the mailbox again. The server moves the messages to a new
            // mailbox with the same name. Until a message is moved, it is in a mailbox named `Renumbering …`.
            tracing::info!(account = %old.account, mailbox = %old.mailbox, %new, "mailbox renumbered, it had few UIDs left");
        }
        Ok(new.map(|(new, _)| new))
    }

    async fn clear_task(&self, work: DeferredTask) -> Result<bool> {
        let done = async |tx: &mut Transaction| {
            tx.clear(work.key());
            Ok(())
        };
        self.inner.db.run(done).await.map(|()| true)
    }
}

/// Returns the name of a mailbox, or `None` if it was deleted.
async fn name_of(tx: &mut Transaction, mailbox: MailboxKey) -> Result<Option<MailboxName>> {
    let record = MAILBOXES.at(mailbox).get(tx).await?;
    Ok(record.filter(|record| record.deleted.is_none()).map(|record| record.name))
}

fn is_unused(record: &CountersRecord) -> bool {
    record.counters.messages == 0 && record.reservation.is_none()
}
