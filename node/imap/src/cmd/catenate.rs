//! Resolves the URLs by which APPEND with CATENATE refers to parts of stored messages (RFC 4469, RFC 5092).

use std::num::{NonZeroU32, NonZeroU64};

use futures::TryStreamExt as _;
use sterna_gateway_net::budget::Budget;
use sterna_node_mailbox::message_loader::{MessageLoader, MessageRecords};
use sterna_node_mailbox::{body_stream, mailbox_name};
use sterna_storage_mail::mailstore::{MessageMetadata, MessageReader};
use sterna_storage_types::{Error, MailboxKey, Uid};

use super::context::CommandContext;
use super::section::{self, Content};
use crate::codec::command::{Partial, Section};
use crate::codec::cursor::Cursor;
use crate::response::{CommandError, CommandResult, StatusResponse};
use crate::session::requirements::Requirements;

/// A message or a part of it that a URL names.
#[derive(Debug, Default, PartialEq, Eq)]
struct PartUrl {
    /// Name of the mailbox; `None` means the open mailbox.
    mailbox: Option<String>,
    uid_validity: Option<u32>,
    uid: Option<NonZeroU32>,
    section: Section,
    partial: Option<Partial>,
}

/// A part that was found, and can be read.
pub(crate) struct FoundPart {
    reader: MessageReader,
    content: Content,
    partial: Option<Partial>,
}

impl FoundPart {
    /// Returns the size of the part.
    pub(crate) fn octets(&self) -> u64 {
        let range = match &self.content {
            Content::Absent => 0..0,
            Content::Generated(octets, _) => 0..octets.len() as u64,
            Content::Octets(range) => range.clone(),
        };
        let range = section::partial_range(range, self.partial);
        range.end - range.start
    }

    /// Appends the part to `message`. The caller has reserved memory for the part.
    pub(crate) async fn read(&self, message: &mut Vec<u8>, budget: &Budget) -> CommandResult<()> {
        match &self.content {
            Content::Absent => {}
            Content::Generated(octets, _) => {
                let range = section::partial_range(0..octets.len() as u64, self.partial);
                message.extend_from_slice(&octets[range.start as usize..range.end as usize]);
            }
            Content::Octets(range) => {
                let range = section::partial_range(range.clone(), self.partial);
                let mut pieces = body_stream::begin(&self.reader, range, budget).await?;
                while let Some(piece) = pieces.try_next().await? {
                    message.extend_from_slice(&piece);
                    tokio::task::consume_budget().await;
                }
            }
        }
        Ok(())
    }
}

/// Finds what a URL names. Fails with `NO [BADURL …]` if there is no such part, or the user may not read it.
pub(crate) async fn find(context: &mut CommandContext<'_>, url: &str) -> CommandResult<FoundPart> {
    let bad_url = || {
        let shown: String =
            url.chars().filter(|letter| !matches!(letter, ']' | '\r' | '\n' | '\0')).collect();
        StatusResponse::no(format!("BADURL {shown}"), "The URL names no part of a message")
    };
    let part = PartUrl::parse(url).ok_or_else(bad_url)?;
    match locate(context, part).await {
        Ok(Some(found)) => Ok(found),
        Ok(None) => Err(bad_url().into()),
        Err(CommandError::Refused(status)) if is_missing(&status) => Err(bad_url().into()),
        Err(error) => Err(error),
    }
}

fn is_missing(status: &StatusResponse) -> bool {
    matches!(status.code.as_deref(), Some("NONEXISTENT" | "NOPERM" | "CANNOT"))
}

async fn locate(context: &mut CommandContext<'_>, part: PartUrl) -> CommandResult<Option<FoundPart>> {
    let raw = part.mailbox.map(|name| mailbox_name::encode(&name, context.session.enabled.names()));
    if raw.is_none() && context.session.selected.is_none() {
        return Ok(None);
    }
    let mut granted = context.authorize(Requirements::of_url(raw.as_ref().map(String::as_bytes))).await?;
    let (mailbox, validity) = if raw.is_some() {
        let found = context.find(granted.named()?).await?;
        let counters = context.imap.store.status(found.path.account, found.mailbox).await?;
        (found.key(), counters.uid_validity)
    } else {
        let selected = context.session.selected();
        (selected.key(), selected.client_view.uid_validity)
    };
    let uid = part.uid.and_then(|uid| Uid::new(uid.get()));
    let Some(uid) = uid.filter(|_| part.uid_validity.is_none_or(|known| known == validity)) else {
        return Ok(None);
    };
    let store = &context.imap.store;
    let MailboxKey { account, mailbox } = mailbox;
    let record: MessageMetadata = match store.record(account, mailbox, uid).await {
        Ok(record) => record,
        Err(Error::NotFound(_)) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let reader = store.read(&record).await?;
    let prefix = u64::from(record.local_header_octets);
    let loader = MessageLoader { context: context.imap.mailboxes(), account, mailbox };
    let content = if section::needs_structure(&part.section) {
        let loaded = MessageRecords { uid, record: Some(record), summary: None };
        let Some(summarized) = loader.summary(&loaded).await? else { return Ok(None) };
        let summary = summarized.get()?;
        section::find(&part.section, Some(&summary.structure), &reader, prefix, &context.imap.budget).await?
    } else {
        section::find(&part.section, None, &reader, prefix, &context.imap.budget).await?
    };
    let is_absent = matches!(content, Content::Absent);
    Ok((!is_absent).then_some(FoundPart { reader, content, partial: part.partial }))
}

impl PartUrl {
    /// Parses `/mailbox;UIDVALIDITY=1/;UID=2/;SECTION=1.2/;PARTIAL=0.1024` (RFC 5092 §11), or such a URL
    /// without a mailbox.
    fn parse(url: &str) -> Option<Self> {
        let (mailbox, parameters) = match url.strip_prefix('/') {
            Some(rest) if !rest.starts_with(';') => rest.split_once("/;")?,
            rest => ("", rest.unwrap_or(url).strip_prefix(';')?),
        };
        let mut part = Self::default();
        if !mailbox.is_empty() {
            let (name, validity) = match mailbox.split_once(';') {
                Some((name, validity)) => (name, Some(value_of(validity, "UIDVALIDITY")?.parse().ok()?)),
                None => (mailbox, None),
            };
            (part.mailbox, part.uid_validity) = (Some(decoded(name)?), validity);
        }
        for parameter in parameters.split("/;") {
            if let Some(uid) = value_of(parameter, "UID") {
                part.uid = Some(uid.parse().ok()?);
            } else if let Some(section) = value_of(parameter, "SECTION") {
                part.section =
                    Cursor::new(format!("[{}]", decoded(section)?).as_bytes()).whole_section().ok()?;
            } else {
                let (offset, length) = match value_of(parameter, "PARTIAL")?.split_once('.') {
                    Some((offset, length)) => (offset, length.parse().ok()?),
                    None => (value_of(parameter, "PARTIAL")?, NonZeroU64::MAX),
                };
                part.partial = Some(Partial { offset: offset.parse().ok()?, length });
            }
        }
        Some(part)
    }
}

/// Returns the value of a parameter of the form `name=value`. The name is compared case-insensitively.
fn value_of<'p>(parameter: &'p str, name: &str) -> Option<&'p str> {
    let (found, value) = parameter.split_once('=')?;
    found.eq_ignore_ascii_case(name).then_some(value)
}

/// Decodes percent-encoding, such as `%20`.
fn decoded(text: &str) -> Option<String> {
    let mut pieces = text.split('%');
    let mut octets = pieces.next()?.as_bytes().to_vec();
    for piece in pieces {
        let (code, rest) = piece.split_at_checked(2).filter(|(code, _)| !code.starts_with('+'))?;
        octets.push(u8::from_str_radix(code, 16).ok()?);
        octets.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(octets).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_name_parts_of_messages() {
        let part = PartUrl::parse("/Drafts;UIDVALIDITY=385759045/;UID=20/;section=HEADER").expect("valid");
        assert_eq!((part.mailbox.as_deref(), part.uid_validity), (Some("Drafts"), Some(385_759_045)));
        assert!(part.uid == NonZeroU32::new(20) && part.section.text.is_some());
        let part = PartUrl::parse("/Gr%C3%BCn/%3B;UIDVALIDITY=1/;uid=2/;section=1.2.MIME/;partial=5.7");
        let part = part.expect("valid");
        assert_eq!((part.mailbox.as_deref(), part.section.part), (Some("Gr\u{fc}n/;"), vec![1, 2]));
        assert_eq!(part.partial.map(|partial| (partial.offset, partial.length.get())), Some((5, 7)));
        for (url, is_valid) in [
            ("/INBOX/;UID=1", true),
            (";UID=1/;SECTION=1", true),
            ("/;UID=1", true),
            ("", false),
            ("/", false),
            ("/INBOX", false),
            ("/INBOX;UIDVALIDITY=x/;UID=1", false),
            ("/INBOX/;UID=0", false),
            ("/INBOX/;UID=1/;SECTION=x", false),
            ("/INBOX/;UID=1;URLAUTH=anonymous", false),
            ("/INBOX/;UID=1/;PARTIAL=1.0", false),
            ("/%ff/;UID=1", false),
            ("imap://ann@example.org/INBOX/;UID=1", false),
        ] {
            assert_eq!(PartUrl::parse(url).is_some(), is_valid, "{url}");
        }
    }
}
