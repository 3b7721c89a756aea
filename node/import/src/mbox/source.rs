//! mbox files as a source of mail.

use std::collections::HashMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, bail};
use async_trait::async_trait;
use sterna_gateway_message::header;
use sterna_storage_types::Timestamp;

use super::folders::{self, MboxFile};
use super::quoting::Quoting;
use super::reader::{RawMessage, Reader};
use super::status;
use crate::source::{Identity, ListedMessage, MailSource, SourceFolder, SourceMessage, Unreadable};
use crate::text;

/// One or more mbox files.
pub struct Mbox {
    files: Vec<MboxFile>,
    quoting: Quoting,
    limit_octets: u64,
    opened: PathBuf,
}

impl Mbox {
    /// Opens a file, or all files below a folder. Messages above the limit are listed, but not read.
    pub fn open(path: &Path, quoting: Quoting, limit_octets: u64) -> anyhow::Result<Self> {
        Ok(Self { files: folders::find(path)?, quoting, limit_octets, opened: PathBuf::new() })
    }

    fn reader(&self, offset: u64) -> anyhow::Result<Reader<File>> {
        let context = || format!("opening {}", self.opened.display());
        let file = File::open(&self.opened).with_context(context)?;
        Reader::new(file, offset, self.quoting, self.limit_octets).with_context(context)
    }

    fn read_one(&self, message: &ListedMessage) -> anyhow::Result<SourceMessage> {
        const CHANGED: &str = "the file changed during the import: run the import again";
        let raw = self.reader(message.position)?.next()?.context(CHANGED)?;
        let date = raw.date;
        let (text, status) = finish(raw);
        if message.identity != Identity::Content(text::hash(&[&text])) {
            bail!(CHANGED);
        }
        let date = date.or_else(|| text::received_date(&text));
        let internal_date = match date {
            Some(date) => date,
            None => {
                let since = std::fs::metadata(&self.opened)?.modified()?.duration_since(UNIX_EPOCH);
                Timestamp::from_secs(since.unwrap_or_default().as_secs() as i64)
            }
        };
        Ok(SourceMessage { flags: status.flags, internal_date, text })
    }
}

fn finish(raw: RawMessage) -> (Vec<u8>, status::Status) {
    let mut text = raw.text;
    let status = status::take(&mut text);
    (text::storable(text), status)
}

/// Whether the message contains only internal data, as written by Pine or by the IMAP server of the
/// University of Washington at the start of a file.
fn is_internal(text: &[u8]) -> bool {
    let mut fields = header::fields(&text[..header::length(text)]);
    fields.any(|field| {
        field.is("Subject") && field.text().starts_with(b"DON'T DELETE THIS MESSAGE -- FOLDER INTERNAL DATA")
    })
}

#[async_trait(?Send)]
impl MailSource for Mbox {
    async fn folders(&mut self) -> anyhow::Result<Vec<SourceFolder>> {
        let folder = |file: &MboxFile| SourceFolder {
            levels: file.levels.clone(),
            unreadable: file.unreadable.map(str::to_owned),
            ..SourceFolder::default()
        };
        Ok(self.files.iter().map(folder).collect())
    }

    async fn open(&mut self, folder: usize) -> anyhow::Result<Vec<ListedMessage>> {
        self.opened = self.files.get(folder).context("no such folder")?.path.clone();
        let mut reader = self.reader(0)?;
        let mut listed = Vec::new();
        let mut large = HashMap::new();
        while let Some(raw) = reader.next().with_context(|| format!("reading {}", self.opened.display()))? {
            let position = raw.offset;
            let size_octets = raw.size_octets;
            let is_large = size_octets > self.limit_octets;
            let (text, status) = finish(raw);
            if status.is_removed || position == 0 && is_internal(&text) {
                continue;
            }
            let identity = if is_large {
                // The message is too large to be read, so it is identified by its size and its position among
                // the messages of that size.
                let count: &mut u64 = large.entry(size_octets).or_default();
                *count += 1;
                text::hash(&[b"large", &size_octets.to_le_bytes(), &count.to_le_bytes()])
            } else {
                text::hash(&[&text])
            };
            listed.push(ListedMessage { identity: Identity::Content(identity), position, size_octets });
        }
        Ok(listed)
    }

    async fn read(
        &mut self,
        messages: &[ListedMessage],
    ) -> anyhow::Result<Vec<Option<Result<SourceMessage, Unreadable>>>> {
        let read = |message: &ListedMessage| match self.read_one(message) {
            Ok(found) => Some(Ok(found)),
            Err(error) => Some(Err(Unreadable { name: self.name(message), reason: format!("{error:#}") })),
        };
        Ok(messages.iter().map(read).collect())
    }

    fn name(&self, message: &ListedMessage) -> String {
        format!("{}, octet {}", self.opened.display(), message.position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn mbox_messages_keep_flags_and_dates() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("old");
        let from = "From ann@example.org Thu Jan  1 00:00:10 1970\n";
        let internal = "Subject: DON'T DELETE THIS MESSAGE -- FOLDER INTERNAL DATA\nX-IMAP: 1 2\n\nx\n\n";
        let removed = "X-Mozilla-Status: 0008\na: b\n\nx\n\n";
        let undated = "Date: Thu, 1 Jan 1970 00:01:00 +0000\n\nx\n";
        let file = format!("{from}{internal}{from}Status: RO\na: b\n\nx\n\n{from}{removed}From \n{undated}");
        std::fs::write(&path, file).expect("written");
        let mut source = Mbox::open(&path, Quoting::Rd, 1000).expect("opens");
        assert_eq!(source.folders().await.expect("lists")[0].levels, ["old"]);
        let listed = source.open(0).await.expect("opens");
        let read = source.read(&listed).await.expect("reads");
        let read: Vec<_> = read.into_iter().map(|one| one.expect("exists").expect("readable")).collect();
        let facts: Vec<_> = read.iter().map(|one| (&one.text[..], one.internal_date.as_secs())).collect();
        let dated = &b"Date: Thu, 1 Jan 1970 00:01:00 +0000\r\n\r\nx\r\n"[..];
        assert_eq!(facts, [(&b"a: b\r\n\r\nx\r\n"[..], 10), (dated, 60)]);
        assert_eq!(read[0].flags, ["\\Seen"]);
        assert_eq!(listed[0].identity, Identity::Content(text::hash(&[&read[0].text])));
    }
}
