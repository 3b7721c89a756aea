//! Tells administrators that an account has exceeded its hourly limit.

use std::sync::Arc;
use std::time::Duration;

use sterna_gateway_language::Language;
use sterna_storage_directory::Account;
use sterna_storage_kv::shards::{Outcome, Worker};
use sterna_storage_mail::queue::LimitCause;
use sterna_storage_types::{Address, Result};

use crate::http::state::ApiState;

/// Interval at which each node looks for accounts that have exceeded their hourly limit.
const LIMIT_NOTICE_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the worker that sends the notices.
pub fn limit_notice_worker(state: Arc<ApiState>) -> Worker {
    Worker::calling("limit_notices", LIMIT_NOTICE_INTERVAL, state, |state, _| Box::pin(send_due(state)))
}

async fn send_due(state: &ApiState) -> Result<Outcome> {
    let mut outcome = Ok(Outcome::CAUGHT_UP);
    for (id, cause) in state.queue.claim_limit_notices().await? {
        if let Some(account) = state.directory.account(id).await?
            && (cause != LimitCause::Hold || state.queue.is_over_limit(id).await?)
            && let Err(error) = send(state, &account, cause).await
        {
            outcome = Err(error);
            continue;
        }
        state.queue.finish_limit_notice(id, cause).await?;
    }
    outcome
}

/// Writes to the administrators of the server and of the account's domain, or else to its postmaster. Fails only if
/// nobody has got the notice, so that a retry repeats none.
async fn send(state: &ApiState, account: &Account, cause: LimitCause) -> Result<()> {
    // Meaning: the password of `account` may be stolen. With the `cause` `Hold` its further mail is held, with `Scripts`
    // what its mail filter sends is late, and with `Newsletter` a group distributes its message all the same.
    // Remedy: see [hourly limit](docs/admin/outgoing-mail.md#hourly-limit).
    tracing::warn!(account = %account.address, ?cause, "hourly limit exceeded");
    let Some(recovery) = &state.recovery else { return Ok(()) };
    let mut readers = Vec::new();
    let mut roles = state.directory.all_admin_roles();
    while let Some((id, role)) = roles.next_role().await? {
        if role.administers(Some(account.domain))
            && let Some(reader) = state.directory.account(id).await?
            && state.administration.is_active(&reader).await?
        {
            readers.push(reader);
        }
    }
    let postmaster = Address::new("postmaster", account.address.domain().clone()).ok();
    let fallback = postmaster.iter().filter(|_| readers.is_empty()).map(|to| (account, to));
    let targets: Vec<(&Account, &Address)> =
        readers.iter().map(|reader| (&**reader, &reader.address)).chain(fallback).collect();
    let mut outcome = None;
    for (reader, to) in targets {
        let (subject, text) = compose(recovery.notices.language(reader).await, &account.address, cause);
        let sent = recovery.notices.send(reader, to, &subject, &text).await;
        outcome = Some(sent.or_else(|error| outcome.unwrap_or(Err(error))));
    }
    outcome.unwrap_or(Ok(()))
}

/// Returns the subject and the text.
fn compose(language: Language, address: &Address, cause: LimitCause) -> (String, String) {
    let address = address.to_string();
    let values = [("address", address.as_str())];
    // An address may have characters that a shell would act on.
    let quoted = ["'", &address.replace('\'', r"'\''"), "'"].concat();
    let secure = ["sterna", "account", "password", quoted.as_str(), "--generate", "--revoke-all"].join(" ");
    let cure =
        language.translate("Otherwise raise the account's daily limit, with which the hourly one grows.");
    let raise = ["sterna", "account", "set", quoted.as_str(), "--recipients-per-day", "N"].join(" ");
    if cause == LimitCause::Scripts {
        let text = language.translate_with(
            "The mail filter of {address} writes to more addresses than the hourly limit allows, so this mail is delayed. If the owner has not set up that filter, the password is stolen.",
            &values,
        );
        let subject = language.translate_with("The mail filter of {address} sends too much", &values);
        return (subject, format!("{text}\n\n{secure}\n\n{cure}\n\n{raise}\n"));
    }
    if cause == LimitCause::Newsletter {
        let text = language.translate_with(
            "A message of {address} to a group reaches more recipients than the hourly limit allows. It is being sent; a further one within the hour is held. If the owner has not sent it, the password is stolen.",
            &values,
        );
        let subject = language.translate_with("A newsletter of {address} is being sent", &values);
        return (subject, format!("{text}\n\n{secure}\n\n{cure}\n\n{raise}\n"));
    }
    let subject = language.translate_with("The mail of {address} is on hold", &values);
    let text = language.translate_with(
        "{address} or its mail filter has exceeded the hourly limit of recipients. Its password may be stolen. Its further mail waits in the queue until an administrator releases or cancels it.",
        &values,
    );
    let advice = language.translate("If the owner has not sent this mail, secure the account first.");
    let command =
        |action| ["sterna", "queue", action, "--state", "held", "--sender", quoted.as_str()].join(" ");
    let commands = ["list", "release", "cancel"].map(command).join("\n");
    (subject, format!("{text}\n\n{advice}\n\n{secure}\n\n{commands}\n"))
}
