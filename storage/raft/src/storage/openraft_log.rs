//! openraft's log traits for [`LogStore`].

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds, RangeInclusive};

use futures::stream::{self, Stream, StreamExt};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};

use super::log_store::{LogStore, RAFT_REQUEST_OCTETS, io_error, missing_entry};
use crate::type_config::{LogEntry, LogId, Types, Vote, log_id, wal_index};

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let begin = match range.start_bound() {
        Bound::Included(begin) => *begin,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last + 1,
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (begin, end)
}

fn emptied(mut entry: LogEntry) -> LogEntry {
    if let EntryPayload::Normal(proposal) = &mut entry.payload {
        proposal.0 = bytes::Bytes::new();
    }
    entry
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<LogEntry>, io::Error> {
        // No size limit is needed, because openraft asks for only one entry, or for a few dozen when it
        // starts.
        let (begin, end) = bounds(&range);
        self.read_async(begin, end, usize::MAX).await.map_err(io_error)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.held().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<LogEntry>, io::Error> {
        self.read_async(start, end, RAFT_REQUEST_OCTETS).await.map_err(io_error)
    }

    /// Returns the last entry of each term. openraft asks once, at its start. Its own search would read entries in
    /// the middle of old files, and so have these files scanned.
    async fn get_key_log_ids(&mut self, range: RangeInclusive<LogId>) -> Result<Vec<LogId>, io::Error> {
        let ends =
            self.log().term_ends(wal_index(range.start())..=wal_index(range.end())).map_err(io_error)?;
        Ok(ends.into_iter().map(|(index, term)| log_id(term, index - 1)).collect())
    }

    /// Streams committed entries without their write batches, which the state machine reads again as it applies
    /// them. openraft collects this stream in memory, and after a restart the range may be the whole log.
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<LogEntry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (begin, end) = bounds(&range);
        let store = self.clone();
        let steps = stream::unfold(begin, move |begin| {
            let store = store.clone();
            async move {
                if begin >= end {
                    return None;
                }
                match store.read_async(begin, end, RAFT_REQUEST_OCTETS).await {
                    Ok(entries) => match entries.last().map(|last| last.log_id.index + 1) {
                        Some(next) => {
                            Some((entries.into_iter().map(emptied).map(Ok).collect::<Vec<_>>(), next))
                        }
                        None => Some((vec![Err(missing_entry())], end)),
                    },
                    Err(error) => Some((vec![Err(io_error(error))], end)),
                }
            }
        });
        steps.flat_map(stream::iter).boxed()
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        Ok(LogState { last_purged_log_id: self.held().purged, last_log_id: self.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        // openraft relies on earlier entries being durable before the vote.
        self.wait_durable_all().await.map_err(io_error)?;
        let vote = *vote;
        self.change(move |held| held.vote = Some(vote)).await.map_err(io_error)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        self.add(entries.into_iter().collect(), callback).await.map_err(io_error)
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.truncate(last_log_id.map_or(0, |last| wal_index(&last))).await.map_err(io_error)
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        self.purge_to(upto).await.map_err(io_error)
    }
}
