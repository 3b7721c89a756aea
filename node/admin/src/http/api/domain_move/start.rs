//! Handlers that start a move, and that replace its credentials. Both test the login before they store anything.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::http::{StatusCode, Uri};
use sterna_node_api::{
    DomainMoveView, MOVE_REQUEST_ACCOUNTS, MoveCredentialsChange, MoveCredentialsView, MoveLoginView,
    MoveSecurity, NewDomainMoveView, TypedAddress,
};
use sterna_node_import::collections::dav_addresses;
use sterna_node_import::imap::{LoginProof, test_login};
use sterna_storage_auxiliary::domain_moves::{
    AdminScope, DomainMove, Encryption, MoveSecrets, MoveSource, ProblemKind,
};
use sterna_storage_directory::{Account, Domain};
use sterna_storage_types::{Address, DomainName, Secret};

use super::passwords::GivenPasswords;
use super::{ownership, status};
use crate::domain_move::access::assign_passwords;
use crate::domain_move::failure::{Failure, shortened};
use crate::domain_move::login::{Login, OldUser, names_user, principal_url};
use crate::domain_move::pattern::login_name;
use crate::domain_move::roster;
use crate::domain_move::thread::on_thread;
use crate::domain_move::worker::MOVE_CONNECTIONS;
use crate::http::admission::{Admission, changed_meanwhile};
use crate::http::api::domain::load_or_404;
use crate::http::author::Author;
use crate::http::caller::Caller;
use crate::http::error::{ApiError, ApiResult, InField as _};
use crate::http::extract::{ApiJson, ApiPath};
use crate::http::reply::Created;
use crate::http::state::{ApiState, Context};
use crate::mail_imports::account::OwnAccount;
use crate::mail_imports::logins;

const DEFAULT_CONNECTIONS: u32 = 4;
/// Accounts with which a login is tested until one succeeds. The old server may lack some.
const TESTED_ACCOUNTS: usize = 3;
const TEST_TIMEOUT: Duration = Duration::from_secs(40);
/// Size of the credentials of a domain's move, and of the names in its other settings, in octets.
///
/// Past the limit: `400`.
const MOVE_SETTINGS_OCTETS: usize = 16 << 10;
/// Longest error of the old server in a response, in octets.
const ERROR_OCTETS: usize = 500;
const NEEDS_PATTERN: &str = "the URL of each user needs %u or %n in its path, and %% for a percent sign";

pub(crate) async fn start(
    state: Context,
    author: Author,
    name: ApiPath<DomainName>,
    given: ApiJson<NewDomainMoveView>,
) -> ApiResult<Created<DomainMoveView>> {
    let caller = &author.caller;
    let domain = load_or_404(&state, &name).await?;
    let given = given.0;
    let source = source_of(&given)?;
    let connections = checked_connections(given.connections.unwrap_or(DEFAULT_CONNECTIONS))?;
    if state.domain_moves.find(domain.id).await?.is_some_and(|snapshot| !snapshot.job.has_ended) {
        let text = format!("{} is moving already: see `sterna move status`", domain.name);
        return Err(ApiError::new(StatusCode::CONFLICT, "exists", text));
    }
    let Some(relay) = &domain.relay else {
        return Err(ApiError::invalid(format!(
            "mail needs a way to the old server: first run `sterna domain set {} --relay-to HOST`",
            domain.name
        )));
    };
    if !caller.is_server_admin() {
        check_hosts(&source, &relay.host)?;
    }
    let owner = ownership::take(&state, caller, domain.id).await?;
    let mut present = roster::accounts_of(&state.importing(), &domain).await?;
    let test = LoginTest { state: &state.0, caller, domain: &domain, source: &source };
    test.check_dav_url().await?;
    let (secrets, tested) = test.run(given.credentials, given.test_account).await?;
    if tested.is_none() {
        return Err(ApiError::invalid(
            "no account to test the login with: mark one with `sterna account set ADDRESS --on-old-server`, or name \
             one with --test-account",
        ));
    }
    // The pause keeps the worker from adding the present accounts without their admission.
    let job = DomainMove { is_paused: true, ..DomainMove::new(source, connections, owner) };
    state.domain_moves.start(domain.id, &job, &secrets).await?;
    tracing::info!(domain = %domain.name, "move of a domain started");
    roster::set_default(&state.importing(), &domain, true).await?;
    let (_, snapshot) = status::load_unfinished(&state, &name).await?;
    // A helpdesk could have created an account for the mailbox of somebody that has left.
    present.retain(|account| account.on_old_server && !account.password_origin.is_from_helpdesk());
    let scope = job.credentials_scope;
    let admission =
        Admission { state: &state, author: &author, domain: domain.id, snapshot: &snapshot, scope };
    admission.of_unused_logins(present).await?;
    let passwords = GivenPasswords { author: &author, secrets: &secrets, are_wanted: given.set_passwords };
    let warnings = passwords.mark(&state, &name).await?;
    state.domain_moves.update(domain.id, |job, _| job.is_paused = false).await?;
    Ok(Created(Json(DomainMoveView { tested, warnings, ..status::view(&state, &name).await?.0 })))
}

pub(crate) async fn replace_credentials(
    state: Context,
    author: Author,
    name: ApiPath<DomainName>,
    given: ApiJson<MoveCredentialsChange>,
) -> ApiResult<Json<DomainMoveView>> {
    let caller = &author.caller;
    let (domain, snapshot) = status::load_unfinished(&state, &name).await?;
    let owner = ownership::take(&state, caller, domain.id).await?;
    let test = LoginTest { state: &state.0, caller, domain: &domain, source: &snapshot.job.source };
    let MoveCredentialsChange { mut credentials, set_passwords, test_account } = given.0;
    let scope = AdminScope::of(owner.as_ref());
    let mut keeps_dav_user = false;
    // With fewer rights, the caller could use the stored DAV user for accounts that it may not admit.
    if let Some(master) = credentials.master.as_mut().filter(|master| master.dav_login.is_none())
        && scope.covers(&snapshot.job.credentials_scope)
        && let Ok(stored) = Login::of_move(&state.importing(), domain.id).await
        && let Some(user) = stored.dav_user()
    {
        keeps_dav_user = true;
        master.dav_login = Some(user.login.clone());
        master.dav_password.get_or_insert_with(|| user.password.expose().clone());
    }
    let (mut secrets, tested) = test.run(credentials, test_account).await?;
    assign_passwords(&state.importing(), domain.id, &mut secrets).await?;
    // The owner changes first, so that the new credentials never act with the rights of the former one.
    state.domain_moves.update(domain.id, |job, _| job.owner.clone_from(&owner)).await?;
    let passwords = GivenPasswords { author: &author, secrets: &secrets, are_wanted: set_passwords };
    let warnings = passwords.mark(&state, &name).await?;
    // During the test, a move from another host may have replaced this one. It must not get the stored password.
    let generation = keeps_dav_user.then_some(snapshot.job.generation);
    if !state.domain_moves.set_secrets(domain.id, &secrets, &scope, generation).await? {
        return Err(changed_meanwhile());
    }
    Ok(Json(DomainMoveView { tested, warnings, ..status::view(&state, &name).await?.0 }))
}

/// Fails if the source has another host than the old server that the operator has named. A server of the caller's choice
/// could put any shares, scripts and events into the accounts.
fn check_hosts(source: &MoveSource, old_server: &str) -> ApiResult<()> {
    let plain = |host: &str| host.trim_matches(['[', ']', '.']).to_ascii_lowercase();
    let dav = source.dav_url.as_deref().map(|url| {
        let origin: Option<Uri> = url.split('/').nth(2).and_then(|authority| authority.parse().ok());
        ("dav_url", origin.as_ref().and_then(Uri::host).map(plain))
    });
    for (field, host) in [("host", Some(plain(&source.host)))].into_iter().chain(dav) {
        if host != Some(plain(old_server)) {
            let text = format!("only server administrators may name another host than {old_server}");
            return Err(ApiError::forbidden(text).in_field(field));
        }
    }
    Ok(())
}

pub(super) fn checked_connections(connections: u32) -> ApiResult<u32> {
    match (1..=MOVE_CONNECTIONS).contains(&connections) {
        true => Ok(connections),
        false => Err(ApiError::invalid(format!("a move has 1 to {MOVE_CONNECTIONS} connections"))
            .in_field("connections")),
    }
}

fn source_of(given: &NewDomainMoveView) -> ApiResult<MoveSource> {
    let login = given.login.clone().unwrap_or_else(|| "%u".to_owned());
    let example: Address = "a@a.example".parse().expect("a valid address");
    if login_name(&login, &example).is_none() || login.contains(char::is_control) {
        let text =
            "the login needs %u for the address or %n for its local part, and may have %d for its domain";
        return Err(ApiError::invalid(text).in_field("login"));
    }
    if given.host.is_empty() || given.host.contains(|one: char| one <= ' ' || one == '/') {
        return Err(ApiError::invalid("the host is a name or an IP address").in_field("host"));
    }
    let is_url = |url: &String| url.starts_with("https://") || url.starts_with("http://");
    if !given.dav_url.iter().all(is_url) {
        return Err(ApiError::invalid("the URL must begin with https:// or http://").in_field("dav_url"));
    }
    if given.dav_url.as_deref().is_some_and(|url| names_user(url) && principal_url(url, &example).is_none()) {
        return Err(ApiError::invalid(NEEDS_PATTERN).in_field("dav_url"));
    }
    let texts = [&given.host, &login].into_iter().chain(&given.dav_url).chain(&given.exclude);
    if texts.map(|text| text.len() + 1).sum::<usize>() > MOVE_SETTINGS_OCTETS {
        return Err(ApiError::invalid("the settings of the move are too long"));
    }
    let (encryption, usual_port) = match given.security {
        MoveSecurity::Tls => (Encryption::Tls, 993),
        MoveSecurity::Starttls => (Encryption::Starttls, 143),
        MoveSecurity::None => (Encryption::Cleartext, 143),
    };
    Ok(MoveSource {
        host: given.host.clone(),
        port: given.port.unwrap_or(usual_port),
        encryption,
        any_certificate: given.any_certificate,
        login,
        sieve_port: given.sieve_port,
        dav_url: given.dav_url.clone(),
        exclude: given.exclude.clone(),
    })
}

/// Splits credentials into what all accounts share, and the passwords.
fn secrets_of(mut view: MoveCredentialsView, domain: &DomainName) -> ApiResult<MoveSecrets> {
    let given = view.passwords.as_mut().map(std::mem::take);
    if given.as_ref().is_some_and(|given| !(1..=MOVE_REQUEST_ACCOUNTS).contains(&given.len())) {
        return Err(ApiError::invalid(format!("a request has 1 to {MOVE_REQUEST_ACCOUNTS} passwords")));
    }
    let mut passwords = Vec::new();
    for (address, password) in given.unwrap_or_default() {
        let address = address.parse::<Address>().ok().filter(|address| address.domain() == domain);
        let address = address
            .ok_or_else(|| ApiError::invalid(format!("each password needs an address in {domain}")))?;
        if password.is_empty() || password.len() > MOVE_SETTINGS_OCTETS || password.contains(char::is_control)
        {
            return Err(ApiError::invalid(format!("the password of {address} is not one line of text")));
        }
        passwords.push((address, Secret::new(password)));
    }
    let common = Secret::new(serde_json::to_vec(&view).map_err(ApiError::internal)?);
    if common.expose().len() > MOVE_SETTINGS_OCTETS {
        return Err(ApiError::invalid("the settings of the move are too long"));
    }
    Ok(MoveSecrets { common, passwords })
}

/// The test of a request's credentials.
struct LoginTest<'a> {
    state: &'a Arc<ApiState>,
    caller: &'a Caller,
    domain: &'a Domain,
    source: &'a MoveSource,
}

impl LoginTest<'_> {
    /// Returns the credentials as they are stored, and the test, if an account was found for it.
    async fn run(
        &self,
        view: MoveCredentialsView,
        wanted: Option<TypedAddress>,
    ) -> ApiResult<(MoveSecrets, Option<MoveLoginView>)> {
        let login = Login::new(&self.state.importing(), &view).in_field("credentials")?;
        if login.dav_user().is_some() && !self.source.dav_url.as_deref().is_some_and(names_user) {
            return Err(ApiError::invalid(NEEDS_PATTERN).in_field("dav_url"));
        }
        let secrets = secrets_of(view, &self.domain.name).in_field("credentials")?;
        let moving = self.state.domain_moves.all_accounts(self.domain.id).await?;
        let mut candidates = Vec::new();
        for account in roster::accounts_of(&self.state.importing(), self.domain).await? {
            let entry = moving.binary_search_by_key(&account.id, |entry| entry.id).ok().map(|at| &moving[at]);
            let is_candidate = match &wanted {
                Some(wanted) => wanted.lookup_key() == account.address.lookup_key(),
                None => account.on_old_server || entry.is_some(),
            };
            if !is_candidate || candidates.len() >= TESTED_ACCOUNTS {
                continue;
            }
            // The old server may know a renamed account by either address, and so may the list.
            let former = entry.filter(|entry| entry.is_behind(&account.address)).map(|entry| &entry.address);
            let addresses = || [&account.address].into_iter().chain(former);
            let listed = addresses().find_map(|address| {
                secrets.passwords.iter().find(|(other, _)| other.lookup_key() == address.lookup_key())
            });
            if let Some(proof) =
                login.common_proof().or_else(|| Some(LoginProof::Password(listed?.1.clone())))
            {
                candidates
                    .extend(addresses().map(|address| (account.clone(), address.clone(), proof.clone())));
            }
        }
        let mut first_error = None;
        for (account, address, proof) in candidates {
            let (kind, error) = match self.attempt(account, address, proof).await? {
                Ok(tested) => return Ok((secrets, Some(tested))),
                Err(failure) => failure,
            };
            first_error.get_or_insert(error);
            if kind != ProblemKind::CredentialRefused {
                break;
            }
        }
        match (first_error, wanted) {
            (Some(error), _) => Err(ApiError::invalid(error)),
            (None, Some(wanted)) => {
                let text =
                    format!("{wanted} is no account of this domain, or the list has no password for it");
                Err(ApiError::invalid(text).in_field("test_account"))
            }
            (None, None) => Ok((secrets, None)),
        }
    }

    /// Fails if the move may not connect to its server for calendars and contacts.
    async fn check_dav_url(&self) -> ApiResult<()> {
        let Some(url) = &self.source.dav_url else { return Ok(()) };
        let addresses = dav_addresses(&*self.state.imports.destinations, url).await;
        addresses.map(drop).map_err(ApiError::invalid).in_field("dav_url")
    }

    /// Logs in as one user, and opens its INBOX. Returns the kind and the text of the error, if that fails.
    async fn attempt(
        &self,
        account: Arc<Account>,
        address: Address,
        proof: LoginProof,
    ) -> ApiResult<Result<MoveLoginView, (ProblemKind, String)>> {
        let imports = &self.state.imports;
        let slot = imports.admit(self.caller.payer(), self.domain.id);
        let _slot = slot.ok_or_else(|| ApiError::unavailable("too many imports are running"))?;
        logins::count_request(imports, self.domain.id).await?;
        let state = self.state.importing();
        let source = self.source.clone();
        let work = move || async move {
            let user =
                OldUser::new(&state, &source, &address, proof, OwnAccount::new(state.clone(), account));
            let connect = Box::pin(test_login(user.server()));
            let (kind, cause) = match tokio::time::timeout(TEST_TIMEOUT, connect).await {
                Ok(Ok(messages)) => return Ok(MoveLoginView { login: user.login().to_owned(), messages }),
                Ok(Err(error)) => (Failure::of(&error).kind, format!("{error:#}")),
                Err(_) => (ProblemKind::ConnectionLost, "no answer".to_owned()),
            };
            let cause = shortened(&cause, ERROR_OCTETS);
            Err((kind, format!("cannot log in at {} as {}: {cause}", source.host, user.login())))
        };
        let result = on_thread(self.state.importing(), self.caller.payer(), work).await;
        let tested = result.ok_or_else(|| ApiError::unavailable("the node shuts down"))?;
        if tested.is_ok() {
            logins::withdraw(imports, self.domain.id).await?;
        }
        Ok(tested)
    }
}
