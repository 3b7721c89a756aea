//! Handler that imports mail from another IMAP server.

use std::sync::Arc;

use sterna_node_api::{ImapImportView, MailImportQuery, MailImportView};
use sterna_node_import::imap::{Guard, ImapServer, ImapSource, LoginProof, Security};
use sterna_storage_types::{Address, Secret};

use super::job::Job;
use crate::http::api::account::load_or_404;
use crate::http::caller::Caller;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiJson, ApiPath, ApiQuery};
use crate::http::reply::Lines;
use crate::http::state::Context;
use crate::mail_imports::{ImportError, logins};

/// Copies the new messages of an account on another server.
pub(crate) async fn import(
    state: Context,
    caller: Caller,
    address: ApiPath<Address>,
    query: ApiQuery<MailImportQuery>,
    given: ApiJson<ImapImportView>,
) -> ApiResult<Lines<MailImportView>> {
    let account = load_or_404(&state, &address).await?;
    let domain = account.domain;
    let held = state.budget.empty_reservation();
    let job = Job::admit(state.importing(), account, caller.payer(), held, query.dry_run)?;
    logins::count_request(&state.imports, domain).await?;
    Ok(job.start(move |job| async move {
        let state = &job.target.state;
        let mut source = ImapSource::connect(server(given.0, &job), state.message_octets).await?;
        logins::withdraw(&state.imports, domain).await.map_err(ImportError::from)?;
        job.import(&mut source, None, Vec::new()).await
    }))
}

fn server(view: ImapImportView, job: &Job) -> ImapServer {
    let ImapImportView { host, port, starttls, login, password, oauth } = view;
    let secret = Secret::new(password);
    let guard: Arc<dyn Guard> = job.target.clone();
    ImapServer {
        host,
        port: port.unwrap_or(if starttls { 143 } else { 993 }),
        security: if starttls { Security::Starttls } else { Security::Tls },
        authority: job.target.state.imports.authority.clone(),
        any_certificate: false,
        login,
        known_as: None,
        proof: if oauth { LoginProof::Token(secret) } else { LoginProof::Password(secret) },
        keeps_trying: false,
        guard: Some(guard),
    }
}
