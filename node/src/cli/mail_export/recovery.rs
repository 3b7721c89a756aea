//! `sterna bodies recover`: writes the mail of a bucket into Maildirs. Needs the cluster key, but no
//! metadata. Account names, mailbox names and flags cannot be recovered. Messages may reappear if they were
//! deleted shortly before the loss of the metadata.

use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bytes::Bytes;
use futures::{StreamExt, stream};
use serde::Serialize;
use serde_json::json;
use sterna_gateway_message::{address, header};
use sterna_node_config::{Config, cluster_key};
use sterna_node_server::migrate;
use sterna_storage_bodies::{BucketRecovery, Owner, RecoverableBody};
use sterna_storage_types::AccountId;

use super::maildir_folder::NewFile;
use crate::cli::output::{Column, Output, columns};

/// Number of messages that `sterna bodies recover` reads at once.
const RECOVERY_READS: usize = 16;
/// Maximum distinct addresses that `sterna bodies recover` counts in the mail of each account, to find the
/// account's own address.
const RECOVERY_ADDRESSES: usize = 100;

/// A Maildir that was written.
#[derive(Serialize)]
struct MaildirRow {
    maildir: String,
    messages: u64,
    address: Option<String>,
}

const COLUMNS: &[Column<MaildirRow>] = columns![
    "MAILDIR": maildir,
    "MESSAGES": messages,
    "LIKELY ADDRESS": address,
];

/// Name of the Maildir for messages that were still queued, and for messages with no known mailbox.
const WITHOUT_ACCOUNT: &str = "without-account";

/// What was written so far.
#[derive(Default)]
struct Recovered {
    accounts: BTreeMap<String, Account>,
    written: u64,
    failed: u64,
}

#[derive(Default)]
struct Account {
    messages: u64,
    /// How often each address occurs in the messages. The most frequent one probably belongs to the account.
    addresses: HashMap<String, u64>,
}

/// Writes all messages into Maildirs below `folder`. Messages that are there already are left out.
pub(in crate::cli) async fn recover(
    config: &Config,
    key: Option<&Path>,
    folder: &Path,
    output: &Output,
) -> anyhow::Result<()> {
    let file = key.map_or_else(|| config.server.data.join("cluster.key"), Path::to_owned);
    let key = cluster_key::load(&file)
        .with_context(|| format!("mail can only be read with the cluster key: {}", file.display()))?;
    let recovery = BucketRecovery::open(migrate::stored_bodies(config).await?, &key).await?;
    let state = RefCell::new(Recovered::default());
    let bodies = recovery.objects().flat_map(|object| match object {
        Ok(bodies) => stream::iter(bodies.into_iter().map(Ok).collect::<Vec<_>>()),
        Err(error) => stream::iter(vec![Err(error)]),
    });
    bodies
        .for_each_concurrent(RECOVERY_READS, async |body| {
            let result = match body {
                Ok(body) => write(&recovery, &body, folder, &state).await,
                Err(error) => Err(error.into()),
            };
            let mut state = state.borrow_mut();
            if let Err(error) = result {
                state.failed += 1;
                // If the warning cannot be printed, the failure still shows in the final count.
                let _ = output.warn(format!("not recovered: {error:#}"));
            }
            let _ = output.progress("messages", state.written);
        })
        .await;
    output.progress_ends()?;
    state.into_inner().print(output)
}

/// Writes a message into each mailbox that contained it.
async fn write(
    recovery: &BucketRecovery,
    body: &RecoverableBody,
    folder: &Path,
    state: &RefCell<Recovered>,
) -> anyhow::Result<()> {
    let places = places(body.owners());
    let unique = format!("{}.B{:032x}.sterna", body.id().time().as_secs(), u128::from_be_bytes(body.id().0));
    let mut files = Vec::new();
    for (account, mailbox) in &places {
        let maildir = folder.join(account).join(mailbox);
        if let Some(file) = NewFile::create(&maildir, &unique, "S", body.id().time())? {
            files.push(file);
        }
    }
    let mut beginning = None;
    let write = |part: Bytes| {
        files.iter_mut().try_for_each(|file| file.write(&part))?;
        beginning.get_or_insert(part);
        Ok(())
    };
    recovery.read(body, write).await.with_context(|| format!("message {unique}"))?;
    files.into_iter().try_for_each(NewFile::finish)?;
    let found = addresses(&beginning.unwrap_or_default());
    let mut state = state.borrow_mut();
    for (account, _) in places {
        state.written += 1;
        let account = state.accounts.entry(account).or_default();
        account.messages += 1;
        for address in &found {
            if account.addresses.len() < RECOVERY_ADDRESSES || account.addresses.contains_key(address) {
                *account.addresses.entry(address.clone()).or_default() += 1;
            }
        }
    }
    Ok(())
}

/// For each mailbox that contains the message, returns the Maildir and the folder to write to. Deleted mail,
/// which may be under a hold, has a Maildir of its own. Returns nothing for parts of the search index.
fn places(owners: &[Owner]) -> Vec<(String, PathBuf)> {
    let without_account = || (WITHOUT_ACCOUNT.to_owned(), PathBuf::new());
    let place = |owner: &Owner| match owner {
        Owner::Message { mailbox, .. } | Owner::Expunged { mailbox, .. } => {
            let AccountId(account) = mailbox.account;
            let kind = if matches!(owner, Owner::Expunged { .. }) { "deleted" } else { "account" };
            Some((format!("{kind}-{account}"), PathBuf::from(format!(".Mailbox {}", mailbox.mailbox.0))))
        }
        Owner::Queue(_) => Some(without_account()),
        Owner::SearchIndex { .. } => None,
    };
    let mut places: Vec<_> = owners.iter().filter_map(place).collect();
    if owners.is_empty() {
        places.push(without_account());
    }
    places.sort();
    places.dedup();
    places
}

/// Returns the addresses in the From, To and Cc fields of a message.
fn addresses(beginning: &[u8]) -> Vec<String> {
    let section = &beginning[..header::length(beginning)];
    let has_addresses = |field: &header::Field<'_>| ["From", "To", "Cc"].iter().any(|name| field.is(name));
    let fields = header::fields(section).filter(has_addresses);
    let mut found: Vec<_> = fields
        .flat_map(|field| address::parse(field.value))
        .filter_map(|address| Some(address.to_address()?.to_string()))
        .collect();
    found.sort();
    found.dedup();
    found
}

impl Recovered {
    fn print(self, output: &Output) -> anyhow::Result<()> {
        let Self { accounts, written, failed } = self;
        let probable = |account: &Account| {
            let frequent = account.addresses.iter().max_by_key(|(address, count)| (**count, *address));
            frequent.map(|(address, _)| address.clone())
        };
        let row = |(maildir, account): (String, Account)| MaildirRow {
            maildir,
            messages: account.messages,
            address: probable(&account),
        };
        let accounts: Vec<_> = accounts.into_iter().map(row).collect();
        match output.json {
            true => output.value(&json!({ "accounts": accounts, "recovered": written, "failed": failed }))?,
            false => {
                output.table(&accounts, COLUMNS)?;
                output.say("Create the accounts, and add the mail with `sterna import maildir`.")?;
            }
        }
        match failed {
            0 => Ok(()),
            _ => anyhow::bail!("{failed} messages or objects could not be read"),
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{MailboxId, MailboxKey, QueueId, Uid};

    use super::*;

    #[test]
    fn deleted_messages_are_kept_apart() {
        let mailbox = MailboxKey { account: AccountId(7), mailbox: MailboxId(3) };
        let uid = Uid::new(1).expect("valid");
        assert_eq!(places(&[Owner::Expunged { mailbox, uid }]), [("deleted-7".into(), ".Mailbox 3".into())]);
        let two = places(&[Owner::Message { mailbox, uid }, Owner::Queue(QueueId([0; 10]))]);
        assert_eq!(
            two,
            [("account-7".into(), ".Mailbox 3".into()), ("without-account".into(), PathBuf::new())]
        );
        assert_eq!(places(&[]).len(), 1);
    }

    #[test]
    fn addresses_are_those_of_authors_and_recipients() {
        let text = b"To: Ann <ann@a.example>, b@b.example\r\nSubject: c@c.example\r\nFrom: ann@a.example\r\n\r\nd@d.example";
        assert_eq!(addresses(text), ["ann@a.example", "b@b.example"]);
    }
}
