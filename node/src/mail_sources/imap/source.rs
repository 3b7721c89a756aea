//! An account on an IMAP server as a source of mail.

use std::collections::HashMap;
use std::fmt::Write as _;

use anyhow::Context as _;
use async_trait::async_trait;
use sterna_gateway::message::date;
use sterna_storage::types::Timestamp;

use super::connection::{Connection, ImapError, ImapServer};
use super::folders::{self, ImapFolder};
use super::response::Value;
use super::session::Session;
use crate::mail_sources::source::{
    Identity, ListedMessage, MailSource, SourceFolder, SourceMessage, Unreadable,
};
use crate::mail_sources::text;

/// An account on an IMAP server.
pub(crate) struct ImapSource {
    session: Session,
    folders: Vec<ImapFolder>,
    opened: String,
}

impl ImapSource {
    /// Connects and logs in. Messages of more than `limit_octets` are listed, but not read.
    pub(crate) async fn connect(server: ImapServer, limit_octets: u64) -> anyhow::Result<Self> {
        // The limit is doubled, because a message can be longer than the size that the server reports.
        let session = Session::start(server, limit_octets.saturating_mul(2)).await?;
        Ok(Self { session, folders: Vec::new(), opened: String::new() })
    }

    /// Reads messages with one command. After a lost connection, only the messages that have not arrived yet
    /// are requested. Messages that were deleted after they were listed are missing from the result.
    async fn fetch(&mut self, messages: &[ListedMessage]) -> anyhow::Result<HashMap<u32, SourceMessage>> {
        let mut found = HashMap::new();
        let fetch = async |connection: &mut Connection| {
            let uids = messages.iter().map(|message| message.position as u32);
            let uids = sequence_set(uids.filter(|uid| !found.contains_key(uid)));
            if uids.is_empty() {
                return Ok(());
            }
            let command = format!("UID FETCH {uids} (UID FLAGS INTERNALDATE BODY.PEEK[])");
            connection.command_each("FETCH", &command, |values| found.extend(message(&values))).await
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
        self.folders = self.session.run(async |connection| folders::list(connection).await).await?;
        Ok(self.folders.iter().map(|one| one.folder.clone()).collect())
    }

    async fn open(&mut self, folder: usize) -> anyhow::Result<Vec<ListedMessage>> {
        self.opened = self.folders.get(folder).context("no such folder")?.name.clone();
        let (uid_validity, messages) = self.session.examine(&self.opened).await?;
        if messages == 0 {
            return Ok(Vec::new());
        }
        let command = "UID FETCH 1:* (UID RFC822.SIZE)";
        let fetch = async |connection: &mut Connection| {
            let mut sizes: Vec<(u32, u64)> = Vec::new();
            let each = |values: Vec<Value>| {
                let items = items(&values);
                let number = |name| items.get(name).and_then(|value| value.number::<u64>());
                sizes
                    .extend(number("UID").and_then(|uid| u32::try_from(uid).ok()).zip(number("RFC822.SIZE")));
            };
            connection.command_each("FETCH", command, each).await.map(|()| sizes)
        };
        let sizes = self.session.run(fetch).await?;
        let server = self.session.server();
        let names = [server.host.as_str(), &server.login, &self.opened].map(str::as_bytes);
        let listed = |(uid, size_octets): (u32, u64)| {
            let numbers = [uid_validity, uid].map(u32::to_le_bytes);
            let parts = [&b"imap"[..], names[0], names[1], names[2], &numbers[0], &numbers[1]];
            ListedMessage {
                identity: Identity::Source(text::hash(&parts)),
                position: uid.into(),
                size_octets,
            }
        };
        let mut listed: Vec<_> = sizes.into_iter().map(listed).collect();
        listed.sort_unstable_by_key(|message| message.position);
        listed.dedup_by_key(|message| message.position);
        Ok(listed)
    }

    async fn read(
        &mut self,
        messages: &[ListedMessage],
    ) -> anyhow::Result<Vec<Option<Result<SourceMessage, Unreadable>>>> {
        let all = self.fetch(messages).await;
        let mut found = match all {
            Ok(found) => found,
            // A single message may have caused the refusal, so each message is read separately below.
            Err(error) if error.downcast_ref::<ImapError>().is_some_and(is_refusal) => HashMap::new(),
            Err(error) => return Err(error),
        };
        let mut results = Vec::with_capacity(messages.len());
        for message in messages {
            let uid = message.position as u32;
            if let Some(text) = found.remove(&uid) {
                results.push(Some(Ok(text)));
                continue;
            }
            results.push(match self.fetch(std::slice::from_ref(message)).await {
                Ok(mut found) => found.remove(&uid).map(Ok),
                Err(error) if error.downcast_ref::<ImapError>().is_some_and(is_refusal) => {
                    Some(Err(Unreadable { name: self.name(message), reason: error.to_string() }))
                }
                Err(error) => return Err(error),
            });
        }
        let empty = |message: &SourceMessage| message.text.is_empty();
        for (message, result) in messages.iter().zip(&mut results) {
            if matches!(result, Some(Ok(text)) if empty(text)) {
                let reason = "the server returned no text".to_owned();
                *result = Some(Err(Unreadable { name: self.name(message), reason }));
            }
        }
        Ok(results)
    }

    fn name(&self, message: &ListedMessage) -> String {
        format!("{}, UID {}", self.opened, message.position)
    }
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
