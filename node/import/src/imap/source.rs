//! An account on an IMAP server as a source of mail.

use std::collections::{BTreeMap, HashMap};
use std::fmt::Write as _;

use anyhow::Context as _;
use async_trait::async_trait;
use sterna_gateway_message::date;
use sterna_storage_types::{Timestamp, boxed};

use super::connection::{Connection, ImapError, ImapServer};
use super::folders::{self, Listing};
use super::notice::is_notice;
use super::response::Value;
use super::session::Session;
use crate::source::{
    Identity, ListedMessage, MailSource, SourceFlags, SourceFolder, SourceMessage, Unreadable,
};
use crate::text;

/// Capability of Gmail, whose folders are labels: a message can be in several, or only in All Mail.
const GMAIL: &str = "X-GM-EXT-1";

/// How often a folder is listed if the list is shorter than the folder. Mail may have been deleted meanwhile.
const LIST_ATTEMPTS: usize = 3;

const NO_TEXT: &str = "the server returned no text";

/// What the server lists about a message.
#[derive(Default)]
struct Entry {
    size_octets: u64,
    /// Gmail's `X-GM-MSGID`.
    gmail_id: Option<u64>,
}

/// An account on an IMAP server.
pub struct ImapSource {
    session: Session,
    folders: Listing,
    is_gmail: bool,
    opened: String,
    /// The messages of the open folder, by UID.
    entries: BTreeMap<u32, Entry>,
    unlisted: u64,
}

#[boxed]
impl ImapSource {
    /// Connects and logs in. Messages of more than `limit_octets` are listed, but not read.
    pub async fn connect(server: ImapServer, limit_octets: u64) -> anyhow::Result<Self> {
        // The limit is doubled, because a message can be longer than the size that the server reports.
        // A node has no memory for what it would refuse anyway.
        let factor = if server.guard.is_some() { 1 } else { 2 };
        let session = Session::start(server, limit_octets.saturating_mul(factor)).await?;
        let (folders, opened, entries) = Default::default();
        Ok(Self { session, folders, is_gmail: false, opened, entries, unlisted: 0 })
    }

    /// Lists the messages of the open folder that have these UIDs.
    async fn list(&mut self, uids: &str) -> anyhow::Result<BTreeMap<u32, Entry>> {
        let gmail_id = if self.is_gmail { " X-GM-MSGID" } else { "" };
        let command = format!("UID FETCH {uids} (UID RFC822.SIZE{gmail_id})");
        let fetch = async |connection: &mut Connection| {
            let mut entries: BTreeMap<u32, Entry> = BTreeMap::new();
            let each = |values: Vec<Value>| {
                let items = items(&values);
                let number = |name| items.get(name).and_then(|value| value.number::<u64>());
                let Some(uid) = items.get("UID").and_then(|uid| uid.number()) else { return };
                // A message can have several responses, and may lack a size.
                let entry = entries.entry(uid).or_default();
                entry.size_octets = number("RFC822.SIZE").unwrap_or(entry.size_octets);
                entry.gmail_id = number("X-GM-MSGID").or(entry.gmail_id);
            };
            connection.command_each("FETCH", &command, each).await.map(|()| entries)
        };
        self.session.run(fetch).await
    }

    /// Reads one message. Returns `None` only if the server no longer lists it.
    async fn fetch_one(
        &mut self,
        message: &ListedMessage,
    ) -> anyhow::Result<Option<Result<SourceMessage, String>>> {
        let uid = message.position as u32;
        if let Some(found) = self.fetch(std::slice::from_ref(message)).await?.remove(&uid) {
            return Ok(Some(Ok(found)));
        }
        let exists = self.list(&uid.to_string()).await?.contains_key(&uid);
        Ok(exists.then(|| Err(NO_TEXT.to_owned())))
    }

    /// Reads messages with one command. After a lost connection, only the messages that have not arrived yet
    /// are requested. Messages that were deleted after they were listed are missing from the result.
    async fn fetch(&mut self, messages: &[ListedMessage]) -> anyhow::Result<HashMap<u32, SourceMessage>> {
        let mut found: HashMap<u32, SourceMessage> = HashMap::new();
        let fetch = async |connection: &mut Connection| {
            let uids = messages.iter().map(|message| message.position as u32);
            let uids = sequence_set(uids.filter(|uid| !found.contains_key(uid)));
            if uids.is_empty() {
                return Ok(());
            }
            let command = format!("UID FETCH {uids} (UID FLAGS INTERNALDATE BODY.PEEK[])");
            let is_requested = |uid: u32| messages.iter().any(|one| one.position == u64::from(uid));
            let each =
                |values: Vec<Value>| found.extend(message(&values).filter(|(uid, _)| is_requested(*uid)));
            connection.command_each("FETCH", &command, each).await
        };
        self.session.run(fetch).await?;
        Ok(found)
    }
}

/// Returns the items of a FETCH response.
fn items(values: &[Value]) -> HashMap<String, &Value> {
    let is_fetch = values.get(2).is_some_and(|kind| kind.text().eq_ignore_ascii_case("FETCH"));
    let items = values.get(3).filter(|_| is_fetch).map(Value::list).unwrap_or_default();
    items.chunks_exact(2).map(|pair| (pair[0].text().to_ascii_uppercase(), &pair[1])).collect()
}

/// Returns a message with its UID. Returns `None` if the response has no message text, for example if it only
/// reports a changed flag.
fn message(values: &[Value]) -> Option<(u32, SourceMessage)> {
    let items = items(values);
    let uid = items.get("UID")?.number()?;
    let text = items.get("BODY[]")?.octets()?.to_vec();
    let flags = items.get("FLAGS").map(|flags| flags.list().iter().map(Value::text).collect());
    let received = items.get("INTERNALDATE").and_then(|date| internal_date(&date.text()));
    let internal_date = received.or_else(|| text::received_date(&text)).unwrap_or(Timestamp::from_secs(0));
    Some((uid, SourceMessage { flags: flags.unwrap_or_default(), internal_date, text: text::storable(text) }))
}

/// Parses `17-Jul-1996 02:44:25 -0700`.
fn internal_date(text: &str) -> Option<Timestamp> {
    let (day, time) = text.trim().split_once(' ')?;
    date::timestamp(format!("{} {time}", day.replace('-', " ")).as_bytes())
}

/// Formats numbers as an IMAP `sequence-set` (RFC 9051 §9). The numbers must be in ascending order.
fn sequence_set(numbers: impl Iterator<Item = u32>) -> String {
    let mut ranges: Vec<(u32, u32)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if *last + 1 == number => *last = number,
            _ => ranges.push((number, number)),
        }
    }
    let mut text = String::new();
    for (first, last) in ranges {
        let comma = if text.is_empty() { "" } else { "," };
        let range = if first == last { format!("{first}") } else { format!("{first}:{last}") };
        write!(text, "{comma}{range}").expect("writing to memory cannot fail");
    }
    text
}

#[async_trait(?Send)]
impl MailSource for ImapSource {
    async fn folders(&mut self) -> anyhow::Result<Vec<SourceFolder>> {
        let list =
            async |connection: &mut Connection| Ok((folders::list(connection).await?, connection.can(GMAIL)));
        (self.folders, self.is_gmail) = self.session.run(list).await?;
        Ok(self.folders.own.iter().map(|one| one.folder.clone()).collect())
    }

    fn warnings(&self) -> Vec<String> {
        let Listing { own, foreign } = &self.folders;
        let mut warnings = Vec::new();
        if let Some(first) = foreign.first() {
            let count = foreign.len();
            warnings
                .push(format!("left out: {count} shared folders or folders of other users, such as {first}"));
        }
        if self.is_gmail && !own.iter().any(|one| one.folder.special_use.as_deref() == Some("\\All")) {
            warnings.push(
                "Gmail hides All Mail, so archived mail without a label is left out: turn on \"Show in IMAP\" for \
                 it in Gmail's settings, and run the import again"
                    .to_owned(),
            );
        }
        warnings
    }

    async fn open(&mut self, folder: usize) -> anyhow::Result<Vec<ListedMessage>> {
        self.session.begin_step();
        self.opened = self.folders.own.get(folder).context("no such folder")?.name.clone();
        let mut uid_validity = 0;
        for _ in 0..LIST_ATTEMPTS {
            let messages;
            (uid_validity, messages) = self.session.examine(&self.opened).await?;
            self.entries = if messages == Some(0) { BTreeMap::new() } else { self.list("1:*").await? };
            self.unlisted = messages.unwrap_or(0).saturating_sub(self.entries.len() as u64);
            if self.unlisted == 0 {
                break;
            }
        }
        let server = self.session.server();
        let names = [server.host.as_str(), &server.login, &self.opened].map(str::as_bytes);
        let listed = |(uid, entry): (&u32, &Entry)| {
            let numbers = [uid_validity, *uid].map(u32::to_le_bytes);
            let parts = [&b"imap"[..], names[0], names[1], names[2], &numbers[0], &numbers[1]];
            ListedMessage {
                identity: Identity::Source(text::hash(&parts)),
                position: (*uid).into(),
                size_octets: entry.size_octets,
            }
        };
        Ok(self.entries.iter().map(listed).collect())
    }

    fn unlisted(&self) -> u64 {
        self.unlisted
    }

    fn account_wide_id(&self, message: &ListedMessage) -> Option<u64> {
        self.entries.get(&(message.position as u32))?.gmail_id
    }

    async fn read(
        &mut self,
        messages: &[ListedMessage],
    ) -> anyhow::Result<Vec<Option<Result<SourceMessage, Unreadable>>>> {
        self.session.begin_step();
        let all = self.fetch(messages).await;
        let mut found = match all {
            Ok(found) => found,
            // A single message may have caused the refusal, so each message is read separately below.
            Err(error) if error.downcast_ref::<ImapError>().is_some_and(is_refusal) => HashMap::new(),
            Err(error) => return Err(error),
        };
        let mut results = Vec::with_capacity(messages.len());
        for message in messages {
            let read = match found.remove(&(message.position as u32)) {
                Some(found) => Some(Ok(found)),
                None => match self.fetch_one(message).await {
                    Err(error) if error.downcast_ref::<ImapError>().is_some_and(is_refusal) => {
                        Some(Err(error.to_string()))
                    }
                    read => read?,
                },
            };
            let unreadable = |reason| Unreadable { name: self.name(message), reason };
            results.push(read.map(|read| read.and_then(check).map_err(unreadable)));
        }
        Ok(results)
    }

    async fn flags(&mut self, messages: &[ListedMessage]) -> anyhow::Result<SourceFlags> {
        self.session.begin_step();
        let uids = sequence_set(messages.iter().map(|message| message.position as u32));
        let command = format!("UID FETCH {uids} (UID FLAGS)");
        let fetch = async |connection: &mut Connection| {
            let mut found: HashMap<u64, Vec<String>> = HashMap::new();
            let each = |values: Vec<Value>| {
                let items = items(&values);
                if let Some(uid) = items.get("UID").and_then(|uid| uid.number::<u64>())
                    && let Some(flags) = items.get("FLAGS")
                    && messages.iter().any(|one| one.position == uid)
                {
                    found.insert(uid, flags.list().iter().map(Value::text).collect());
                }
            };
            connection.command_each("FETCH", &command, each).await.map(|()| found)
        };
        let fetched = self.session.run(fetch).await;
        match fetched {
            Err(error) if error.downcast_ref::<ImapError>().is_some_and(is_refusal) => {
                Ok(Err(Unreadable { name: format!("{}, flags", self.opened), reason: error.to_string() }))
            }
            other => other.map(Ok),
        }
    }

    fn name(&self, message: &ListedMessage) -> String {
        format!("{}, UID {}", self.opened, message.position)
    }
}

/// Fails if what the server returned is not the message.
fn check(message: SourceMessage) -> Result<SourceMessage, String> {
    if message.text.is_empty() {
        return Err(NO_TEXT.to_owned());
    }
    if is_notice(&message.text) {
        return Err("Exchange cannot convert this item, and returned a notice in its place".to_owned());
    }
    Ok(message)
}

fn is_refusal(error: &ImapError) -> bool {
    matches!(error, ImapError::Refused { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uids_are_sent_as_ranges() {
        assert_eq!(sequence_set([1, 2, 3, 7, 9, 10].into_iter()), "1:3,7,9:10");
    }

    #[test]
    fn internal_dates_parse() {
        assert_eq!(internal_date("17-Jul-1996 02:44:25 -0700"), Some(Timestamp::from_secs(837_596_665)));
        assert_eq!(internal_date(" 1-Jan-1970 00:00:10 +0000"), Some(Timestamp::from_secs(10)));
        assert_eq!(internal_date("NIL"), None);
    }
}
