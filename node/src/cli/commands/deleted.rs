//! `sterna account deleted` and `undelete`

use anyhow::bail;
use clap::Args;
use serde_json::json;
use sterna_node_api::client::requests;
use sterna_node_api::{DeletedMailView, DeletedMessageView, UndeleteRequest, moment};
use sterna_storage_mail::mailstore::MailboxName;
use sterna_storage_types::{Address, Timestamp};

use crate::cli::api_commands::ApiCommands;
use crate::cli::output::{Column, columns};

/// `sterna account undelete`
#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("messages").args(["mailbox", "since"]).multiple(true)))]
pub struct UndeleteArgs {
    /// Address of the account
    pub address: Address,
    /// Restore the messages of this mailbox
    #[arg(long, value_name = "NAME")]
    pub mailbox: Option<MailboxName>,
    /// Restore the messages deleted since this time: an age such as 2h, or a time in UTC such as
    /// 2027-01-31T14:00
    #[arg(long, value_name = "WHEN", value_parser = moment::parse)]
    pub since: Option<Timestamp>,
    /// Restore only the messages with these UIDs, which `sterna account deleted` lists
    #[arg(long, requires = "mailbox", num_args = 1.., value_delimiter = ',')]
    pub uid: Vec<u32>,
    /// Mailbox that receives the messages. Default: the mailbox from which they were deleted
    #[arg(long, value_name = "NAME", requires = "messages")]
    pub into: Option<MailboxName>,
    /// Id of the deleted account, from `sterna account list --deleted`. Default: the one deleted last
    #[arg(long, conflicts_with = "messages")]
    pub id: Option<u64>,
}

const MAILBOX_COLUMNS: &[Column<DeletedMailView>] = columns![
    "MAILBOX": name,
    "MESSAGES": messages,
    "LAST DELETION": at,
    "MAILBOX DELETED": mailbox_deleted,
    "WITHHELD": withheld,
];

const MESSAGE_COLUMNS: &[Column<DeletedMessageView>] = columns![
    "UID": uid,
    "DELETED": at,
    "FROM": from,
    "SUBJECT": subject,
];

impl ApiCommands {
    pub(super) async fn deleted(
        &self,
        address: &Address,
        mailbox: Option<MailboxName>,
    ) -> anyhow::Result<()> {
        if mailbox.is_none() {
            return self.show_all(&requests::deleted_mail(address), MAILBOX_COLUMNS).await;
        }
        let mut messages = Vec::new();
        for mailbox in self.with_deleted_mail(address, mailbox.as_ref()).await? {
            messages.extend(self.client.list(&requests::deleted_messages(address, mailbox.id)).await?);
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
        let mut found = self.client.send(&requests::deleted_mail(address)).await?.items;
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
        let UndeleteArgs { address, mailbox, since, uid, into, id } = arguments;
        if mailbox.is_none() && since.is_none() {
            return self.undelete_account(&address, id).await;
        }
        if self.find_account(&address).await?.is_none() {
            bail!("account {address} not found. To restore a deleted account, give no options");
        }
        let uids = (!uid.is_empty()).then_some(uid);
        let mut request = UndeleteRequest { uids, since, into, after: None };
        let mut restored = 0;
        for mailbox in self.with_deleted_mail(&address, mailbox.as_ref()).await? {
            loop {
                let done = self.client.send(&requests::undelete(&address, mailbox.id, &request)).await?;
                restored += done.restored;
                request.after = done.next;
                if done.next.is_none() {
                    break;
                }
            }
        }
        self.changed(&format!("Messages restored: {restored}."), &json!({ "restored": restored }))
    }
}
