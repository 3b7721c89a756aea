//! Dispatches each method call by its name.

use serde_json::Value;

use super::error::{MethodError, MethodResult};
use super::request::Request;
use super::{
    blob_methods, email_changes, email_get, email_import, email_query, email_set, identity, ids, mailbox_get,
    mailbox_set, push_subscription, quota, snippet, submission, vacation,
};

/// Runs a method. Returns its responses with their names: one response, or two if the method implicitly
/// called another method.
pub(super) async fn call(
    request: &mut Request<'_>,
    name: &str,
    arguments: Value,
) -> MethodResult<Vec<(String, Value)>> {
    if name == "Core/echo" {
        return Ok(vec![(name.to_owned(), arguments)]);
    }
    check_account(request, name, &arguments)?;
    let response = match name {
        "Mailbox/get" => Box::pin(mailbox_get::get(request, arguments)).await?,
        "Mailbox/changes" => mailbox_get::changes(request, arguments).await?,
        "Mailbox/query" => mailbox_get::query(request, arguments).await?,
        "Mailbox/queryChanges" => mailbox_get::query_changes(request, arguments).await?,
        "Mailbox/set" => Box::pin(mailbox_set::set(request, arguments)).await?,
        "Thread/get" => Box::pin(email_get::thread(request, arguments)).await?,
        "Thread/changes" => Box::pin(email_changes::thread(request, arguments)).await?,
        "Email/get" => Box::pin(email_get::get(request, arguments)).await?,
        "Email/changes" => Box::pin(email_changes::email(request, arguments)).await?,
        "Email/query" => Box::pin(email_query::query(request, arguments)).await?,
        "Email/queryChanges" => Box::pin(email_query::changes(request, arguments)).await?,
        "Email/set" => Box::pin(email_set::set(request, arguments)).await?,
        "Email/import" => Box::pin(email_import::import(request, arguments)).await?,
        "Email/parse" => Box::pin(email_get::parse(request, arguments)).await?,
        // A client has access to only one account, so there is no other account to copy from.
        "Email/copy" | "Blob/copy" => return Err(MethodError::new("fromAccountNotFound")),
        "Blob/upload" => Box::pin(blob_methods::upload(request, arguments)).await?,
        "Blob/get" => Box::pin(blob_methods::get(request, arguments)).await?,
        "Blob/lookup" => Box::pin(blob_methods::lookup(request, arguments)).await?,
        "SearchSnippet/get" => Box::pin(snippet::get(request, arguments)).await?,
        "Identity/get" => identity::get(request, arguments).await?,
        "Identity/changes" => identity::changes(request, arguments).await?,
        "Identity/set" => identity::set(request, arguments).await?,
        "EmailSubmission/get" => submission::get(request, arguments).await?,
        "EmailSubmission/changes" => submission::changes(request, arguments).await?,
        "EmailSubmission/query" => submission::query(request, arguments).await?,
        "EmailSubmission/queryChanges" => submission::query_changes(request, arguments).await?,
        "EmailSubmission/set" => {
            let (response, implicit) = Box::pin(submission::set(request, arguments)).await?;
            let implicit = implicit.map(|response| ("Email/set".to_owned(), response));
            return Ok([(name.to_owned(), response)].into_iter().chain(implicit).collect());
        }
        "VacationResponse/get" => vacation::get(request, arguments).await?,
        "VacationResponse/set" => vacation::set(request, arguments).await?,
        "Quota/get" => quota::get(request, arguments).await?,
        "Quota/changes" => quota::changes(request, arguments).await?,
        "Quota/query" => quota::query(request, arguments).await?,
        "Quota/queryChanges" => quota::query_changes(request, arguments).await?,
        "PushSubscription/get" => push_subscription::get(request, arguments).await?,
        "PushSubscription/set" => Box::pin(push_subscription::set(request, arguments)).await?,
        _ => return Err(MethodError::new("unknownMethod")),
    };
    Ok(vec![(name.to_owned(), response)])
}

/// Fails unless the client names its own account.
fn check_account(request: &Request<'_>, name: &str, arguments: &Value) -> MethodResult<()> {
    if name.starts_with("PushSubscription/") {
        return Ok(());
    }
    match arguments.get("accountId").and_then(Value::as_str) {
        Some(id) if id == ids::account(request.id()) => Ok(()),
        Some(_) => Err(MethodError::new("accountNotFound")),
        None => Err(MethodError::invalid("accountId is missing")),
    }
}
