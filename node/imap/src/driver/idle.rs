//! IDLE (RFC 9051 §6.3.13): reports mailbox changes as they happen. An idle connection holds no buffers, and
//! only remembers which snapshot of the mailbox its client knows. While nothing changes, a periodic
//! `* OK Still here` shows the client, the server and any routers between them that the connection is alive.

use std::time::Duration;

use sterna_storage_kv::Watch;
use sterna_storage_types::MailboxId;
use tokio::sync::watch;
use tokio::time::Instant;

use super::connection::{CloseReason, ImapConnection, bye};
use super::watches::Waiting;
use crate::response::{CommandError, StatusResponse};
use crate::session::selected::Expunges;

/// Delay before a failed read of the mailbox is retried.
pub(super) const RETRY: Duration = Duration::from_secs(1);

impl ImapConnection {
    pub(super) async fn idle(&mut self, tag: &str) -> Result<(), CloseReason> {
        self.output.extend_from_slice(b"+ idling\r\n");
        let deadline = Instant::now() + Duration::from_secs(self.imap.config.load().idle_timeout_s);
        if self.session.notify.is_some() {
            return Box::pin(self.idle_with_notifications(tag, deadline)).await;
        }
        let interval = Duration::from_secs(self.imap.config.load().idle_notice_s);
        let mut notice = Instant::now() + interval;
        let mut mailbox = self.open_mailbox();
        let mut changes = self.changes();
        let mut account = self.imap.directory.subscribe_to(self.session.account().id);
        let mut rights = None;
        // A notice alone is no reason to read the store.
        let mut is_notice = false;
        // The view has watched the mailbox since it was selected, so it reports any commit that it still lacks.
        let mut is_notified = true;
        loop {
            self.check_account().await?;
            if rights.is_none() && self.is_in_shared_mailbox() {
                // The watch is set before `tell_changes` reads the rights again below, so that no change of
                // the rights is missed. The future is boxed to keep idle tasks small.
                rights = Box::pin(self.watch_rights()).await;
            }
            if let Some(line) = self.line_at_hand()? {
                return self.end_idle(tag, &line);
            }
            let is_sent = std::mem::take(&mut is_notice)
                || self.tell_changes(tag, std::mem::take(&mut is_notified)).await?;
            let retry = (!is_sent).then(|| Instant::now() + RETRY);
            if mailbox != self.open_mailbox() {
                // INBOX was renamed and replaced by a new mailbox.
                (mailbox, changes) = (self.open_mailbox(), self.changes());
            }
            if !self.output.is_empty() {
                notice = Instant::now() + interval;
            }
            self.flush().await?;
            // For a graceful shutdown, an idle connection counts as being between commands, unless part of
            // a line has arrived.
            let between = self.input.is_empty();
            tokio::select! {
                filled = self.read_more(deadline, between) => filled?,
                () = changed(&mut changes) => is_notified = retry.is_none(),
                _ = account.changed() => {}
                () = rights_changed(&mut rights) => {}
                () = until(retry) => {}
                () = until(Some(notice)) => {
                    self.output.extend_from_slice(b"* OK Still here\r\n");
                    is_notice = retry.is_none() && !self.is_in_shared_mailbox();
                }
            }
        }
    }

    /// Runs IDLE for a client that has used NOTIFY: sends the events that NOTIFY has requested (RFC 5465 §4).
    async fn idle_with_notifications(&mut self, tag: &str, deadline: Instant) -> Result<(), CloseReason> {
        loop {
            if let Some(line) = self.line_at_hand()? {
                return self.end_idle(tag, &line);
            }
            self.wait_and_notify(deadline, Waiting::Idle).await?;
        }
    }

    fn end_idle(&mut self, tag: &str, line: &[u8]) -> Result<(), CloseReason> {
        let status = match line.trim_ascii_end().eq_ignore_ascii_case(b"DONE") {
            true => StatusResponse::ok("IDLE completed"),
            false => StatusResponse::bad("DONE expected"),
        };
        self.finish_command(tag, Ok(status))
    }

    fn open_mailbox(&self) -> Option<MailboxId> {
        self.session.selected.as_ref().map(|selected| selected.mailbox)
    }

    pub(super) fn changes(&self) -> Option<watch::Receiver<u64>> {
        let mut updates = self.session.selected.as_ref()?.updates.clone();
        updates.mark_unchanged();
        Some(updates)
    }

    fn is_in_shared_mailbox(&self) -> bool {
        self.session.selected.as_deref().is_some_and(|selected| selected.path.is_shared())
    }

    /// Returns a future that completes when the user's rights on the open mailbox may have changed. Returns
    /// `None` if the watch cannot be set.
    async fn watch_rights(&self) -> Option<Watch> {
        let selected = self.session.selected.as_deref()?;
        self.imap.store.watch_acls(selected.path.account).await.ok()
    }

    /// Sends the changes of the open mailbox to the client. Returns `false` if the mailbox could not be read.
    /// `is_notified` says that the mailbox's view has reported these changes.
    async fn tell_changes(&mut self, tag: &str, is_notified: bool) -> Result<bool, CloseReason> {
        let sent = Box::pin(async {
            let mut context = self.command_context(tag);
            context.is_waiting = true;
            context.update_rights().await?;
            match is_notified {
                true => context.send_notified().await,
                false => context.refresh_and_send(Expunges::Send).await,
            }
        })
        .await;
        match sent {
            Ok(()) => Ok(true),
            Err(CommandError::Connection(error)) => Err(CloseReason::Gone(error)),
            Err(CommandError::Bye(text)) => Err(bye(text)),
            Err(CommandError::Refused(_)) => Ok(false),
        }
    }
}

/// Waits until the watch completes, and then sets `watch` to `None`. Waits forever if there is no watch.
async fn rights_changed(watch: &mut Option<Watch>) {
    match watch {
        Some(changed) => {
            let is_lost = changed.await.is_err();
            *watch = None;
            if is_lost {
                // The timer is boxed, as in `until`. Otherwise the task of each waiting connection would
                // include space for the timer.
                Box::pin(tokio::time::sleep(RETRY)).await;
            }
        }
        None => std::future::pending().await,
    }
}

/// Waits until `time`. Waits forever if `time` is `None`.
pub(super) async fn until(time: Option<Instant>) {
    match time {
        Some(time) => Box::pin(tokio::time::sleep_until(time)).await,
        None => std::future::pending().await,
    }
}

/// Waits until the node's view of the open mailbox may have changed. Waits forever if `changes` is `None`.
pub(super) async fn changed(changes: &mut Option<watch::Receiver<u64>>) {
    match changes {
        Some(receiver) => {
            if receiver.changed().await.is_err() {
                // The view is closed and sends no more changes.
                *changes = None;
            }
        }
        None => std::future::pending().await,
    }
}
