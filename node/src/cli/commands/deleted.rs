//! `sterna account deleted`, `undelete` and `hold`

use anyhow::bail;
use hyper::Method;
use serde::Deserialize as _;
use serde_json::json;
use sterna_node_api::{DeletedMailView, NewHoldView, Page, UndeleteRequest, UndeletedView};
use sterna_storage_stores::mailstore::MailboxName;
use sterna_storage_types::Address;

use super::account::at_account;
use crate::cli::api_commands::ApiCommands;
use crate::cli::args::UndeleteArgs;
use crate::cli::output::{Column, cell};

const MAILBOX_COLUMNS: &[Column] = &[
    ("MAILBOX", |item| cell(item, "name")),
    ("MESSAGES", |item| cell(item, "messages")),
    ("LAST DELETION", |item| cell(item, "at")),
    ("MAILBOX DELETED", |item| cell(item, "mailbox_deleted")),
];

const MESSAGE_COLUMNS: &[Column] = &[
    ("UID", |item| cell(item, "uid")),
    ("DELETED", |item| cell(item, "at")),
    ("FROM", |item| cell(item, "from")),
    ("SUBJECT", |item| cell(item, "subject")),
];

fn path(address: &Address, rest: &str) -> String {
    format!("{}/{rest}", at_account(address))
}

impl ApiCommands {
    pub(super) async fn deleted(
        &self,
        address: &Address,
        mailbox: Option<MailboxName>,
    ) -> anyhow::Result<()> {
        let all = path(address, "deleted");
        if mailbox.is_none() {
            return Ok(self.output.table(&self.client.list_all(&all).await?, MAILBOX_COLUMNS)?);
        }
        let mut messages = Vec::new();
        for mailbox in self.with_deleted_mail(address, mailbox.as_ref()).await? {
            messages.extend(self.client.list_all(&format!("{all}/{}", mailbox.id)).await?);
        }
        Ok(self.output.table(&messages, MESSAGE_COLUMNS)?)
    }

    /// Returns the mailboxes that have deleted messages: all of them, or those called `name`. Several
    /// mailboxes can have the same name, because the name of a deleted mailbox can be used again.
    async fn with_deleted_mail(
        &self,
        address: &Address,
        name: Option<&MailboxName>,
    ) -> anyhow::Result<Vec<DeletedMailView>> {
        let found = self.client.get(&path(address, "deleted")).await?;
        let mut found = Page::<DeletedMailView>::deserialize(found)?.items;
        if let Some(name) = name {
            found.retain(|mailbox| mailbox.name == *name);
            if found.is_empty() {
                bail!(
                    "mailbox {name} has no deleted messages. To list the mailboxes that have some, run \
                     `sterna account deleted {address}`"
                );
            }
        }
        Ok(found)
    }

    pub(super) async fn undelete(&self, arguments: UndeleteArgs) -> anyhow::Result<()> {
        let UndeleteArgs { address, mailbox, since, uid, into } = arguments;
        let (uids, since) = ((!uid.is_empty()).then_some(uid), since.map(|moment| moment.0));
        let (mut request, mut restored) = (UndeleteRequest { uids, since, into, after: None }, 0);
        for mailbox in self.with_deleted_mail(&address, mailbox.as_ref()).await? {
            let path = path(&address, &format!("deleted/{}/restore", mailbox.id));
            loop {
                let done = self.client.call(Method::POST, &path, Some(&request)).await?;
                let done = UndeletedView::deserialize(done)?;
                restored += done.restored;
                request.after = done.next;
                if done.next.is_none() {
                    break;
                }
            }
        }
        self.changed(&format!("Messages restored: {restored}."), &json!({ "restored": restored }))
    }

    pub(super) async fn hold(
        &self,
        address: &Address,
        reason: Option<String>,
        release: bool,
    ) -> anyhow::Result<()> {
        let path = path(address, "hold");
        match reason {
            Some(reason) => {
                let held = self.client.call(Method::PUT, &path, Some(&NewHoldView { reason })).await?;
                self.changed(&format!("{address} is under a legal hold: its deleted mail is kept."), &held)
            }
            None if release => {
                let released = self.client.delete(&path).await?;
                self.changed(&format!("The legal hold of {address} is released."), &released)
            }
            None => Ok(self.output.value(&self.client.get(&path).await?)?),
        }
    }
}
