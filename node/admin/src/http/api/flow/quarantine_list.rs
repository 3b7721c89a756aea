//! Handlers that list and count the quarantine of all the caller's domains.

use axum::Json;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use sterna_node_api::{Page, QuarantineCounts, QuarantineQuery, QuarantineRowView, WithheldView};
use sterna_storage_mail::mailstore::WithheldKind::{Quarantined, Recalled};
use sterna_storage_types::{AccountId, Result};

use super::mail_owners::MailOwners;
use super::quarantine::{RELEASED_RECIPIENTS, hide_reason};
use super::withheld::{self, MESSAGES_CONCURRENCY, Reach, Selected, Window};
use super::withheld_list::{self, Listed};
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::ApiQuery;
use crate::http::state::{ApiState, Context};

pub(crate) async fn list(
    state: Context,
    author: Author,
    query: ApiQuery<QuarantineQuery>,
) -> ApiResult<Json<Page<QuarantineRowView>>> {
    let state: &ApiState = &state;
    let QuarantineQuery { domain, search, requested, after, limit } = query.0;
    let reach = Reach::of(state, author.caller.clone(), domain.as_ref()).await?;
    let window = Window::of(after.as_deref(), limit)?;
    let listing = match requested {
        true => withheld_list::requested(state, &reach, window).boxed().await?,
        false => withheld_list::newest(state, &reach, Quarantined, window).boxed().await?,
    };
    let reads: Vec<_> = listing.messages.into_iter().map(|one| row(state, &reach, one).boxed()).collect();
    let rows: Vec<_> = stream::iter(reads).buffered(MESSAGES_CONCURRENCY).try_collect().await?;
    let search = search.unwrap_or_default().to_lowercase();
    let mut owners = MailOwners::default();
    let mut items = Vec::with_capacity(rows.len());
    for (row, accounts) in rows {
        // A search also reveals something about the subjects that it does not find.
        for account in accounts {
            owners.add_account(account);
        }
        if matches(&row, &search) {
            items.push(row);
        }
    }
    let summary = "Sees subjects in the quarantine";
    Box::pin(owners.record_look(state, &author, "GET /quarantine", summary)).await?;
    Ok(Json(Page { items, next: listing.next.map(|next| next.to_string()) }))
}

pub(crate) async fn counts(state: Context, caller: Caller) -> ApiResult<Json<QuarantineCounts>> {
    let reach = Reach::of(&state, caller, None).await?;
    let messages = withheld_list::count_quarantined(&state, &reach).await? as u64;
    let requests = withheld_list::count_requests(&state, &reach).await? as u64;
    Ok(Json(QuarantineCounts { messages, requests }))
}

/// Describes a message. Also returns the accounts of whose mail the row shows the subject.
async fn row(state: &ApiState, reach: &Reach, listed: Listed) -> Result<(QuarantineRowView, Vec<AccountId>)> {
    let Listed { domain, id, record } = listed;
    let mut view = withheld::view(state, &domain, Quarantined, id, record).await?;
    hide_reason(reach.caller(), &mut view.message.reason);
    let subject = reach.caller().has_mail_access().then_some(view.subject);
    let mut owners = Vec::new();
    if subject.is_some() {
        for body in Selected::read(state, reach, id).await?.bodies {
            if body.domain == domain.id {
                owners.extend(state.mail.withheld_accounts(body, Quarantined).await?);
            }
        }
    }
    let mut requested_by = Vec::new();
    for request in state.mail.release_requests(domain.id, Some(id), RELEASED_RECIPIENTS).await? {
        let account = state.directory.account(request.account).await?;
        requested_by.extend(account.filter(|one| one.domain == domain.id).map(|one| one.address.to_string()));
    }
    let recalled = state.mail.withheld_message(domain.id, Recalled, id).await?.is_some();
    let WithheldView { id, domain, at, expires, reason, from, recipients } = view.message;
    Ok((
        QuarantineRowView {
            id,
            domain,
            at,
            expires,
            reason,
            from,
            recipients,
            subject,
            requested_by,
            recalled,
        },
        owners,
    ))
}

/// Returns whether the row has each word of a search, which is in lower case.
fn matches(row: &QuarantineRowView, search: &str) -> bool {
    let subject = row.subject.as_deref().unwrap_or_default();
    let addresses = [row.recipients.join(" "), row.requested_by.join(" ")].join(" ");
    let text = [row.id.as_str(), row.from.as_str(), subject, addresses.as_str()].join(" ").to_lowercase();
    search.split_whitespace().all(|word| text.contains(word))
}
