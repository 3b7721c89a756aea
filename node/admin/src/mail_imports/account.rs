//! An account of this server as the target of an import. It is found by its id, because its address may
//! change during the import.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use parking_lot::Mutex;
use sterna_node_api::{ImportTextView, MailboxView, NewMailboxView};
use sterna_node_import::copy::Target;
use sterna_node_import::failure::{Failure, FailureKind};
use sterna_node_import::imap::{Destinations, Guard, LoginAttempt, LoginOutcome, Protocol};
use sterna_storage_directory::Account;
use sterna_storage_mail::mailstore::{FollowedFolder, ImportAction, ImportAnswer, ImportStep, MailboxName};
use sterna_storage_types::{ImportId, MailboxKey, boxed};

use super::logins::{self, IMPORT_FAILED_LOGINS};
use super::memory::Memory;
use super::{ImportError, ImportResult, ImportState, steps, storing};

/// The target of an import. Its futures are not `Send`, so an import needs a thread: see `Job::start`.
pub(crate) struct OwnAccount {
    pub(crate) state: Arc<ImportState>,
    pub(crate) account: Arc<Account>,
    pub(crate) memory: Memory,
    /// Whether its guard limits the logins. A request counts its first connection itself.
    pub(crate) counts_logins: bool,
    /// The mailboxes that this import has created.
    pub(crate) created: Mutex<Vec<MailboxView>>,
}

impl OwnAccount {
    /// Returns the target for an import that belongs to no request. It reserves memory for the payer of the
    /// running task. An `Arc` of it is also the `Guard` of an IMAP source.
    pub(crate) fn new(state: Arc<ImportState>, account: Arc<Account>) -> Self {
        let memory = Memory::new(state.budget.empty_reservation(), &state, account.domain);
        Self { state, account, memory, counts_logins: false, created: Mutex::default() }
    }

    /// Sets whether its guard limits the logins.
    pub(crate) fn counting_logins(self, counts_logins: bool) -> Self {
        Self { counts_logins, ..self }
    }

    /// Returns the space that is left within the quotas.
    pub(crate) async fn free_octets(&self) -> ImportResult<Option<u64>> {
        storing::free_octets(&self.state, &self.account).await
    }

    /// Withdraws the shares of a move that the mailboxes of these folders inherit.
    async fn withhold_shares(&self, folders: &[FollowedFolder]) -> ImportResult<()> {
        let account = self.account.id;
        if self.state.mail.lists_revision(account).await? == 0 {
            return Ok(());
        }
        for mailbox in folders.iter().filter_map(|folder| folder.mailbox) {
            if let Some(name) = self.state.mail.mailbox_name(MailboxKey { account, mailbox }).await? {
                self.state.groupware.withhold_inherited_shares(account, &name).await?;
            }
        }
        Ok(())
    }
}

#[boxed]
impl Guard for OwnAccount {
    fn destinations(&self) -> &dyn Destinations {
        &*self.state.imports.destinations
    }

    fn begin_step(&self) {
        self.memory.shrink(|parts| parts.last_step = std::mem::take(&mut parts.step));
    }

    fn end_steps(&self) {
        self.memory.shrink(|parts| {
            parts.step = 0;
            parts.last_step = 0;
        });
    }

    async fn reserve(&self, octets: usize) -> Result<(), String> {
        self.memory.grow(move |parts| parts.step += octets).await.map_err(|error| error.to_string())
    }

    fn release(&self, octets: usize) {
        self.memory.shrink(|parts| parts.step = parts.step.saturating_sub(octets));
    }

    async fn keep(&self, octets: usize) -> Result<(), String> {
        self.memory.grow(move |parts| parts.kept += octets).await.map_err(|error| error.to_string())
    }

    fn free(&self, octets: usize) {
        self.memory.shrink(|parts| parts.kept = parts.kept.saturating_sub(octets));
    }

    async fn begin_login(&self, attempt: LoginAttempt) -> Result<(), String> {
        if !self.counts_logins {
            return Ok(());
        }
        let imports = &self.state.imports;
        let most = match attempt.protocol {
            // What the server has accepted is no guess, so some wrong passwords stop no other account.
            protocol if imports.accepted_logins.get(&(self.account.id, protocol)) == Some(attempt.digest) => {
                i64::MAX
            }
            Protocol::Imap => IMPORT_FAILED_LOGINS,
            Protocol::ManageSieve | Protocol::Dav => IMPORT_FAILED_LOGINS / 2,
        };
        match logins::count(imports, self.account.domain, most).await {
            Ok(true) => Ok(()),
            Ok(false) => Err("too many logins of this domain have failed".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn end_login(&self, attempt: LoginAttempt, outcome: LoginOutcome) {
        if !self.counts_logins {
            return;
        }
        let imports = &self.state.imports;
        let key = (self.account.id, attempt.protocol);
        match outcome {
            LoginOutcome::Accepted => imports.accepted_logins.insert(key, attempt.digest),
            LoginOutcome::Refused => return imports.accepted_logins.invalidate(&key),
            LoginOutcome::Undecided => {}
        }
        // If the store fails, the login counts until it expires.
        let _ = logins::withdraw(imports, self.account.domain).await;
    }
}

#[async_trait(?Send)]
impl Target for OwnAccount {
    fn message_octets(&self) -> u64 {
        self.state.message_octets
    }

    async fn mailboxes(&self) -> anyhow::Result<Vec<MailboxView>> {
        let mailboxes = self.state.mail.mailboxes(self.account.id).await;
        Ok(mailboxes.map_err(ImportError::from)?.into_iter().map(MailboxView::from).collect())
    }

    async fn create(&self, new: NewMailboxView) -> anyhow::Result<()> {
        let created = storing::create_mailbox(&self.state, &self.account, new).await?;
        self.created.lock().extend(created);
        Ok(())
    }

    async fn look_up(&self, ids: &[ImportId]) -> anyhow::Result<Vec<Option<ImportId>>> {
        Ok(self.state.mail.imported(self.account.id, ids).await.map_err(ImportError::from)?)
    }

    async fn count_texts(
        &self,
        mailbox: &MailboxName,
        texts: &[ImportTextView],
    ) -> anyhow::Result<Option<Vec<u32>>> {
        Ok(storing::count_texts(&self.state, &self.account, mailbox, texts).await?)
    }

    async fn step(&self, step: ImportStep, texts: Vec<Vec<u8>>) -> anyhow::Result<ImportAnswer> {
        // A pass saves the records of its folders before it fills their mailboxes.
        if let ImportAction::Save(folders) = &step.action {
            self.withhold_shares(folders).await?;
        }
        let copied = self.memory.set_copies(texts.iter().map(Vec::len).sum()).await;
        let texts = texts.into_iter().map(Bytes::from).collect();
        let answer = match copied {
            Ok(()) => Box::pin(steps::run(&self.state, &self.account, step, texts)).await,
            Err(error) => Err(error),
        };
        self.memory.set_copies(0).await?;
        answer.map_err(|error| {
            let kind = error.is_over_quota().then_some(FailureKind::QuotaFull);
            let error = anyhow::Error::new(error);
            match kind {
                Some(kind) => error.context(Failure { kind, text: "the quota is full".to_owned() }),
                None => error,
            }
        })
    }

    async fn reserve_lists(&self, octets: usize) -> anyhow::Result<()> {
        Ok(self.memory.grow(|parts| parts.lists = octets).await?)
    }
}
