//! `LIST [msg]` and `UIDL [msg]` (RFC 1939 §5, §7), which have the same response format.

use std::fmt::Write as _;

use bytes::BytesMut;
use sterna_node_driver::OUTPUT_OCTETS;

use crate::codec::{ok, terminate};
use crate::maildrop::{Entry, Maildrop, NoMessage};
use crate::session::{Listing, ListingKind, Session, State, Step};

impl Session {
    /// Appends the next part of a listing; returns whether more follows.
    pub fn list(&self, listing: &mut Listing, output: &mut BytesMut) -> bool {
        match &self.state {
            State::Transaction(maildrop) => next_part(maildrop, listing, output),
            _ => false,
        }
    }
}

pub(super) fn list(
    maildrop: &Maildrop,
    kind: ListingKind,
    message: Option<u32>,
    output: &mut BytesMut,
) -> Result<Step, NoMessage> {
    if let Some(number) = message {
        let entry = maildrop.message(number)?;
        output.extend_from_slice(b"+OK ");
        line(maildrop, kind, number, entry, output);
        return Ok(Step::Continue);
    }
    match kind {
        ListingKind::Sizes => ok(output, maildrop.summary()),
        ListingKind::UniqueIds => ok(output, "unique-id listing follows"),
    }
    Ok(Step::List(Listing { kind, next: 1 }))
}

/// Appends lines until the output buffer is full or the listing ends; returns whether more follows.
fn next_part(maildrop: &Maildrop, listing: &mut Listing, output: &mut BytesMut) -> bool {
    while output.len() < OUTPUT_OCTETS {
        let Some((number, entry)) = maildrop.first_from(listing.next) else {
            terminate(output);
            return false;
        };
        line(maildrop, listing.kind, number, entry, output);
        listing.next = number + 1;
    }
    true
}

fn line(maildrop: &Maildrop, kind: ListingKind, number: u32, entry: &Entry, output: &mut BytesMut) {
    match kind {
        ListingKind::Sizes => write!(output, "{number} {}\r\n", entry.size_octets),
        ListingKind::UniqueIds => write!(output, "{number} {}\r\n", maildrop.unique_id(entry)),
    }
    .expect("writing to memory cannot fail");
}
