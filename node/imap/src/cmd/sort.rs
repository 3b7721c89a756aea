//! SORT and UID SORT (RFC 5256, RFC 5957, RFC 5267 §3).

use std::sync::Arc;

use sterna_node_mailbox::progress::Progress;
use sterna_node_mailbox::sort::sorted;

use super::context::CommandContext;
use super::search::{self, save_result};
use super::sorted_results::SortedResults;
use crate::codec::sort::Sort;
use crate::response::{CommandResult, StatusResponse};

/// Searches, then answers with `SORT`, or with `ESEARCH` if the client gave return options.
pub(super) async fn run(context: &mut CommandContext<'_>, sort: &Sort) -> CommandResult {
    let found = search::matching_or_reset(context, &sort.search).await?;
    let known = Arc::clone(&context.session.selected().client_view);
    let loader = context.loader();
    let (uids, _held) = sorted(loader, &known, &found, &sort.criteria, &mut Progress::new(context)).await?;
    let results = SortedResults { uids: &uids, known: &known, uid: sort.search.uid };
    let by_modseq = search::is_by_modseq(&sort.search.key);
    match sort.search.returns {
        None => results.write_plain(context, by_modseq).await?,
        Some(returns) => {
            if returns.save {
                save_result(context, returns, &found, results.ends_and_page(returns).copied());
            }
            // SAVE alone suppresses the response (RFC 5182 §1).
            if !returns.returns_nothing() {
                results.write_extended(context, returns, by_modseq).await?;
            }
        }
    }
    Ok(StatusResponse::ok("SORT completed"))
}
