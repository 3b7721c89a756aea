//! What each command receives: the session, the node's shared state and the connection.

use std::ops::Range;
use std::sync::Arc;

use sterna_gateway_net::budget::Reservation;
use sterna_node_mailbox::memory;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_storage_mail::mailstore::{MessageEntry, Reading, Snapshot, UserView, WantedMessages};
use sterna_storage_types::{AccountId, Error, MailboxId, MailboxKey, Uid, UidSet};

use crate::codec::writer;
use crate::context::ImapContext;
use crate::output::Output;
use crate::response::{CommandError, CommandResult, StatusResponse};
use crate::session::kept::KeptMailbox;
use crate::session::selected::{Advanced, Expunges, UpdateOptions};
use crate::session::{Selected, Session};

/// Memory for one message in the lists of UIDs of a command, in octets.
const UID_LIST_OCTETS: usize = 16;
/// Memory for reporting one expunged message, in octets.
const EXPUNGE_OCTETS: usize = 48;

/// Context of a running command.
pub(crate) struct CommandContext<'c> {
    /// The client's session.
    pub session: &'c mut Session,
    /// State shared by all IMAP sessions of the node.
    pub imap: &'c ImapContext,
    /// Buffers and sends the responses.
    pub out: Output<'c>,
    /// The command's tag, for ESEARCH.
    pub tag: &'c str,
    /// Closes the connection if its open mailbox takes too much memory.
    pub close: &'c Arc<tokio::sync::Notify>,
    /// Whether the client waits for changes, with IDLE or NOTIFY, instead of asking for them.
    pub is_waiting: bool,
}

impl<'c> CommandContext<'c> {
    /// Returns the user's account.
    pub(crate) fn user(&self) -> AccountId {
        self.session.account().id
    }

    /// Returns the account that owns the open mailbox.
    pub(crate) fn account(&self) -> AccountId {
        self.session.selected.as_ref().map_or_else(|| self.user(), |selected| selected.path.account)
    }

    /// Returns the id of the open mailbox.
    pub(crate) fn mailbox(&mut self) -> MailboxId {
        self.session.selected().mailbox
    }

    /// Returns the loader for the messages of the open mailbox.
    pub(crate) fn loader(&mut self) -> MessageLoader<'c> {
        MessageLoader { context: self.imap.mailboxes(), account: self.account(), mailbox: self.mailbox() }
    }

    /// Reserves memory for the lists of UIDs that a command makes from these messages of the open mailbox.
    pub(crate) async fn hold_for(&self, uids: &UidSet) -> CommandResult<Reservation> {
        let known = self.session.selected.as_ref().map_or(0, |selected| selected.client_view.len());
        let octets = uids.len().min(known.into()) as usize * UID_LIST_OCTETS;
        Ok(memory::hold(&self.imap.budget, octets).await?)
    }

    /// Sends the changes of the open mailbox, without refreshing the node's view first.
    pub(crate) async fn send_updates(&mut self, expunges: Expunges) -> CommandResult<()> {
        let is_silent = !self.session.wants_flags();
        match &self.session.selected {
            Some(selected) if self.session.wants_updates() => {
                let newer = selected.view.snapshot();
                self.advance_to(&newer, expunges, |_| is_silent).await
            }
            _ => Ok(()),
        }
    }

    /// Like [`Self::refresh_and_send`], for a session that the view has just notified. The view has read the changes
    /// once for all its sessions.
    pub(crate) async fn send_notified(&mut self) -> CommandResult<()> {
        let view = self.session.selected.as_ref().map(|selected| &selected.view);
        match view.is_some_and(UserView::has_notified_changes) {
            true => self.send_updates(Expunges::Send).await,
            false => self.refresh_and_send(Expunges::Send).await,
        }
    }

    /// Like [`Self::refresh_and_send`], for use after a completed change. A storage error is logged and not
    /// returned, because the command itself has succeeded.
    pub(crate) async fn try_refresh_and_send(&mut self, expunges: Expunges) -> CommandResult<()> {
        match self.refresh_and_send(expunges).await {
            Err(CommandError::Refused(status)) => {
                // Meaning: storage or bucket did not answer.
                // Remedy: see `status`.
                tracing::warn!(?status, "mailbox refresh failed, updates follow later");
                Ok(())
            }
            other => other,
        }
    }

    /// Sends the changes of the open mailbox, including everything that was acknowledged before this call on
    /// any node.
    pub(crate) async fn refresh_and_send(&mut self, expunges: Expunges) -> CommandResult<()> {
        self.refresh_and_send_with(expunges, true).await
    }

    /// As [`Self::refresh_and_send`], but omits the changes that the client has excluded with NOTIFY.
    pub(crate) async fn refresh_and_send_wanted(&mut self, expunges: Expunges) -> CommandResult<()> {
        match self.session.wants_updates() {
            true => self.refresh_and_send_with(expunges, self.session.wants_flags()).await,
            false => Ok(()),
        }
    }

    /// Makes a command that answers from the view see what other nodes have acknowledged. If the store is
    /// unavailable, the command answers from the last known state.
    pub(crate) async fn refresh_before_reading(&mut self) -> CommandResult<()> {
        self.refresh_before(None).await
    }

    /// Like [`Self::refresh_before_reading`], for a command that will read these messages.
    pub(super) async fn refresh_before(&mut self, wanted: Option<WantedMessages>) -> CommandResult<()> {
        let store = &self.imap.store;
        let selected = self.session.selected();
        let (key, view) = (selected.key(), selected.view.clone());
        let mut refreshed = Ok(());
        if store.gains_by_preparing() {
            let reading = wanted.map(|wanted| Reading::Messages(key, wanted));
            refreshed = store.prepare(reading.unwrap_or(Reading::Changes(key))).await;
        }
        if refreshed.is_ok() {
            refreshed = view.refresh().await.map(drop);
        }
        if let Err(error) = refreshed {
            tracing::debug!(%error, "mailbox refresh failed, answering from the view");
        }
        self.send_updates(Expunges::Defer).await
    }

    async fn refresh_and_send_with(&mut self, expunges: Expunges, with_flags: bool) -> CommandResult<()> {
        let Some(selected) = &self.session.selected else { return Ok(()) };
        if self.imap.store.gains_by_preparing() {
            self.imap.store.prepare(Reading::Changes(selected.key())).await?;
        }
        let newer = match selected.view.clone().refresh().await {
            Ok(newer) => newer,
            // A deleted mailbox is reported only when EXPUNGE responses are allowed.
            Err(Error::NotFound(_)) if expunges == Expunges::Defer => return Ok(()),
            Err(Error::NotFound(_)) => self.reopen_inbox().await?,
            Err(error) => return Err(error.into()),
        };
        self.advance_to(&newer, expunges, |_| !with_flags).await
    }

    /// Selects INBOX again after RENAME has moved its messages away (RFC 9051 §6.3.6). The new INBOX has the
    /// same UIDVALIDITY, so the client sees the messages as expunged. If any other mailbox is gone, the
    /// session ends.
    async fn reopen_inbox(&mut self) -> CommandResult<Arc<Snapshot>> {
        // RFC 2180 §3.3: nothing that the client knows about a deleted mailbox is valid any more.
        let gone = || CommandError::Bye("The open mailbox was deleted");
        let account = self.account();
        let user = self.user();
        let store = &self.imap.store;
        let selected = self.session.selected();
        if !selected.path.name.is_inbox() {
            return Err(gone());
        }
        let inbox = store.mailbox_id(account, &selected.path.name).await?;
        let view = match selected.path.allows_own_seen() {
            true => {
                Box::pin(store.open_shared(MailboxKey { account, mailbox: inbox }, user, selected.rights))
                    .await?
            }
            false => UserView::common(store.open(account, inbox).await?),
        };
        let newer = view.refresh().await?;
        if newer.uid_validity != selected.client_view.uid_validity {
            return Err(gone());
        }
        selected.kept = None;
        let kept = KeptMailbox::open(&self.imap.budget, user, &view, &selected.client_view, self.close);
        selected.kept = Some(kept.map_err(|_| CommandError::Bye("Too many large mailboxes are open"))?);
        selected.updates = view.subscribe();
        (selected.mailbox, selected.view) = (inbox, view);
        Ok(newer)
    }

    /// Makes `newer` the client's view and sends the changes. New flags of messages for which `silent`
    /// returns true are not sent.
    pub(crate) async fn advance_to(
        &mut self,
        newer: &Arc<Snapshot>,
        expunges: Expunges,
        silent: impl Fn(MessageEntry<'_>) -> bool,
    ) -> CommandResult<()> {
        if Arc::ptr_eq(&self.session.selected().client_view, newer) {
            return Ok(());
        }
        // A client can stall a command for as long as it likes, so the rights at the command's start do not
        // cover messages that have arrived since.
        self.update_rights().await?;
        let enabled = self.session.enabled;
        let budget = &self.imap.budget;
        let known = &self.session.selected().client_view;
        let new_uids = known.uid_next..newer.uid_next;
        let most_expunged = (known.len() as usize + new_uids.len()).saturating_sub(newer.len() as usize);
        let octets = most_expunged.min(known.len() as usize) * EXPUNGE_OCTETS;
        let _held = memory::hold(budget, octets).await?;
        let Advanced { has_new, changed } =
            self.session.selected().advance(newer, UpdateOptions { expunges, enabled }, self.out.buffer);
        if has_new && self.claim_commits(newer.uid_next) {
            // EXISTS does not wait for the commit. Another session may claim the messages meanwhile, which
            // RFC 3501 §2.3.2 allows, because both sessions have the mailbox selected.
            self.out.flush().await?;
        }
        if !new_uids.is_empty() {
            self.claim_recent(new_uids).await;
        }
        if has_new {
            self.session.selected().write_recent(enabled, self.out.buffer);
        }
        self.out.drain().await?;
        let known = Arc::clone(&self.session.selected().client_view);
        for message in changed.into_iter().filter_map(|sequence| known.by_sequence(sequence)) {
            if !silent(message) {
                self.session.selected().write_change(message, enabled, self.out.buffer);
                self.out.drain().await?;
            }
        }
        Ok(())
    }

    /// Returns whether a claim to the messages below `uid_next` may need a commit.
    fn claim_commits(&mut self, uid_next: u32) -> bool {
        let mailbox = self.session.selected().key();
        !self.is_waiting && self.claims_recent() && self.imap.store.recent_claim_commits(mailbox, uid_next)
    }

    /// Whether this session takes the `\Recent` flag away from other sessions.
    pub(super) fn claims_recent(&mut self) -> bool {
        !self.session.enabled.rev2 && !self.session.selected().read_only
    }

    /// Determines which messages below the end of `new_uids` are recent in this session. A read-write session
    /// claims these messages, so that they are not recent in other sessions. A read-only session, as after
    /// EXAMINE, does not claim them. If the store fails, exactly the messages in `new_uids` are recent.
    pub(crate) async fn claim_recent(&mut self, new_uids: Range<u32>) {
        let uid_next = new_uids.end;
        if self.session.enabled.rev2 {
            return;
        }
        let mailbox = self.session.selected().key();
        let claims = self.claims_recent();
        let store = &self.imap.store;
        let first = match claims {
            true if self.is_waiting => store.claim_arrived(mailbox, new_uids.clone()).await,
            true => store.claim_recent(mailbox, uid_next).await,
            false => store.first_recent(mailbox, uid_next).await,
        };
        let first = match first {
            Ok(first) => first,
            Err(error) => {
                // RFC 3501 §2.3.2: if the server cannot determine whether a message is recent, it counts as
                // recent.
                tracing::debug!(%error, "cannot determine recent messages");
                new_uids.start
            }
        };
        if let (Some(first), Some(last)) = (Uid::new(first), Uid::new(uid_next - 1))
            && first <= last
        {
            self.session.selected().recent.insert_range(first..=last);
        }
    }

    /// Enables CONDSTORE after an enabling command (RFC 7162 §3.1). The first such command also reports the
    /// HIGHESTMODSEQ of the open mailbox.
    pub(crate) fn enable_condstore(&mut self) {
        if std::mem::replace(&mut self.session.enabled.condstore, true) {
            return;
        }
        if let Some(selected) = &self.session.selected {
            let highest = selected.client_view.highest_modseq.0.max(1);
            writer::text(self.out.buffer, format_args!("* OK [HIGHESTMODSEQ {highest}] Highest\r\n"));
        }
    }

    /// Whether an expunge has not been reported to a QRESYNC client yet, although the client has already seen
    /// a later MODSEQ.
    pub(crate) fn is_behind(&self) -> bool {
        let is_behind = |selected: &Selected| selected.complete_modseq < selected.client_view.highest_modseq;
        self.session.enabled.qresync && self.session.selected.as_deref().is_some_and(is_behind)
    }

    /// Reports the MODSEQ up to which the client knows all changes (RFC 7162 §3.2 and §6). If the connection
    /// breaks now, the client must resynchronize from that MODSEQ.
    pub(crate) fn write_complete_modseq(&mut self) {
        if let Some(selected) = &self.session.selected {
            let highest = selected.complete_modseq.0.max(1);
            writer::text(
                self.out.buffer,
                format_args!("* OK [HIGHESTMODSEQ {highest}] Complete up to here\r\n"),
            );
        }
    }

    /// Returns the tagged response of a command that has removed messages. RFC 7162 §3.2.7 requires
    /// HIGHESTMODSEQ with QRESYNC; other CONDSTORE clients get it too, because it is just as useful to them.
    pub(crate) fn after_expunge(&mut self, done: &'static str) -> StatusResponse {
        if !self.session.enabled.condstore {
            return StatusResponse::ok(done);
        }
        let highest = self.session.selected().complete_modseq.0.max(1);
        StatusResponse::ok_with(format!("HIGHESTMODSEQ {highest}"), done)
    }
}
