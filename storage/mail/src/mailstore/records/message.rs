//! Stored records of messages, in a compact format that is read without allocation.

use bytes::Bytes;
use smallvec::SmallVec;
use sterna_storage_kv::table::{Value, presets};
use sterna_storage_kv::{Transaction, tables};
use sterna_storage_types::{BodyId, Flags, MailboxKey, ModSeq, Result, SystemFlags, Timestamp, Uid, boxed};

use super::keywords::StoredFlags;
use crate::mailstore::fates::beside;
use crate::mailstore::varint::{self, Reader};
use crate::mailstore::{MessageMetadata, NewMessage};

tables! {
    /// A message. A newer range in `FLAG_RANGES` replaces its flags. A merge adds new messages, and
    /// `OlderMail` changes older ones.
    pub(in crate::mailstore) MESSAGES: StoredMessage {
        key: [b"M", mailbox: MailboxKey, uid: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        restore: By("restore_folder"), merge: By("MailStore::add_merged"), deletion: By("erase_batch"),
        export: Mail,
        ..presets::INTERNAL
    }
    /// An expunged or withheld message, or an upload.
    pub(in crate::mailstore) EXPUNGED_MESSAGES: ExpungedMessage {
        key: [b"Y", mailbox: MailboxKey, uid: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        restore: Dropped("deleted and withheld mail must not return"), merge: By("MailStore::add_merged"),
        deletion: By("erase_batch"), export: Mail,
        ..presets::INTERNAL
    }
    /// The local header and the summary of a message, also of an expunged one; see [`encode_summary`].
    pub(in crate::mailstore) SUMMARIES: Bytes {
        key: [b"E", mailbox: MailboxKey, uid: u32],
        database: Mail, stripe: Offset(8), owner: Account,
        export: Mail,
        ..beside("MESSAGES")
    }
}

/// Reads the UID with which the keys of all three tables end.
pub(in crate::mailstore) fn uid_of(key: &[u8]) -> Result<Uid> {
    let octets = key.last_chunk::<4>().map_or(0, |octets| u32::from_be_bytes(*octets));
    Uid::new(octets).ok_or_else(varint::corrupt)
}

const MESSAGE_VERSION: u8 = 1;
const EXPUNGED_VERSION: u8 = 1;
const SUMMARY_VERSION: u8 = 1;

/// A message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct StoredMessage {
    pub(in crate::mailstore) flags: StoredFlags,
    pub(in crate::mailstore) modseq: u64,
    pub(in crate::mailstore) internal_date: Timestamp,
    pub(in crate::mailstore) save_date: Timestamp,
    // Size of the local header and the body together.
    pub(in crate::mailstore) size_octets: u64,
    pub(in crate::mailstore) prefix_octets: u32,
    pub(in crate::mailstore) body: BodyId,
    // `save_date` by the store clock. Sterna 1.0 ignores it, and drops it when it rewrites the record.
    pub(in crate::mailstore) added: Option<Timestamp>,
    // Whether an import has put it into Junk or Trash, or below them. Stored only with `added`.
    pub(in crate::mailstore) is_spared: bool,
}

pub(in crate::mailstore) fn put_flags(out: &mut Vec<u8>, flags: &StoredFlags) {
    out.push(flags.system.bits());
    varint::put(out, flags.keywords.len() as u64);
    flags.keywords.iter().for_each(|number| varint::put(out, u64::from(*number)));
}

pub(in crate::mailstore) fn take_flags(from: &mut Reader<'_>) -> Result<StoredFlags> {
    let system = SystemFlags::from_bits(from.u8()?);
    let mut keywords = SmallVec::new();
    for _ in 0..from.number()? {
        keywords.push(from.small()?);
    }
    Ok(StoredFlags { system, keywords })
}

impl StoredMessage {
    /// Returns the record of a new message. The caller sets flags, MODSEQ and `added`.
    pub(in crate::mailstore) fn from_new(message: &NewMessage, now: Timestamp) -> Self {
        Self {
            flags: StoredFlags::default(),
            modseq: 0,
            internal_date: message.internal_date,
            save_date: now,
            size_octets: message.size_octets(),
            prefix_octets: message.local_header.len() as u32,
            body: message.body.id(),
            added: None,
            is_spared: false,
        }
    }

    pub(in crate::mailstore) fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(56 + 2 * self.flags.keywords.len());
        self.encode_into(&mut out);
        out.into()
    }

    fn encode_into(&self, out: &mut Vec<u8>) {
        out.push(MESSAGE_VERSION);
        put_flags(out, &self.flags);
        varint::put(out, self.modseq);
        varint::put_signed(out, self.internal_date.as_millis());
        varint::put_signed(out, self.save_date.as_millis().wrapping_sub(self.internal_date.as_millis()));
        varint::put(out, self.size_octets);
        varint::put(out, u64::from(self.prefix_octets));
        out.extend_from_slice(&self.body.0);
        if let Some(added) = self.added {
            varint::put_signed(out, added.as_millis().wrapping_sub(self.save_date.as_millis()));
            out.extend(self.is_spared.then_some(1_u8));
        }
    }

    pub(in crate::mailstore) fn decode(value: &[u8]) -> Result<Self> {
        let mut from = Reader::versioned(value, MESSAGE_VERSION)?;
        let flags = take_flags(&mut from)?;
        let modseq = from.number()?;
        let internal = from.signed()?;
        let saved = internal.wrapping_add(from.signed()?);
        Ok(Self {
            flags,
            modseq,
            internal_date: Timestamp::from_millis(internal),
            save_date: Timestamp::from_millis(saved),
            size_octets: from.number()?,
            prefix_octets: from.small()?,
            body: BodyId(from.fixed()?),
            added: if from.is_empty() {
                None
            } else {
                Some(Timestamp::from_millis(saved.wrapping_add(from.signed()?)))
            },
            is_spared: !from.is_empty() && from.u8()? == 1,
        })
    }

    /// Decodes only the flags and the MODSEQ, because a view keeps no other fields of the record.
    pub(in crate::mailstore) fn decode_flags_and_modseq(value: &[u8]) -> Result<(StoredFlags, u64)> {
        let mut from = Reader::versioned(value, MESSAGE_VERSION)?;
        Ok((take_flags(&mut from)?, from.number()?))
    }

    /// Returns the metadata for callers. `flags` are the decoded flags of the message.
    pub(in crate::mailstore) fn metadata(
        &self,
        mailbox: MailboxKey,
        uid: Uid,
        flags: Flags,
    ) -> MessageMetadata {
        MessageMetadata {
            account: mailbox.account,
            mailbox: mailbox.mailbox,
            uid,
            flags,
            modseq: ModSeq(self.modseq),
            internal_date: self.internal_date,
            save_date: self.save_date,
            size_octets: self.size_octets,
            local_header_octets: self.prefix_octets,
            body: self.body,
            is_spared: self.is_spared,
        }
    }
}

impl Value for StoredMessage {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}

/// Returns a message's INTERNALDATE, or `None` if there is no such message.
#[boxed]
pub async fn internal_date(tx: &mut Transaction, mailbox: MailboxKey, uid: Uid) -> Result<Option<Timestamp>> {
    Ok(MESSAGES.at(mailbox, uid.get()).get_snapshot(tx).await?.map(|message| message.internal_date))
}

/// An expunged message that is retained for restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::mailstore) struct ExpungedMessage {
    pub(in crate::mailstore) at: Timestamp,
    // Set if the message was moved to another mailbox of the account, is a replaced draft, or was already
    // restored. Then a restore should not bring it back.
    pub(in crate::mailstore) moved: bool,
    // If set, `moved` is set too, so that the user cannot restore the message.
    pub(in crate::mailstore) withheld: Option<WithheldMark>,
    pub(in crate::mailstore) message: StoredMessage,
}

/// Why an expunged message is kept from its user. The numbers are stored; earlier releases read them as
/// `moved`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::mailstore) enum WithheldMark {
    Recalled = 2,
    /// The user had deleted the message before it was recalled.
    RecalledAfterDeletion = 3,
    Quarantined = 4,
}

impl WithheldMark {
    const ALL: [Self; 3] = [Self::Recalled, Self::RecalledAfterDeletion, Self::Quarantined];
}

impl ExpungedMessage {
    pub(in crate::mailstore) fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(64);
        out.push(EXPUNGED_VERSION);
        out.push(self.withheld.map_or(u8::from(self.moved), |mark| mark as u8));
        varint::put_signed(&mut out, self.at.as_millis());
        self.message.encode_into(&mut out);
        out.into()
    }

    pub(in crate::mailstore) fn decode(value: &[u8]) -> Result<Self> {
        let mut from = Reader::versioned(value, EXPUNGED_VERSION)?;
        let state = from.u8()?;
        let withheld = WithheldMark::ALL.into_iter().find(|mark| *mark as u8 == state);
        let at = Timestamp::from_millis(from.signed()?);
        Ok(Self { at, moved: state != 0, withheld, message: StoredMessage::decode(from.0)? })
    }
}

impl Value for ExpungedMessage {
    fn to_value(&self) -> Bytes {
        self.encode()
    }

    fn from_value(value: &Bytes) -> Result<Self> {
        Self::decode(value)
    }
}

/// Encodes a value of [`SUMMARIES`]: the local header, then the summary, which is opaque here.
pub(in crate::mailstore) fn encode_summary(prefix: &[u8], summary: &[u8]) -> Bytes {
    let mut out = Vec::with_capacity(4 + prefix.len() + summary.len());
    out.push(SUMMARY_VERSION);
    varint::put(&mut out, prefix.len() as u64);
    out.extend_from_slice(prefix);
    out.extend_from_slice(summary);
    out.into()
}

/// Returns local header and summary of a value of [`SUMMARIES`].
pub(in crate::mailstore) fn decode_summary(value: &Bytes) -> Result<(Bytes, Bytes)> {
    let mut from = Reader::versioned(value, SUMMARY_VERSION)?;
    let prefix: usize = from.small()?;
    if prefix > from.0.len() {
        return Err(varint::corrupt());
    }
    let at = value.len() - from.0.len();
    Ok((value.slice(at..at + prefix), value.slice(at + prefix..)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn message() -> impl Strategy<Value = StoredMessage> {
        let flags = (0u8..32, prop::collection::btree_set(any::<u16>(), 0..6));
        let numbers =
            (any::<u64>(), any::<i64>(), any::<i64>(), any::<u64>(), any::<u32>(), any::<Option<i64>>());
        (flags, numbers, any::<[u8; 16]>()).prop_map(|((system, keywords), numbers, body)| StoredMessage {
            flags: StoredFlags {
                system: SystemFlags::from_bits(system),
                keywords: keywords.into_iter().collect(),
            },
            modseq: numbers.0,
            internal_date: Timestamp::from_millis(numbers.1),
            save_date: Timestamp::from_millis(numbers.2),
            size_octets: numbers.3,
            prefix_octets: numbers.4,
            body: BodyId(body),
            added: numbers.5.map(Timestamp::from_millis),
            is_spared: numbers.5.is_some_and(|added| added % 2 == 0),
        })
    }

    proptest! {
        #[test]
        fn message_records_round_trip(message in message(), at in any::<i64>(), state in 0usize..5) {
            let value = message.encode();
            prop_assert_eq!(&StoredMessage::decode(&value).expect("decodes"), &message);
            let head = StoredMessage::decode_flags_and_modseq(&value).expect("decodes");
            prop_assert_eq!(head, (message.flags.clone(), message.modseq));
            let withheld = state.checked_sub(2).map(|at| WithheldMark::ALL[at]);
            let expunged = ExpungedMessage { at: Timestamp::from_millis(at), moved: state > 0, withheld, message };
            prop_assert_eq!(ExpungedMessage::decode(&expunged.encode()).expect("decodes"), expunged);
        }

        #[test]
        fn stored_summaries_round_trip(prefix: Vec<u8>, summary: Vec<u8>) {
            let value = encode_summary(&prefix, &summary);
            let (first, second) = decode_summary(&value).expect("decodes");
            prop_assert_eq!((&first[..], &second[..]), (&prefix[..], &summary[..]));
        }

        #[test]
        fn arbitrary_message_records_never_panic(value: Vec<u8>) {
            // Either result is fine as long as nothing panics.
            let _ = (StoredMessage::decode(&value), ExpungedMessage::decode(&value));
            let _ = decode_summary(&Bytes::from(value));
        }
    }
}
