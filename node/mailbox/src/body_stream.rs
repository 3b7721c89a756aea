//! Streams a message body to a client. A long body is read ahead, and the buffer counts towards the node's
//! memory budget. When little of the budget is free, less is read ahead.

use std::ops::Range;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use sterna_gateway_net::budget::Budget;
use sterna_storage_bodies::{BODY_LOADED_OCTETS, BODY_READ_AHEAD_OCTETS, ReadMemory as _};
use sterna_storage_mail::mailstore::MessageReader;
use sterna_storage_types::{Result, boxed};

use crate::read_ahead::ReadAhead;

/// Starts a stream of the given range. A range that extends beyond the end of the message is shortened.
/// Returns once the first octets are loaded. Dropping the stream releases its part of the budget.
#[boxed]
pub async fn begin(
    message: &MessageReader,
    range: Range<u64>,
    budget: &Budget,
) -> Result<BoxStream<'static, Result<Bytes>>> {
    if range.end.saturating_sub(range.start) <= BODY_LOADED_OCTETS {
        return message.read_prefetched(range, BODY_LOADED_OCTETS).await;
    }
    // The range may begin within a frame.
    let wanted = (range.end.min(message.len()).saturating_sub(range.start) + BODY_LOADED_OCTETS)
        .next_multiple_of(BODY_READ_AHEAD_OCTETS);
    let mut held = ReadAhead::new(budget);
    let ahead_octets = held.resize(wanted.min(message.body().useful_ahead_octets()));
    let octets = message.read_prefetched(range, ahead_octets).await?;
    let hold = move |_: &Result<Bytes>| {
        let _until_the_end = &held;
    };
    Ok(octets.inspect(hold).boxed())
}
