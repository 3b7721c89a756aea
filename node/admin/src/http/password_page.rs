//! The page behind a password link, which an administrator has created or a recovery address has got. It needs no script
//! and no login, so it works without the console.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Extension, Path, Query};
use axum::http::header::{
    ACCEPT_LANGUAGE, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY,
};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use serde::Deserialize;
use sterna_gateway_language::{Language, escape_html, translatable};
use sterna_gateway_net::http_client::Client;
use sterna_node_operations::audit_log;
use sterna_node_operations::audit_log::RecordedChange;
use sterna_node_operations::client_setup::signed_profile_path;
use sterna_storage_directory::Account;
use sterna_storage_types::{Error, Secret};

use super::api::access::session::check_encryption;
use super::api::access::{password_link, password_reset};
use super::audit::client_name;
use super::confirmation::check_code;
use super::error::{ApiError, ApiResult};
use super::qr_code;
use super::session::enabled_account;
use super::state::{ApiState, Context, ListenerKind};

/// Longest form, in octets: twice the longest password, percent-encoded.
const FORM_OCTETS: usize = 8 * 1024;

const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'";

/// The colours are those of the console's `base.css`.
const STYLE: &str = "\
    :root{color-scheme:light dark;--page:#f6f7f8;--surface:#fff;--line:#dfe4e6;--edge:#8a959b;--text:#16201f;\
    --accent:#0f766e;--on-accent:#fff}\
    @media(prefers-color-scheme:dark){:root{--page:#0f1416;--surface:#171d20;--line:#2a3438;--edge:#66757b;\
    --text:#e6ecec;--accent:#4fc3b5;--on-accent:#06201d}}\
    body{background:var(--page);color:var(--text);font:1rem/1.5 system-ui,sans-serif;max-width:27rem;\
    margin:3rem auto;padding:0 1rem}\
    header{display:flex;align-items:center;gap:.6rem;margin-bottom:1rem;font-size:1.15rem;font-weight:600}\
    main{background:var(--surface);border:1px solid var(--line);border-radius:10px;padding:1.5rem;\
    overflow-wrap:anywhere}\
    h1{font-size:1.35rem;margin:0}h2{font-size:1.1rem;margin-top:2rem}a{color:var(--accent)}\
    input,button{display:block;box-sizing:border-box;width:100%;padding:.5rem .7rem;border-radius:7px;font:inherit}\
    input{margin:.25rem 0 1rem;border:1px solid var(--edge);background:var(--surface);color:inherit}\
    input[readonly]{background:var(--page)}\
    button{border:0;background:var(--accent);color:var(--on-accent);font-weight:600;cursor:pointer}\
    :focus-visible{outline:2px solid var(--accent);outline-offset:2px}\
    dt{font-weight:600}dd{margin:0 0 .5rem}main svg{width:11rem}";

/// The console's logo and the product's name.
const HEADER: &str = "<header><svg width=\"28\" height=\"28\" viewBox=\"0 0 32 32\" aria-hidden=\"true\">\
    <rect width=\"32\" height=\"32\" rx=\"8\" fill=\"#0f766e\"/><path fill=\"#fff\" d=\"M4 12c5-1 8 1 11 5 3-5 7-8 \
    13-9-4 3-6 6-8 10l2 6-6-4c-3 1-6 1-9 0 3-1 4-2 5-3-2-3-4-4-8-5z\"/></svg>Sterna</header>";

#[derive(Deserialize)]
struct Entered {
    password: String,
    repeated: String,
    code: Option<String>,
}

/// A valid link.
struct Link {
    account: Account,
    secret: [u8; 32],
    /// Whether it was sent to the recovery address.
    is_reset: bool,
    /// Whether the form asks for a code. The recovery address replaces the password, not the second factor.
    needs_code: bool,
    /// The language of its pages.
    language: Language,
}

pub(super) fn routes(state: &Arc<ApiState>, listener: ListenerKind) -> Router {
    Router::new()
        .route(&format!("{}/{{token}}", password_link::PATH), get(ask).post(submit))
        .layer(Extension(listener))
        .layer(DefaultBodyLimit::max(FORM_OCTETS))
        .with_state(state.clone())
}

/// Shows the form. A GET must not use up the link, because some programs fetch the links in messages.
async fn ask(
    state: Context,
    (Extension(listener), Extension(client)): (Extension<ListenerKind>, Extension<Client>),
    Path(token): Path<String>,
    headers: HeaderMap,
) -> Response {
    let accepted = accepted_language(&headers);
    if let Err(error) = check_encryption(&state, listener, client.peer.ip(), &headers) {
        return refusal(accepted.unwrap_or_default(), error, "");
    }
    match find(&state, &token, client.peer.ip(), accepted).await {
        Ok(link) => {
            let text = link.language.translate_count(
                state.administration.password_characters(),
                "Choose a password of at least {count} character.",
                "Choose a password of at least {count} characters.",
                &[],
            );
            page(link.language, StatusCode::OK, &text, &form(&link))
        }
        Err(error) => refusal(accepted.unwrap_or_default(), error, ""),
    }
}

async fn submit(
    state: Context,
    (Extension(listener), Extension(client)): (Extension<ListenerKind>, Extension<Client>),
    Path(token): Path<String>,
    headers: HeaderMap,
    body: String,
) -> Response {
    let peer = client.peer.ip().to_canonical();
    let accepted = accepted_language(&headers);
    if let Err(error) = check_encryption(&state, listener, peer, &headers) {
        return refusal(accepted.unwrap_or_default(), error, "");
    }
    // The link is checked first, so that only its holder can make the server hash a password.
    let link = match find(&state, &token, peer, accepted).await {
        Ok(link) => link,
        Err(error) => return refusal(accepted.unwrap_or_default(), error, ""),
    };
    if let Err(error) = set_password(&state, &link, &body).await {
        return refusal(link.language, error, &form(&link));
    }
    let address = link.account.address.to_string();
    // Meaning: see [forgotten passwords](docs/admin/logins.md#forgotten-passwords).
    tracing::info!(%peer, account = %address, reset = link.is_reset, "password set with a link");
    let summary = if link.is_reset { "Resets a forgotten password" } else { "Sets the password with a link" };
    if let Some(audit) = state.audit() {
        let change = RecordedChange {
            actor: address.clone(),
            objects: vec![address.clone()],
            client: (peer.to_string(), client_name(&headers)),
            action: format!("POST {}", password_link::PATH),
            summary: summary.into(),
            ..RecordedChange::default()
        };
        audit_log::store(audit, change).await;
    }
    if let Some(recovery) = state.recovery.as_ref().filter(|_| link.is_reset) {
        recovery.tell_of_reset(&link.account, peer).await;
    }
    let text =
        link.language.translate_with("Your password is set. Log in as {address}.", &[("address", &address)]);
    page(link.language, StatusCode::OK, &text, &next_steps(&state, listener, &link))
}

fn accepted_language(headers: &HeaderMap) -> Option<Language> {
    Language::accepted(headers.get(ACCEPT_LANGUAGE)?.to_str().ok()?)
}

/// Returns the language that the user has chosen, or else that of the browser, or else that of the domain.
async fn language_for(state: &ApiState, account: &Account, accepted: Option<Language>) -> Language {
    let chosen = match &state.recovery {
        Some(recovery) => recovery.chosen_language(account).await,
        None => None,
    };
    let domain = state.directory.domain_by_id(account.domain).await.ok().flatten();
    let of_domain = domain.and_then(|domain| Language::named(domain.language.as_ref()?.as_str()));
    chosen.or(accepted).or(of_domain).unwrap_or_default()
}

/// Returns the part of the page that leads on to the webmail, to mail programs, and to My account.
fn next_steps(state: &ApiState, listener: ListenerKind, link: &Link) -> String {
    let language = link.language;
    let public = &state.public;
    let anchor = |url: &str, text: &'static str| {
        format!("<a href=\"{}\">{}</a>", escape_html(url), language.translate_html(text, &[]))
    };
    let section = |title: &'static str, markup: &str| {
        format!("<h2>{}</h2><p>{markup}</p>", language.translate_html(title, &[]))
    };
    let mut steps = String::new();
    let own = public.has_webmail.then_some("../mail/");
    if let Some(url) = public.webmail_url.as_deref().or(own) {
        steps += &section(translatable("Read your mail"), &anchor(url, translatable("Open the webmail")));
    }
    let advice =
        language.translate_html("Add a mail account there. If it asks for settings, enter these:", &[]);
    steps += &section(translatable("Set up a phone or mail program"), &advice);
    steps += &program_settings(state, link);
    if let Some(url) = password_link::public_url(state, &signed_profile_path(&link.account.address)) {
        let advice = language.translate_html(
            "On an iPhone, iPad or Mac, {download} or scan this code, and install the profile in Settings.",
            &[("download", &anchor(&url, translatable("download the profile")))],
        );
        steps += &format!(
            "<p>{advice}</p><div role=\"img\" aria-label=\"{}\">{}</div>",
            language.translate_html("QR code of the profile", &[]),
            qr_code::image(&url).unwrap_or_default()
        );
    }
    if public.has_console || public.has_webmail || listener == ListenerKind::Private {
        let advice = language.translate_html(
            "{account} has your rules, automatic reply and second factor.",
            &[("account", &anchor("../#/mine", translatable("My account")))],
        );
        steps += &section(translatable("Your settings"), &advice);
    }
    steps
}

/// Returns the list of what a mail program asks for.
fn program_settings(state: &ApiState, link: &Link) -> String {
    let language = link.language;
    let servers = &state.public.client_setup.servers;
    let row = |label: &'static str, value: &str| {
        format!("<dt>{}</dt><dd>{}</dd>", language.translate_html(label, &[]), escape_html(value))
    };
    let server = |port: &str| {
        language.translate_with(
            "{host}, port {port}, SSL/TLS",
            &[("host", servers.host_name.as_str()), ("port", port)],
        )
    };
    let password = match link.account.second_factor {
        true => language.translate("An app password from My account"),
        false => language.translate("Your new password"),
    };
    let calendars =
        servers.calendars.as_ref().map(|one| row(translatable("Calendars and contacts"), &one.url()));
    let rows = [
        row(translatable("Incoming (IMAP)"), &server(&servers.imaps_port.to_string())),
        row(translatable("Outgoing (SMTP)"), &server(&servers.submissions_port.to_string())),
        calendars.unwrap_or_default(),
        row(translatable("User name"), &link.account.address.to_string()),
        row(translatable("Password"), password),
    ];
    format!("<dl>{}</dl>", rows.concat())
}

async fn find(state: &ApiState, token: &str, peer: IpAddr, accepted: Option<Language>) -> ApiResult<Link> {
    let missing = || ApiError::not_found("password link");
    let (id, secret) = password_link::parse(token).ok_or_else(missing)?;
    let (account, is_reset) = match state.directory.account_of_password_link(id, &secret).await {
        Err(Error::NotFound(_)) => (state.directory.account_of_reset_link(id, &secret).await?, true),
        found => (found?, false),
    };
    if is_reset && !password_reset::is_allowed(state, &account).await? {
        return Err(missing());
    }
    let is_usable =
        enabled_account(state, id).await?.is_some() && !state.authenticator.has_external_password(&account);
    let is_allowed = state.authenticator.allows_source(&account, peer).await;
    let is_allowed = is_allowed.map_err(|error| ApiError::unavailable(error.to_string()))?;
    if !is_usable || !is_allowed {
        return Err(missing());
    }
    let language = language_for(state, &account, accepted).await;
    let needs_code = is_reset && state.directory.has_second_factor(&account).await?;
    Ok(Link { account, secret, is_reset, needs_code, language })
}

async fn set_password(state: &ApiState, link: &Link, body: &str) -> ApiResult<()> {
    // A form is encoded like a query.
    let entered = format!("/?{body}").parse().ok().and_then(|uri| Query::<Entered>::try_from_uri(&uri).ok());
    let entered = entered.filter(|entered| entered.password == entered.repeated);
    let Query(entered) =
        entered.ok_or_else(|| ApiError::invalid(link.language.translate("enter the same password twice")))?;
    state.administration.check_chosen_password(
        &entered.password,
        &link.account.address,
        &link.account.name,
    )?;
    let stored =
        state.administration.hash_password(&link.account.address, Secret::new(entered.password)).await?;
    // The code comes last, so that a password that is refused does not use it up.
    if link.needs_code {
        check_code(state, &link.account, entered.code).await?;
    }
    let id = link.account.id;
    match link.is_reset {
        true => state.directory.use_reset_link(id, &link.secret, stored.hash, stored.scram).await?,
        false => state.directory.use_password_link(id, &link.secret, stored.hash, stored.scram).await?,
    }
    state.administration.finish_password_change(&link.account).await;
    Ok(())
}

fn form(link: &Link) -> String {
    let field = |label: &'static str, attributes: &str| {
        format!("<label>{}<input {attributes}></label>", link.language.translate_html(label, &[]))
    };
    let address = escape_html(&link.account.address.to_string());
    let secret = "type=\"password\" autocomplete=\"new-password\" required";
    let mut fields = vec![
        field(translatable("Address"), &format!("value=\"{address}\" autocomplete=\"username\" readonly")),
        field(translatable("New password"), &format!("name=\"password\" {secret} autofocus")),
        field(translatable("Repeat it"), &format!("name=\"repeated\" {secret}")),
    ];
    if link.needs_code {
        let attributes = "name=\"code\" autocomplete=\"one-time-code\" required";
        fields.push(field(translatable("Code of your authenticator app"), attributes));
    }
    let label = link.language.translate_html("Set the password", &[]);
    format!("<form method=\"post\">{}<button>{label}</button></form>", fields.concat())
}

fn refusal(language: Language, error: ApiError, form: &str) -> Response {
    match error.status() {
        status @ StatusCode::NOT_FOUND => page(
            language,
            status,
            language.translate("This link was used or has expired. Ask for a new one."),
            "",
        ),
        status if status.is_server_error() => {
            page(language, status, language.translate("Temporarily unavailable. Try again later."), form)
        }
        status => {
            let message = language.translate_message(&error.into_view().message);
            page(
                language,
                status,
                &language.translate_with("Error: {message}.", &[("message", &message)]),
                form,
            )
        }
    }
}

fn page(language: Language, status: StatusCode, text: &str, markup: &str) -> Response {
    let title = language.translate_html("Your password", &[]);
    let headers = [
        (CONTENT_TYPE, "text/html; charset=utf-8"),
        (CONTENT_SECURITY_POLICY, POLICY),
        (CACHE_CONTROL, "no-store"),
        (REFERRER_POLICY, "no-referrer"),
    ];
    let document = format!(
        "<!doctype html><html {}><meta charset=\"utf-8\"><meta name=\"viewport\" \
         content=\"width=device-width\"><title>{title}</title><style>{STYLE}</style>\
         {HEADER}<main><h1>{title}</h1><p>{}</p>{markup}</main></html>\n",
        language.html_attributes(),
        escape_html(text)
    );
    (status, headers, document).into_response()
}
