//! Translates search keys to a query. What depends on the session is resolved here: `*`, `$`, `\Recent`, the
//! charset and the current time.

use std::sync::Arc;
use std::time::Duration;

use sterna_node_mailbox::query::{Criterion, Days, Query};
use sterna_storage_types::Timestamp;

use super::thread_id::ThreadMessages;
use crate::codec::command::SearchKey;
use crate::codec::sequence_set::SequenceSet;
use crate::session::Selected;

/// Returns the query for a key. `decode` converts texts from the command's charset to UTF-8.
pub(super) fn query(
    key: &SearchKey,
    selected: &Selected,
    threads: &ThreadMessages,
    decode: &dyn Fn(&[u8]) -> String,
) -> Query {
    let inner = |key: &SearchKey| query(key, selected, threads, decode);
    Query::Test(match key {
        SearchKey::All => return Query::All(Vec::new()),
        SearchKey::Not(key) => return inner(key).negated(),
        SearchKey::Or(left, right) => return Query::Any(vec![inner(left), inner(right)]),
        SearchKey::And(keys) => return Query::All(keys.iter().map(inner).collect()),
        SearchKey::Sequence(SequenceSet::Saved) | SearchKey::Uid(SequenceSet::Saved) => {
            Criterion::Uids(Arc::clone(&selected.saved_result))
        }
        SearchKey::Sequence(set) => Criterion::Sequences(set.resolve(selected.client_view.len())),
        SearchKey::Uid(set) => Criterion::Uids(Arc::new(selected.uids(set))),
        SearchKey::System(flag) => Criterion::System(*flag),
        SearchKey::Keyword(keyword) => Criterion::Keyword(keyword.clone()),
        SearchKey::Recent => Criterion::Uids(Arc::new(selected.recent.clone())),
        SearchKey::ModSeq(modseq) => Criterion::ModSeq(selected.client_view.certain(*modseq)),
        SearchKey::Before(day) => Criterion::Internal(Days::Before(*day)),
        SearchKey::On(day) => Criterion::Internal(Days::On(*day)),
        SearchKey::Since(day) => Criterion::Internal(Days::Since(*day)),
        SearchKey::Older(seconds) => Criterion::Between(i64::MIN, seconds_ago(*seconds)),
        SearchKey::Younger(seconds) => Criterion::Between(seconds_ago(*seconds), i64::MAX),
        SearchKey::SavedBefore(day) => Criterion::Saved(Days::Before(*day)),
        SearchKey::SavedOn(day) => Criterion::Saved(Days::On(*day)),
        SearchKey::SavedSince(day) => Criterion::Saved(Days::Since(*day)),
        SearchKey::EmailId(id) => Criterion::EmailId(id.clone()),
        SearchKey::ThreadId(id) => Criterion::Uids(threads.of(id)),
        SearchKey::SentBefore(day) => Criterion::Sent(Days::Before(*day)),
        SearchKey::SentOn(day) => Criterion::Sent(Days::On(*day)),
        SearchKey::SentSince(day) => Criterion::Sent(Days::Since(*day)),
        SearchKey::Larger(octets) => Criterion::Larger(*octets),
        SearchKey::Smaller(octets) => Criterion::Smaller(*octets),
        SearchKey::Header { name, text } if text.is_empty() => Criterion::HasField(name.clone()),
        SearchKey::Header { name, text } => Criterion::Field { name: name.clone(), text: decode(text) },
        SearchKey::Body(text) => Criterion::Body(decode(text)),
        SearchKey::Text(text) => Criterion::Text(decode(text)),
    })
}

fn seconds_ago(seconds: u32) -> i64 {
    Timestamp::now().minus(Duration::from_secs(seconds.into())).as_millis()
}
