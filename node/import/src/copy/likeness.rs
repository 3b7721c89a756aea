//! Finds out whether a login still shows the mailbox that earlier imports have read. A server can give a login to another
//! user. UIDVALIDITY alone does not show that: many servers derive it from the time, or give all users the same.

use sterna_storage_mail::mailstore::{FollowedFolder, Link, Presence};
use sterna_storage_types::{CompactSort as _, ImportId};

use super::options::Options;
use super::pairing::folder_ids;
use super::steps::Steps;
use super::target::Target;
use crate::source::{Identity, ListedMessage, MailSource, SourceFolder};
use crate::text;

/// Messages that are read to recognize a mailbox. Most must match, because colleagues get some mail alike.
const SAMPLE_MESSAGES: usize = 5;
/// They are the smallest among this many of a folder's oldest messages.
const SAMPLE_CHOICE: usize = 50;
/// Size up to which they are read with one command. Of larger messages, one is enough.
const SAMPLE_OCTETS: u64 = 256 << 10;
/// Folders that are tried until one has such messages.
const SAMPLE_FOLDERS: usize = 10;

/// How the mailbox behind a login compares with the one that the account has followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Likeness {
    /// It has other messages under the same UIDs, or neither the folders nor the mail from before.
    Other,
    /// Nothing speaks against it, but it has no imported message to compare.
    Unproven,
    /// It has the imported messages.
    Same,
}

/// Ends an import before it has changed anything.
#[derive(Debug, thiserror::Error)]
#[error(
    "nothing is changed, because this login shows another mailbox than at the last import. If it is the right one, \
     run `sterna import forget` first"
)]
pub struct OtherMailbox;

/// Compares the mailbox on a server with what the account has imported from that source. Changes neither.
pub async fn likeness(source: &mut dyn MailSource, target: &dyn Target) -> anyhow::Result<Likeness> {
    let steps = Steps::new(source, target, &Options::default());
    let found = source.folders().await?;
    Box::pin(compare_mailbox(source, &steps, &found)).await
}

/// `found` are the folders that the source has just listed.
pub(super) async fn compare_mailbox(
    source: &mut dyn MailSource,
    steps: &Steps<'_>,
    found: &[SourceFolder],
) -> anyhow::Result<Likeness> {
    let mut records = steps.folders().await?;
    let ids = folder_ids(steps.source, &found.iter().collect::<Vec<_>>(), &records);
    records.retain(|record| !record.is_vanished);
    records.compact_sort_by_key(|record| (record.known == 0, !record.mailbox_name.is_inbox()));
    let listable = || found.iter().enumerate().filter(|(_, one)| !one.name_only && one.unreadable.is_none());
    if records.is_empty() || listable().next().is_none() {
        return Ok(Likeness::Unproven);
    }
    let mut kept: Vec<(usize, &FollowedFolder)> = Vec::new();
    let mut renumbered: Vec<(usize, &FollowedFolder)> = Vec::new();
    for record in &records {
        let is_named =
            |folder: &SourceFolder| folder.levels.iter().map(String::as_str).eq(record.name.split('/'));
        match listable().find(|(index, _)| ids[*index] == record.id) {
            Some((index, _)) => kept.push((index, record)),
            None => {
                renumbered.extend(listable().find(|(_, one)| is_named(one)).map(|(index, _)| (index, record)))
            }
        }
    }
    for &(index, record) in kept.iter().take(SAMPLE_FOLDERS) {
        if let Some(verdict) = by_uids(source, steps, index, record).await? {
            return Ok(verdict);
        }
    }
    let continues = |&(index, record): &(usize, &FollowedFolder)| {
        found[index].status.uid_next.zip(record.status.uid_next).is_none_or(|(now, then)| now >= then)
    };
    // Folders that two users have got in the same second can have one UIDVALIDITY.
    let has_new_inbox = renumbered.iter().any(|(_, record)| record.mailbox_name.is_inbox());
    if !kept.is_empty() && !has_new_inbox && kept.iter().all(continues) {
        return Ok(Likeness::Unproven);
    }
    for (index, record) in renumbered.into_iter().take(SAMPLE_FOLDERS) {
        if has_same_texts(source, steps, index, record).await? {
            return Ok(Likeness::Same);
        }
    }
    Ok(Likeness::Other)
}

/// Returns the first links of a folder to messages that the last pass has seen.
async fn listed_links(steps: &Steps<'_>, record: &FollowedFolder) -> anyhow::Result<Vec<(u64, Link)>> {
    let mut next = Some(0);
    while let Some(mut links) = steps.next_links(record.id, &mut next).await? {
        links.retain(|(_, link)| link.presence == Presence::Listed && !link.is_erased());
        if !links.is_empty() {
            return Ok(links);
        }
    }
    Ok(Vec::new())
}

/// Compares messages with the copies of their UIDs. Returns `None` if the folder no longer has them.
async fn by_uids(
    source: &mut dyn MailSource,
    steps: &Steps<'_>,
    folder: usize,
    record: &FollowedFolder,
) -> anyhow::Result<Option<Likeness>> {
    let mut links = listed_links(steps, record).await?;
    links.truncate(SAMPLE_CHOICE);
    links.compact_sort_by_key(|(_, link)| link.octets);
    let small = links.partition_point(|(_, link)| link.octets <= SAMPLE_OCTETS);
    links.truncate(small.clamp(1, SAMPLE_MESSAGES));
    let listed = links.iter().map(|(position, link)| ListedMessage {
        identity: Identity::Source(link.copy),
        folder,
        position: *position,
        size_octets: link.octets,
    });
    let read = source.read(&listed.collect::<Vec<_>>()).await?;
    let mut votes = Vec::new();
    for ((_, link), message) in links.iter().zip(read) {
        let Some(Ok(message)) = message else { continue };
        let hashes = text::hashes(&message.text);
        // The copy may be another delivery of the message.
        let alias = text::hash(&[b"alias", &hashes.essence.unwrap_or(hashes.content).0]);
        if let [Some(copy), aliased] = steps.target.look_up(&[link.copy, alias]).await?[..] {
            votes.push(copy == hashes.content || aliased == Some(copy));
        }
    }
    let is_same = 2 * votes.iter().filter(|vote| **vote).count() > votes.len();
    Ok((!votes.is_empty()).then_some(if is_same { Likeness::Same } else { Likeness::Other }))
}

/// Returns whether the oldest messages of a folder with a new UIDVALIDITY are those from before.
async fn has_same_texts(
    source: &mut dyn MailSource,
    steps: &Steps<'_>,
    folder: usize,
    record: &FollowedFolder,
) -> anyhow::Result<bool> {
    let copies: Vec<ImportId> =
        listed_links(steps, record).await?.iter().map(|(_, link)| link.copy).collect();
    let contents = steps.target.look_up(&copies).await?;
    let mut listed = source.open(folder).await?;
    listed.retain(|one| one.size_octets <= steps.target.message_octets());
    listed.truncate(SAMPLE_MESSAGES.min(copies.len()));
    let mut known = 0;
    for one in &listed {
        if let Some(Some(Ok(message))) = source.read(&[*one]).await?.pop() {
            known += usize::from(contents.contains(&Some(text::hash(&[&message.text[..]]))));
        }
    }
    Ok(2 * known > listed.len())
}
