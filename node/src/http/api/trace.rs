//! Handlers for the message trace.

use std::collections::HashMap;

use axum::Json;
use sterna_gateway::trace::steps::{ACCOUNT_ID, MAILBOX_ID};
use sterna_storage::Error;
use sterna_storage::mailstore::MailStore;
use sterna_storage::trace::{Search, Step, Term};
use sterna_storage::types::{AccountId, MailboxId, QueueId};

use super::trace_scope::TraceScope;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::Context;
use crate::http::types::{Page, TraceQuery, TraceStepView, TraceView};
use crate::limits;

pub(in crate::http) async fn search(
    admin: Context,
    caller: Caller,
    query: ApiQuery<TraceQuery>,
) -> ApiResult<Json<Page<TraceView>>> {
    let TraceQuery { sender, recipient, message_id, since, until, after, limit } = query.0;
    let bare = |id: String| id.trim().trim_start_matches('<').trim_end_matches('>').to_owned();
    let address = |text: String| text.trim().trim_start_matches('@').to_owned();
    // An account without a role sees only its own mail. If it searches without any term, the search returns
    // the mail that the account has received.
    let has_term = sender.is_some() || recipient.is_some() || message_id.is_some();
    let own = caller.signed_in().filter(|_| !caller.is_admin() && !has_term);
    let recipient = recipient.or_else(|| own.map(|signed_in| signed_in.account.address.to_string()));
    // The search scans the index of the first term, so the rarest term comes first.
    let terms = [
        message_id.map(|id| Term::MessageId(bare(id))),
        recipient.map(|text| Term::Recipient(address(text))),
        sender.map(|text| Term::Sender(address(text))),
    ];
    let before = after.as_deref().map(str::parse::<QueueId>).transpose()?;
    let search = Search { terms: terms.into_iter().flatten().collect(), since, until, before };
    let limit = limit.unwrap_or(limits::ADMIN_PAGE_ITEMS).clamp(1, limits::ADMIN_TRACE_ITEMS);
    let found = admin.trace.search(&search, limit).await?;
    let (mut items, mut names) = (Vec::new(), FolderNames::new(&admin.mail));
    let mut scope = TraceScope::new(&admin, &caller);
    for id in found.messages {
        match admin.trace.steps(id).await {
            Ok(steps) => items.extend(scope.visible(view(id, steps, &mut names).await?).await?),
            // The trace was deleted after the search had found it.
            Err(Error::NotFound(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(Json(Page { items, next: found.next.map(|next| next.to_string()) }))
}

pub(in crate::http) async fn show(
    admin: Context,
    caller: Caller,
    id: ApiPath<String>,
) -> ApiResult<Json<TraceView>> {
    let id: QueueId = id.0.parse()?;
    let steps = admin.trace.steps(id).await?;
    let view = view(id, steps, &mut FolderNames::new(&admin.mail)).await?;
    let visible = TraceScope::new(&admin, &caller).visible(view).await?;
    visible.map(Json).ok_or_else(|| ApiError::not_found(format!("message {id}")))
}

async fn view(id: QueueId, steps: Vec<Step>, names: &mut FolderNames<'_>) -> Result<TraceView, ApiError> {
    let mut shown = Vec::with_capacity(steps.len());
    for Step { at, name, details } in steps {
        let mut details: std::collections::BTreeMap<_, _> = details.into_iter().collect();
        let number = |text: Option<String>| text.and_then(|text| text.parse::<u64>().ok());
        let account = number(details.remove(ACCOUNT_ID)).map(AccountId);
        let mailbox = number(details.remove(MAILBOX_ID)).map(MailboxId);
        if let (Some(account), Some(mailbox)) = (account, mailbox) {
            details.insert("folder".into(), names.name(account, mailbox).await?);
        }
        shown.push(TraceStepView { at, step: name, details });
    }
    Ok(TraceView { id: id.to_string(), created: id.time(), steps: shown })
}

/// Names of mailboxes, read once for each account.
struct FolderNames<'m> {
    mail: &'m MailStore,
    known: HashMap<AccountId, HashMap<MailboxId, String>>,
}

impl<'m> FolderNames<'m> {
    fn new(mail: &'m MailStore) -> Self {
        Self { mail, known: HashMap::new() }
    }

    /// Returns the current name of a mailbox.
    async fn name(&mut self, account: AccountId, mailbox: MailboxId) -> Result<String, Error> {
        if !self.known.contains_key(&account) {
            let mailboxes = match self.mail.mailboxes(account).await {
                Ok(mailboxes) => mailboxes,
                Err(Error::NotFound(_)) => Vec::new(),
                Err(error) => return Err(error),
            };
            let names = mailboxes.into_iter().map(|one| (one.id, one.name.as_str().to_owned())).collect();
            self.known.insert(account, names);
        }
        let name = self.known.get(&account).and_then(|names| names.get(&mailbox));
        Ok(name.cloned().unwrap_or_else(|| "(deleted)".to_owned()))
    }
}
