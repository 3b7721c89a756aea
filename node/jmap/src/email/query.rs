//! `Email/query` (RFC 8621 §4.4).

use serde::Deserialize;
use serde_json::Value;
use sterna_storage_mail::mailstore::{EmailIndex, EmailKey};

use super::filter::Filter;
use super::matcher::Matcher;
use super::results::{Results, ids_of};
use super::sort::{Comparator, Sort};
use crate::objects::{ResultPage, Window};
use crate::protocol::error::MethodResult;
use crate::protocol::ids::{self, EmailId};
use crate::protocol::json_size::ID_OCTETS;
use crate::request::{Request, arguments};
use crate::store::email_state::EmailState;
use crate::store::folders::Folders;

/// The arguments that define the results.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct QueryArguments {
    filter: Option<Value>,
    sort: Option<Vec<Comparator>>,
    collapse_threads: bool,
}

/// A compiled query.
pub(super) struct Query {
    pub(super) filter: Filter,
    pub(super) sort: Sort,
    pub(super) is_collapsed: bool,
}

impl Query {
    pub(super) fn new(given: &QueryArguments, folders: &Folders) -> MethodResult<Self> {
        let filter = Filter::new(given.filter.as_ref(), folders)?;
        let sort = Sort::new(given.sort.as_deref().unwrap_or_default())?;
        Ok(Self { filter, sort, is_collapsed: given.collapse_threads })
    }

    /// Returns the number of results if the index has counted them.
    pub(super) fn counted(&self, index: &EmailIndex) -> Option<usize> {
        if !self.filter.is_plain() || self.filter.range() != (EmailKey::MIN..EmailKey::MAX) {
            return None;
        }
        let counts = self.filter.mailbox().map(|mailbox| index.counts(mailbox));
        let counts = counts.map(|counts| (counts.emails.into(), counts.threads.into()));
        let (emails, threads) = counts.or_else(|| index.totals())?;
        usize::try_from(if self.is_collapsed { threads } else { emails }).ok()
    }
}

/// Returns the key of the Email with this id.
pub(super) async fn key_of(index: &mut EmailIndex, id: Option<&str>) -> MethodResult<Option<EmailKey>> {
    let Some(EmailId(id)) = id.and_then(|id| id.parse().ok()) else { return Ok(None) };
    Ok(index.keys_of_ids(&[id]).await?.pop().flatten())
}

#[derive(Deserialize)]
struct Arguments {
    #[serde(flatten)]
    query: QueryArguments,
    #[serde(flatten)]
    window: Window,
}

pub(crate) async fn query(request: &mut Request<'_>, given: Value) -> MethodResult {
    let Arguments { query, window } = arguments(given)?;
    let seal = request.seal().await?;
    let mut mail = request.mail().await?;
    let query = Query::new(&query, &mail.folders)?;
    let counted = query.counted(&mail.index);
    let anchor = key_of(&mut mail.index, window.anchor()).await?;
    let mut matcher =
        Matcher::new(request, &mut mail.index, &query.filter, query.sort.thread_flags()).await?;
    let mut results = Results::begin(&mut matcher, &query.sort, None, query.is_collapsed).await?;
    let anchor = match anchor {
        Some(anchor) => results.find_until(&mut matcher, |_, email| email.key == anchor).await?,
        None => None,
    };
    if window.needs_total() && counted.is_none() {
        results.find(&mut matcher, usize::MAX).await?;
    }
    let wanted = window.positions(anchor, counted.unwrap_or(results.found.len()))?;
    // One further result shows whether the server's limit has cut the list.
    results.find(&mut matcher, wanted.end.saturating_add(1)).await?;
    drop(matcher);
    let found = &results.found;
    let page = &found[wanted.start.min(found.len())..wanted.end.min(found.len())];
    let _ids = request.budget.hold(2 * page.len() * ID_OCTETS).await?;
    let ids = ids_of(request, &mut mail.index, page).await?.iter().map(|(_, id)| id.to_string()).collect();
    let mut state = EmailState::of(&mail.index).encode(&seal);
    // The results of a slow query may belong to no single state, so that no list of changes would fit them.
    if mail.index.is_mixed() {
        state.push_str(".mixed");
    }
    request.passed.leave(mail);
    let total = counted.unwrap_or(found.len());
    Ok(window.page(&ids::account(request.id()), &state, ResultPage { start: wanted.start, ids, total }))
}
