//! Searches the lists that the directory stores, such as its domains or aliases. One request reads only a
//! limited number of records.

use sterna_node_api::unicode_name;
use sterna_storage_directory::{DIRECTORY_PAGE_ITEMS, Page};
use sterna_storage_types::Result;

use super::account::ADMIN_PAGE_ITEMS;

/// Maximum records of the directory that are read for one page of a search. If none of these records matches,
/// the page is empty although more pages may follow.
pub(super) const ADMIN_SEARCHED_RECORDS: usize = 20_000;

/// A text to search for, ignoring case. An empty text matches everything.
pub(super) struct SearchText(String);

impl SearchText {
    pub(super) fn new(text: Option<&str>) -> Self {
        Self(text.unwrap_or_default().trim().to_lowercase())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn is_in(&self, text: &impl ToString) -> bool {
        let is_part = |text: &str| {
            text.contains(&self.0) || (text.contains("xn--") && unicode_name(text).contains(&self.0))
        };
        self.is_empty() || is_part(&text.to_string().to_lowercase())
    }
}

/// Returns a page of the items that `is_selected` accepts. The search reads a limited number of items, so the
/// page may be short or empty although more pages follow.
///
/// `read` takes a cursor and a limit, and returns the unfiltered items that follow the cursor. `cursor`
/// returns the cursor for an item, so that the next read continues after that item.
pub(super) async fn select<T, F>(
    mut after: Option<String>,
    limit: Option<usize>,
    read: impl Fn(Option<String>, usize) -> F,
    cursor: impl Fn(&T) -> String,
    is_selected: impl Fn(&T) -> bool,
) -> Result<Page<T>>
where
    F: Future<Output = Result<Page<T>>>,
{
    let limit = limit.unwrap_or(ADMIN_PAGE_ITEMS).clamp(1, DIRECTORY_PAGE_ITEMS);
    // The first batch has the size of a page, so one read suffices if all items are selected.
    let mut items = Vec::new();
    let mut batch = limit;
    for _ in 0..ADMIN_SEARCHED_RECORDS / DIRECTORY_PAGE_ITEMS {
        let page = read(after, batch).await?;
        // A page is short if its items are large.
        let is_short = page.items.len() < batch;
        (after, batch) = (page.next, DIRECTORY_PAGE_ITEMS);
        items.extend(page.items.into_iter().filter(&is_selected));
        if items.len() > limit {
            items.truncate(limit);
            after = items.last().map(&cursor);
        }
        if items.len() == limit || after.is_none() || (is_short && !items.is_empty()) {
            break;
        }
    }
    Ok(Page { items, next: after })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Selects among the numbers below 30,000.
    async fn numbers(after: Option<String>, limit: usize, is_selected: fn(&usize) -> bool) -> Page<usize> {
        let read = |after: Option<String>, limit: usize| async move {
            let first = after.map_or(0, |after| after.parse::<usize>().expect("a number") + 1);
            let items: Vec<usize> = (first..30_000).take(limit).collect();
            let next = items.last().filter(|last| **last < 29_999).map(ToString::to_string);
            Ok(Page { items, next })
        };
        select(after, Some(limit), read, ToString::to_string, is_selected).await.expect("read")
    }

    #[tokio::test]
    async fn long_search_continues_on_next_page() {
        let first = numbers(None, 5, |number| *number > 29_997).await;
        assert!(first.items.is_empty() && first.next.is_some());
        let second = numbers(first.next, 5, |number| *number > 29_997).await;
        assert_eq!((second.items, second.next), (vec![29_998, 29_999], None));
        let full = numbers(None, 2, |number| number.is_multiple_of(7)).await;
        assert_eq!((full.items, full.next.as_deref()), (vec![0, 7], Some("7")));
    }
}
