//! Accesses the account that receives the imported mail, through the admin API. All requests are idempotent,
//! so they are retried while the server is unavailable or a cluster elects a leader.

use std::io::{self, Write as _};

use anyhow::Context as _;
use serde::de::DeserializeOwned;
use sterna_node_api::client::{Client, Request, Temporary, requests};
use sterna_node_api::{
    ImportIdView, ImportLookup, ImportOutcomeView, ImportTargetView, ImportedMessageView, MailboxView,
    NewMailboxView,
};
use sterna_node_import::{IMPORT_FIRST_BACKOFF, IMPORT_MAX_BACKOFF};
use sterna_node_mailbox::printable;
use sterna_storage_stores::mailstore::{IMPORT_LOOKUPS, MailboxName};
use sterna_storage_types::{Address, ImportId};

/// An account of the server.
pub(super) struct Target<'a> {
    client: &'a Client,
    address: Address,
}

/// A message to upload: its attributes, which are sent as a line before the text, and the text itself.
pub(super) struct Upload {
    pub(super) head: ImportedMessageView,
    pub(super) text: Vec<u8>,
}

impl<'a> Target<'a> {
    pub(super) fn new(client: &'a Client, account: &Address) -> Self {
        Self { client, address: account.clone() }
    }

    /// Returns how much mail fits into the account. This is the first request of an import. It is not
    /// retried, so that a wrong address or token is reported at once.
    pub(super) async fn limits(&self) -> anyhow::Result<ImportTargetView> {
        Ok(self.client.send(&requests::import_target(&self.address)).await?.parse()?)
    }

    pub(super) async fn mailboxes(&self) -> anyhow::Result<Vec<MailboxView>> {
        Ok(persist(self.client, &requests::mailboxes(&self.address)).await?.items)
    }

    /// Creates a missing mailbox, subscribes to the mailbox, or does both. `new` selects the actions.
    pub(super) async fn create(&self, new: &NewMailboxView) -> anyhow::Result<()> {
        persist(self.client, &requests::create_mailbox(&self.address, new)).await?;
        Ok(())
    }

    /// Returns the id of a mailbox.
    pub(super) async fn mailbox_id(&self, name: &MailboxName) -> anyhow::Result<u64> {
        let found = self.mailboxes().await?.into_iter().find(|mailbox| mailbox.name == *name);
        Ok(found.with_context(|| format!("the mailbox {name} was deleted meanwhile"))?.id)
    }

    /// Looks up import ids. Returns for each id the content hash of its message, or `None` if the account has
    /// not imported that id.
    pub(super) async fn imported(&self, ids: &[ImportId]) -> anyhow::Result<Vec<Option<ImportId>>> {
        let mut contents = Vec::with_capacity(ids.len());
        for ids in ids.chunks(IMPORT_LOOKUPS) {
            let lookup = ImportLookup { ids: ids.iter().copied().map(ImportIdView).collect() };
            let found = persist(self.client, &requests::look_up_imports(&self.address, &lookup)).await?;
            contents.extend(found.contents.into_iter().map(|content| content.map(|content| content.0)));
        }
        Ok(contents)
    }

    /// Stores messages in a mailbox. Returns a result for each message.
    pub(super) async fn store(
        &self,
        mailbox: u64,
        messages: Vec<Upload>,
    ) -> anyhow::Result<Vec<ImportOutcomeView>> {
        if messages.is_empty() {
            return Ok(Vec::new());
        }
        let mut octets = Vec::with_capacity(messages.iter().map(|one| one.text.len() + 512).sum());
        for Upload { head, text } in messages {
            serde_json::to_writer(&mut octets, &head)?;
            octets.push(b'\n');
            octets.extend_from_slice(&text);
        }
        let request = requests::import_messages(&self.address, mailbox).with_octets(octets.into());
        Ok(persist(self.client, &request).await?.outcomes)
    }
}

/// Returns the size of the largest message that the server accepts.
pub(in crate::cli) async fn message_limit(client: &Client, account: &Address) -> anyhow::Result<u64> {
    Ok(Target::new(client, account).limits().await?.message_octets)
}

/// Retries a request for about two minutes while the server is unavailable.
async fn persist<T: DeserializeOwned>(client: &Client, request: &Request<T>) -> anyhow::Result<T> {
    let mut wait = IMPORT_FIRST_BACKOFF;
    loop {
        match client.send(request).await {
            Ok(reply) => return Ok(reply.parse()?),
            Err(error) if error.downcast_ref::<Temporary>().is_some() && wait <= IMPORT_MAX_BACKOFF => {
                // A write error is ignored, because there is nowhere else to report it.
                let _ = writeln!(
                    io::stderr(),
                    "{}: trying again in {} s",
                    printable::line(&error.to_string()),
                    wait.as_secs()
                );
                tokio::time::sleep(wait).await;
                wait *= 2;
            }
            Err(error) => return Err(error),
        }
    }
}
