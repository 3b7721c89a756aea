//! Waits for the next command of a client that has requested notifications (RFC 5465), and sends
//! notifications while waiting.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::connection::{CloseReason, ImapConnection, bye};
use super::idle::{RETRY, changed, until};
use super::watches::{Target, Waiting, Watches};
use crate::cmd::notify;
use crate::response::{CommandError, CommandResult};
use crate::session::selected::Expunges;

/// Interval at which all mailboxes with notifications are read again, in case a watch was lost.
const IMAP_NOTIFY_RECHECK: Duration = Duration::from_secs(300);

impl ImapConnection {
    /// Waits for at least one more octet, and sends notifications until then.
    pub(super) async fn wait_and_notify(
        &mut self,
        deadline: Instant,
        waiting: Waiting,
    ) -> Result<(), CloseReason> {
        // The watches are awaited together with a read from the connection. That read borrows `self`, so the
        // watches are moved out of `self` first.
        let mut watches = self.watches.take().map(|kept| kept.into_inner()).unwrap_or_default();
        let waited = self.notify_until_input(&mut watches, deadline, waiting).await;
        self.watches = Some(Box::new(Mutex::new(watches)));
        waited
    }

    async fn notify_until_input(
        &mut self,
        watches: &mut Watches,
        deadline: Instant,
        waiting: Waiting,
    ) -> Result<(), CloseReason> {
        let mut open = self.changes();
        let mut account = self.imap.directory.subscribe_to(self.session.account().id);
        let interval = Duration::from_secs(self.imap.config.load().idle_notice_s);
        let mut notice = (waiting == Waiting::Idle).then(|| Instant::now() + interval);
        let mut recheck = Instant::now() + IMAP_NOTIFY_RECHECK;
        let mut due = Vec::new();
        loop {
            self.check_account().await?;
            let is_complete = self.send_notifications(watches, &mut due, waiting).await?;
            if !self.output.is_empty() && notice.is_some() {
                notice = Some(Instant::now() + interval);
            }
            self.flush().await?;
            let retry = (!is_complete).then(|| Instant::now() + RETRY);
            let between = self.input.is_empty();
            tokio::select! {
                filled = self.read_more(deadline, between) => return filled,
                () = changed(&mut open) => {}
                Some(target) = watches.next() => due.push(target),
                _ = account.changed() => {}
                () = until(retry) => {}
                () = until(notice) => self.output.extend_from_slice(b"* OK Still here\r\n"),
                () = until(Some(recheck)) => {
                    // Reads the mailboxes again at intervals, in case a watch was lost.
                    recheck = Instant::now() + IMAP_NOTIFY_RECHECK;
                    due.push(Target::Names(self.session.account().id));
                }
            }
        }
    }

    /// Sends notifications of all changes. Returns `false` if the store could not be read. In that case,
    /// `due` contains the targets that have not been reported yet.
    async fn send_notifications(
        &mut self,
        watches: &mut Watches,
        due: &mut Vec<Target>,
        waiting: Waiting,
    ) -> Result<bool, CloseReason> {
        let sent: CommandResult<()> = Box::pin(async {
            let mut context = self.command_context("*");
            context.is_waiting = true;
            let is_delayed = context.session.notify.as_ref().is_some_and(|notify| notify.delays_expunges());
            let defers = is_delayed && waiting == Waiting::Command;
            notify::report_open(&mut context, if defers { Expunges::Defer } else { Expunges::Send }).await?;
            loop {
                // The watches are added before the mailboxes are read, so that no change is missed.
                due.extend(watches.add(&context).await?);
                if due.iter().any(|target| !matches!(target, Target::Mailbox(_))) {
                    notify::report_others(&mut context).await?;
                    due.clear();
                } else if let Some(Target::Mailbox(mailbox)) = due.last().copied() {
                    notify::report_one(&mut context, mailbox).await?;
                    due.pop();
                } else {
                    return Ok(());
                }
            }
        })
        .await;
        is_complete(sent)
    }

    /// Reads the names that the client has changed, before it gets the response. Otherwise a later change of
    /// such a name by another client would count as its own.
    pub(super) async fn pass_own_changes(&mut self) -> Result<(), CloseReason> {
        is_complete(notify::report_others(&mut self.command_context("*")).await).map(drop)
    }
}

fn is_complete(sent: CommandResult<()>) -> Result<bool, CloseReason> {
    match sent {
        Ok(()) => Ok(true),
        Err(CommandError::Connection(error)) => Err(CloseReason::Gone(error)),
        Err(CommandError::Bye(text)) => Err(bye(text)),
        Err(CommandError::Refused(_)) => Ok(false),
    }
}
