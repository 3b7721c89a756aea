//! Finds files (blobs) by their identifiers (RFC 8620 §6). A file is a message, a part of a message, or an
//! upload.
//!
//! | file | identifier |
//! | --- | --- |
//! | message | `B`, then the digits of its Email id |
//! | upload | `U`, then the mailbox id and the UID under which the store retains the upload |
//! | Sieve script | `V`, then the digits of its id and of the hash of its text |
//! | part of a message | the message's identifier, then `_` and a part number for each level of nesting |
//! | [unwrapped](sterna_gateway_message::unwrap) message | the message's identifier, then `_u` |
//!
//! An identifier reaches the messages that `Email/get` shows to the user in the named account, and the user's
//! own uploads, which are stored in the user's account whichever account is named. It does not reach deleted
//! mail that the store retains.

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use data_encoding::HEXLOWER;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use sterna_gateway_message::transfer_encoding::{Decoder, decode_part};
use sterna_gateway_message::{Part, Summary, unwrap};
use sterna_gateway_net::budget::Budget;
use sterna_gateway_sieve::SIEVE_SCRIPT_OCTETS;
use sterna_node_mailbox::body_stream;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::message_loader::{MessageLoader, MessageRecords};
use sterna_storage_bodies::BodyWriter;
use sterna_storage_directory::{ACCOUNT_SCRIPTS, Directory, ScriptId};
use sterna_storage_mail::mailstore::{MailStore, MailboxName, MessageMetadata, MessageReader, NewMessage};
use sterna_storage_types::{AccountId, Error, Flags, MailboxId, ModSeq, Result, Timestamp, Uid};

use super::emails::EmailFinder;
use super::folders::Viewer;
use crate::protocol::error::MethodResult;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::request_budget::{Held, RequestBudget, in_pieces};

/// Maximum number of nested parts in a blob id. Parts are nested when, for example, an attached message has
/// an attachment of its own.
const JMAP_BLOB_LEVELS: usize = 8;

/// Stands for the unwrapped message among the numbers of parts.
const UNWRAPPED: usize = usize::MAX;

/// Memory of an upload in progress: a frame of plain text, and the frames that wait for the commit.
pub(crate) const UPLOAD_BUFFER_OCTETS: usize = 512 << 10;

/// Identifier of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BlobId {
    pub(crate) source: BlobSource,
    /// Numbers of parts, outermost first.
    parts: Vec<usize>,
}

/// The message or upload that contains a file. The file is either the whole source or one of its parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BlobSource {
    Message(EmailId),
    Upload(MailboxId, Uid),
    /// A Sieve script: its id, then the hash of its text. It has no parts.
    Script([u8; 16]),
}

impl BlobId {
    pub(crate) fn message(id: EmailId) -> Self {
        Self { source: BlobSource::Message(id), parts: Vec::new() }
    }

    pub(crate) fn script(id: ScriptId, text: &str) -> Self {
        let mut name = *blake3::hash(text.as_bytes()).as_bytes().first_chunk::<16>().expect("32 octets");
        name[..id.len()].copy_from_slice(&id);
        Self { source: BlobSource::Script(name), parts: Vec::new() }
    }

    fn upload(mailbox: MailboxId, uid: Uid) -> Self {
        Self { source: BlobSource::Upload(mailbox, uid), parts: Vec::new() }
    }

    /// Returns the identifier of the message of which this is a part.
    pub(crate) fn container(&self) -> Option<Self> {
        self.parts.split_last().map(|(_, outer)| Self { source: self.source, parts: outer.to_vec() })
    }

    /// Returns whether the identifier names a whole message or upload, as opposed to a part.
    pub(crate) fn is_whole(&self) -> bool {
        self.parts.is_empty()
    }
}

impl fmt::Display for BlobId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.source {
            BlobSource::Message(id) => write!(f, "B{}", id.digits())?,
            BlobSource::Upload(mailbox, uid) => write!(f, "U{}-{uid}", mailbox.0)?,
            BlobSource::Script(name) => write!(f, "V{}", HEXLOWER.encode_display(&name))?,
        }
        self.parts.iter().try_for_each(|part| match *part {
            UNWRAPPED => f.write_str("_u"),
            part => write!(f, "_{part}"),
        })
    }
}

impl FromStr for BlobId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut parts = text.split('_');
        let source = parts.next().unwrap_or_default();
        let source = if let Some(digits) = source.strip_prefix('B') {
            BlobSource::Message(EmailId::from_digits(digits).ok_or(())?)
        } else if let Some(digits) = source.strip_prefix('V') {
            BlobSource::Script(HEXLOWER.decode(digits.as_bytes()).map_err(drop)?.try_into().map_err(drop)?)
        } else {
            let (mailbox, uid) = source.strip_prefix('U').and_then(|rest| rest.split_once('-')).ok_or(())?;
            let uid = uid.parse().ok().and_then(Uid::new).ok_or(())?;
            BlobSource::Upload(MailboxId(mailbox.parse().map_err(|_| ())?), uid)
        };
        let parts =
            parts.take(JMAP_BLOB_LEVELS).map(|part| if part == "u" { Ok(UNWRAPPED) } else { part.parse() });
        let id = Self { source, parts: parts.collect::<Result<_, _>>().map_err(|_| ())? };
        // A file has one identifier, so that repetitions in a list can be recognized.
        if id.to_string() == text { Ok(id) } else { Err(()) }
    }
}

/// A file that can be read.
pub(crate) enum Blob {
    /// A range of a stored message, with the decoder for its transfer encoding.
    Stored { reader: MessageReader, range: std::ops::Range<u64>, decoder: Decoder },
    /// A file in memory, which stays charged until it is dropped.
    Loaded(Bytes),
}

/// Opens files of an account.
#[derive(Clone, Copy)]
pub(crate) struct BlobReader<'c> {
    pub(crate) context: MailboxContext<'c>,
    pub(crate) directory: &'c Directory,
    pub(crate) viewer: Viewer,
    /// Maps each creation id to the identifier of the object that the request has created under that id.
    pub(crate) created: &'c HashMap<String, String>,
    pub(crate) budget: &'c RequestBudget,
}

/// Charges the memory for parsing a message, and for its encoded summary.
pub(crate) async fn hold_summary(budget: &RequestBudget, message: &[u8]) -> MethodResult<Held> {
    /// Two octets of a header can be an address that takes a hundred.
    const OCTETS_PER_OCTET: usize = 50;
    /// The parser limits the numbers of parts and of addresses.
    const MAX_STRUCTURE_OCTETS: usize = 24 << 20;
    budget.hold(message.len() + MAX_STRUCTURE_OCTETS.min(message.len() * OCTETS_PER_OCTET)).await
}

/// Returns the unwrapped form of a message. It stays charged until it is dropped.
pub(crate) async fn unwrapped(budget: &RequestBudget, message: &[u8]) -> MethodResult<Bytes> {
    let _parsed = hold_summary(budget, message).await?;
    let held = budget.hold(unwrap::memory_octets(message.len())).await?;
    Ok(held.attach(unwrap::unwrapped(message)))
}

/// Finishes `writer`, and stores its content as an upload of the account.
pub(crate) async fn store_upload(
    store: &MailStore,
    account: AccountId,
    writer: BodyWriter,
) -> Result<BlobId> {
    let file = NewMessage {
        body: writer.finish().await?.into(),
        local_header: Bytes::new(),
        summary: Bytes::new(),
        flags: Flags::default(),
        internal_date: Timestamp::now(),
    };
    let inbox = store.mailbox_id(account, &MailboxName::inbox()).await?;
    Ok(BlobId::upload(inbox, store.retain(account, inbox, file).await?))
}

impl BlobReader<'_> {
    /// Parses an identifier. Also accepts a creation id with the prefix `#` (RFC 9404 §4.1).
    pub(crate) fn id(&self, text: &str) -> Option<BlobId> {
        ids::resolve(self.created, text)?.parse().ok()
    }

    /// Opens a file. Returns `None` if it does not exist.
    pub(crate) async fn open(&self, id: &BlobId) -> MethodResult<Option<Blob>> {
        self.budget.pause().await;
        if let BlobSource::Script(_) = id.source {
            return self.script(id).await;
        }
        let Some(record) = self.record(id).await? else { return Ok(None) };
        let reader = self.context.store.read(&record).await?;
        let Some((first, inner)) = id.parts.split_first() else {
            return Ok(Some(Blob::whole(reader)));
        };
        if *first == UNWRAPPED {
            return Box::pin(self.open_within(Blob::whole(reader), &id.parts)).await;
        }
        let account = record.account;
        let mailbox = record.mailbox;
        let added = u64::from(record.local_header_octets);
        let message = MessageRecords { uid: record.uid, record: Some(record), summary: None };
        let loader = MessageLoader { context: self.context, account, mailbox };
        let Some(loaded) = loader.summary(&message).await? else { return Ok(None) };
        let summary = loaded.get()?;
        let Some(part) = summary.structure.parts().get(*first) else { return Ok(None) };
        let range = part.body.start + added..part.body.end + added;
        let decoder = Decoder::new(&part.encoding).unwrap_or_else(Decoder::identity);
        Box::pin(self.open_within(Blob::Stored { reader, range, decoder }, inner)).await
    }

    /// Opens a nested part of a file. `numbers` begin with the outermost.
    async fn open_within(&self, mut blob: Blob, numbers: &[usize]) -> MethodResult<Option<Blob>> {
        for number in numbers {
            let octets = self.load(blob).await?;
            if *number == UNWRAPPED {
                blob = Blob::Loaded(unwrapped(self.budget, &octets).await?);
                continue;
            }
            let _parsed = hold_summary(self.budget, &octets).await?;
            let summary = Summary::from_message(&octets);
            let Some(part) = summary.structure.parts().get(*number) else { return Ok(None) };
            let held = self.budget.hold(part.octets() as usize).await?;
            blob = Blob::Loaded(held.attach(content(part, &octets)));
        }
        Ok(Some(blob))
    }

    /// Opens a Sieve script of the user, as long as its text is unchanged.
    async fn script(&self, id: &BlobId) -> MethodResult<Option<Blob>> {
        let mut held = self.budget.hold(2 * ACCOUNT_SCRIPTS * SIEVE_SCRIPT_OCTETS).await?;
        let mut scripts = self.directory.script_set(self.viewer.user).await?.scripts.into_values();
        let Some(script) = scripts.find(|script| BlobId::script(script.id, &script.text) == *id) else {
            return Ok(None);
        };
        held.shrink_to(script.text.len());
        Ok(Some(Blob::Loaded(held.attach(script.text.into_bytes()))))
    }

    /// Returns the metadata of the message or upload that contains the file, or `None` if there is none.
    pub(crate) async fn record(&self, id: &BlobId) -> MethodResult<Option<MessageMetadata>> {
        match id.source {
            BlobSource::Script(_) => Ok(None),
            BlobSource::Message(email) => {
                let mut finder = EmailFinder::new(self.context.store, self.viewer, self.budget.clone());
                Ok(finder.find(&[email]).await?.pop().flatten().map(|email| email.record))
            }
            BlobSource::Upload(mailbox, uid) => {
                match self.context.store.record_with_expunged(self.viewer.user, mailbox, uid).await {
                    // Every message that was ever in a mailbox has a MODSEQ.
                    Ok(record) => Ok(Some(record).filter(|record| record.modseq == ModSeq(0))),
                    Err(Error::NotFound(_)) => Ok(None),
                    Err(error) => Err(error.into()),
                }
            }
        }
    }

    /// Reads a file into memory. The memory stays charged until the result is dropped.
    pub(crate) async fn load(&self, blob: Blob) -> MethodResult<Bytes> {
        match blob {
            Blob::Loaded(octets) => Ok(octets),
            stored => self.load_owned(stored).await.map(|(octets, held)| held.attach(octets)),
        }
    }

    /// Like [`Self::load`], but returns the octets and their charge separately.
    pub(crate) async fn load_owned(&self, blob: Blob) -> MethodResult<(Vec<u8>, Held)> {
        let (reader, range, mut decoder) = match blob {
            Blob::Loaded(octets) => {
                return self.budget.hold(octets.len()).await.map(|held| (octets.to_vec(), held));
            }
            Blob::Stored { reader, range, decoder } => (reader, range, decoder),
        };
        let octets = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
        let mut held = self.budget.hold(octets).await?;
        let mut content = Vec::with_capacity(octets);
        let mut stream = body_stream::begin(&reader, range, self.context.budget).await?;
        while let Some(piece) = stream.try_next().await? {
            decoder.push(&piece, &mut content);
            self.budget.pause().await;
        }
        decoder.finish(&mut content);
        content.shrink_to_fit();
        held.shrink_to(content.len());
        Ok((content, held))
    }
}

fn content(part: &Part<'_>, message: &[u8]) -> Vec<u8> {
    let body = message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
    decode_part(&part.encoding, body).unwrap_or_else(|| body.to_vec())
}

impl Blob {
    /// Returns a whole message or upload.
    fn whole(reader: MessageReader) -> Self {
        Self::Stored { range: 0..reader.len(), reader, decoder: Decoder::identity() }
    }

    /// Returns the exact length of the file, if that is known without decoding the whole file.
    pub(crate) fn octets(&self) -> Option<u64> {
        match self {
            Self::Stored { range, decoder, .. } => decoder.is_identity().then(|| range.end - range.start),
            Self::Loaded(octets) => Some(octets.len() as u64),
        }
    }

    /// Returns the length of the file before it is decoded.
    pub(crate) fn stored_octets(&self) -> u64 {
        match self {
            Self::Stored { range, .. } => range.end - range.start,
            Self::Loaded(octets) => octets.len() as u64,
        }
    }

    /// Returns a stream of the file's content. The call waits until the first octets of the file are loaded.
    pub(crate) async fn stream(self, budget: &Budget) -> Result<BoxStream<'static, Result<Bytes>>> {
        let (reader, range, decoder) = match self {
            Self::Loaded(octets) => return Ok(stream::iter(in_pieces(octets).map(Ok)).boxed()),
            Self::Stored { reader, range, decoder } => (reader, range, decoder),
        };
        let encoded = body_stream::begin(&reader, range, budget).await?;
        if decoder.is_identity() {
            return Ok(encoded);
        }
        let decoded = stream::try_unfold((encoded, Some(decoder)), |(mut encoded, decoder)| async move {
            let Some(mut decoder) = decoder else { return Ok(None) };
            let mut out = Vec::new();
            match encoded.try_next().await? {
                Some(piece) => {
                    decoder.push(&piece, &mut out);
                    Ok::<_, Error>(Some((Bytes::from(out), (encoded, Some(decoder)))))
                }
                None => {
                    decoder.finish(&mut out);
                    Ok(Some((Bytes::from(out), (encoded, None))))
                }
            }
        });
        Ok(decoded.boxed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blob_identifiers_round_trip() {
        let email = "0123456789abcdef".repeat(3);
        for text in [format!("B{email}"), format!("B{email}_2_0"), "U5-17".to_owned(), "U5-17_u_3".to_owned()]
        {
            let id: BlobId = text.parse().expect("valid");
            assert_eq!((id.to_string(), id.is_whole()), (text.clone(), !text.contains('_')));
        }
        let deep = format!("U5-17{}", "_1".repeat(JMAP_BLOB_LEVELS + 1));
        for wrong in ["", "B", "U5", "U5-0", "U-5-1", "U5-17_", "U5-17_x", "T1", "U05-17", "U5-17_+1", &deep]
        {
            assert!(wrong.parse::<BlobId>().is_err(), "{wrong}");
        }
    }
}
