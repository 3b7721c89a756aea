//! Runs an export. A repeated export adds new messages and retries failed ones. It changes or deletes no
//! message in the Maildir.

use std::fs;
use std::path::Path;

use anyhow::bail;
use serde::Deserialize as _;
use serde_json::{Value, json};
use sterna_storage::mailstore::MailboxName;
use sterna_storage::types::Address;

use super::maildir_folder::{MaildirFolder, replace};
use super::message_stream::MessageStream;
use crate::cli::api_client::Client;
use crate::cli::commands::account::at_account;
use crate::cli::output::Output;
use crate::cli::progress_bar::Bar;
use crate::http::types::{DeletedMailView, MailboxView, Page};
use crate::mail_sources::maildir::maildir_name;

/// Results so far.
#[derive(Default)]
struct Totals {
    exported: u64,
    existed: u64,
    /// The mailbox, UID and error of each message that could not be exported.
    failed: Vec<Value>,
}

/// Writes all mail of the account into a Maildir. With `with_deleted`, also writes the deleted mail that is
/// still retained.
pub(in crate::cli) async fn run(
    client: &Client,
    output: &Output,
    account: &Address,
    root: &Path,
    with_deleted: bool,
) -> anyhow::Result<()> {
    let path = at_account(account);
    let mailboxes = Page::<MailboxView>::deserialize(client.get(&format!("{path}/mailboxes")).await?)?.items;
    let open = |name: Option<String>, uid_validity| {
        let folder = name.as_ref().map_or_else(|| root.to_owned(), |name| root.join(name));
        MaildirFolder::open(folder, uid_validity, name.is_none())
    };
    let mut export = Export { client, output, bar: Bar::new(), totals: Totals::default() };
    for mailbox in &mailboxes {
        let folder = open(maildir_name(mailbox.name.levels()), mailbox.uid_validity)?;
        let messages = format!("{path}/mailboxes/{}/messages?after={}", mailbox.id, folder.last_uid);
        export.write(&messages, &mailbox.name, folder).await?;
    }
    if with_deleted {
        let deleted = client.get(&format!("{path}/deleted")).await?;
        for mailbox in Page::<DeletedMailView>::deserialize(deleted)?.items {
            let name = maildir_name(["Deleted"].into_iter().chain(mailbox.name.levels()));
            // Requests all deleted messages, not only those after the last exported UID, because messages are
            // not deleted in the order of their UIDs.
            let messages = format!("{path}/deleted/{}/messages", mailbox.id);
            export.write(&messages, &mailbox.name, open(name, mailbox.uid_validity)?).await?;
        }
    }
    export.bar.finish()?;
    add_subscriptions(root, &mailboxes)?;
    export.totals.print(output)
}

struct Export<'a> {
    client: &'a Client,
    output: &'a Output,
    bar: Bar,
    totals: Totals,
}

impl Export<'_> {
    /// Fetches the messages from this path of the API, and writes those that the folder does not contain yet.
    async fn write(
        &mut self,
        path: &str,
        mailbox: &MailboxName,
        mut folder: MaildirFolder,
    ) -> anyhow::Result<()> {
        let Self { client, output, bar, totals } = self;
        totals.existed += folder.existing.len() as u64;
        let mut stream = MessageStream::new(client.download(path).await?);
        while let Some(message) = stream.next().await? {
            if folder.existing.contains(&message.uid) {
                while stream.text().await?.is_some() {}
                continue;
            }
            if let Some(error) = message.error {
                folder.record_failure(message.uid)?;
                output.warn(format!("not exported: {mailbox}, UID {}: {error}", message.uid))?;
                totals.failed.push(json!({ "mailbox": mailbox, "uid": message.uid, "reason": error }));
                continue;
            }
            let mut file = folder.begin(&message)?;
            while let Some(part) = stream.text().await? {
                file.write(&part)?;
            }
            file.finish()?;
            totals.exported += 1;
            bar.draw("Export", None, &format!("{} messages, {mailbox}", totals.exported))?;
        }
        folder.finish()
    }
}

/// Adds the names of the subscribed mailboxes to the Maildir's file `subscriptions`.
fn add_subscriptions(root: &Path, mailboxes: &[MailboxView]) -> anyhow::Result<()> {
    const VERSION: &str = "V\t2\n\n";
    let path = root.join("subscriptions");
    let mut text = fs::read_to_string(&path).unwrap_or_else(|_| VERSION.to_owned());
    if !text.starts_with(VERSION) {
        // The file has an older format, in which names are written in a server-specific form. It is left
        // unchanged.
        return Ok(());
    }
    for mailbox in mailboxes.iter().filter(|mailbox| mailbox.subscribed) {
        let name =
            maildir_name(mailbox.name.levels()).map_or("INBOX".into(), |name| name[1..].replace('.', "\t"));
        if !text.lines().any(|line| line == name) {
            text += &(name + "\n");
        }
    }
    replace(&path, &text)
}

impl Totals {
    fn print(&self, output: &Output) -> anyhow::Result<()> {
        let Self { exported, existed, failed } = self;
        let count = failed.len();
        output.say(format!(
            "Messages exported: {exported}; exported before: {existed}; not exported: {count}."
        ))?;
        if output.json {
            output.value(&json!({ "exported": exported, "existed": existed, "failed": failed }))?;
        }
        match count {
            0 => Ok(()),
            _ => bail!("some messages were not exported"),
        }
    }
}
