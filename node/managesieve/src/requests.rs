//! Carries out requests on an account's scripts in the directory.

use sterna_gateway_delivery::scripts::parse_within_budget;
use sterna_gateway_sieve::{Script, ScriptError};
use sterna_storage_directory::{ACCOUNT_SCRIPTS, Directory, FilterScript};
use sterna_storage_types::{AccountId, Error, Result};

use super::session::{ScriptRequest, ScriptResult};

/// Carries out a request.
pub(super) async fn run(directory: &Directory, account: AccountId, request: ScriptRequest) -> ScriptResult {
    match Box::pin(attempt(directory, account, request)).await {
        Ok(result) => result,
        Err(Error::NotFound(_)) => ScriptResult::Missing,
        Err(Error::Exists(_)) => ScriptResult::Exists,
        Err(Error::TooLarge(_)) => ScriptResult::TooMany,
        Err(Error::Invalid(reason) | Error::Denied(reason)) => ScriptResult::Invalid(reason.into_owned()),
        Err(error) => {
            // Meaning: a ManageSieve client got a temporary error.
            // Remedy: see the lines on storage.
            tracing::warn!(%account, %error, "cannot access mail filter scripts");
            ScriptResult::Unavailable
        }
    }
}

async fn attempt(directory: &Directory, account: AccountId, request: ScriptRequest) -> Result<ScriptResult> {
    match request {
        ScriptRequest::List => return directory.scripts(account).await.map(ScriptResult::Listed),
        ScriptRequest::Read(name) => {
            let text = directory.script(account, &name).await?;
            return Ok(text.map_or(ScriptResult::Missing, ScriptResult::Text));
        }
        ScriptRequest::CheckSpace(name) => {
            let stored = directory.scripts(account).await?;
            if stored.len() >= ACCOUNT_SCRIPTS && !stored.iter().any(|script| script.name == name) {
                return Ok(ScriptResult::TooMany);
            }
        }
        ScriptRequest::Check(text) => {
            if let Some(error) = find_error(&text).await? {
                return Ok(ScriptResult::Invalid(error.to_string()));
            }
        }
        ScriptRequest::Store(name, text) => {
            if let Some(error) = find_error(&text).await? {
                return Ok(ScriptResult::Invalid(format!("{name}: {error}")));
            }
            directory.put_script(account, &FilterScript { name, text }).await?;
        }
        ScriptRequest::Activate(name) => directory.activate_script(account, name.as_deref()).await?,
        ScriptRequest::Delete(name) => {
            let stored = directory.scripts(account).await?;
            if stored.iter().any(|script| script.name == name && script.is_active) {
                return Ok(ScriptResult::Active);
            }
            directory.delete_script(account, &name).await?;
        }
        ScriptRequest::Rename(old, new) => directory.rename_script(account, &old, &new).await?,
    }
    Ok(ScriptResult::Done)
}

async fn find_error(text: &str) -> Result<Option<ScriptError>> {
    parse_within_budget(text, || Script::parse(text).err()).await
}
