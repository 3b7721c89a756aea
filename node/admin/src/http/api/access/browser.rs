//! Opens the session of a browser that has logged in: decides what it opens, and sets its cookies.

use std::net::IpAddr;
use std::sync::Arc;

use axum::http::{HeaderMap, header};
use sterna_node_driver::browser::{
    MAIL_SESSION_LIFETIME, SessionScope, SessionSecret, WEB_SESSION_LIFETIME, is_secure_context,
};
use sterna_node_driver::http_login;
use sterna_node_operations::audit_log::{RecordedChange, store};
use sterna_storage_directory::Account;
use sterna_storage_types::Credential;

use crate::http::audit::client_name;
use crate::http::caller::SignedIn;
use crate::http::error::{ApiError, ApiResult};
use crate::http::session::{self, Entry, NewSession};
use crate::http::state::{ApiState, ListenerKind};

/// The request with which a browser logs in.
pub(super) struct Browser<'r> {
    pub(super) listener: ListenerKind,
    pub(super) peer: IpAddr,
    pub(super) headers: &'r HeaderMap,
    /// Whether it asks for a mail session alone.
    pub(super) is_mail_only: bool,
    /// Whether it asks to stay logged in to the webmail.
    pub(super) stays: bool,
}

/// Returns whether the browser has used HTTPS. If so, the cookie is marked `Secure`.
pub(super) fn is_secure(listener: ListenerKind, headers: &HeaderMap) -> bool {
    http_login::is_secure(listener == ListenerKind::Public, headers)
}

/// Returns whether the webmail works at the URL that the browser has used.
pub(super) fn has_webmail(state: &ApiState, listener: ListenerKind, headers: &HeaderMap) -> bool {
    state.public.has_webmail && is_secure_context(listener == ListenerKind::Public, headers)
}

impl Browser<'_> {
    /// Opens a session, and records the login. `change` has the action, the summary and the values. Also returns the
    /// header fields that set the cookies.
    pub(super) async fn open_session(
        &self,
        state: &ApiState,
        account: Arc<Account>,
        entry: Entry,
        change: RecordedChange,
    ) -> ApiResult<(HeaderMap, SignedIn)> {
        let Self { listener, peer, headers, .. } = *self;
        let is_secure = is_secure(listener, headers);
        if self.is_mail_only && !has_webmail(state, listener, headers) {
            return Err(ApiError::not_found("the webmail").in_field("mail_only"));
        }
        let is_mail_only = self.is_mail_only || !state.has_roles(listener);
        let mut cookies = HeaderMap::new();
        // A login at a provider may only confirm a credential, and must not leave one more session each time.
        let ends_console = is_mail_only || matches!(entry, Entry::SingleSignOn(_));
        if let Some(old) = SessionSecret::of_console(headers).filter(|_| ends_console) {
            state.directory.delete_web_session(old.account, old.id()).await?;
            if is_mail_only {
                cookies.append(header::SET_COOKIE, old.removed_cookie(is_secure));
            }
        }
        let old_mail = session::mail_secret(state, listener, headers);
        // A login to administer keeps the mail session, with its lifetime and its push subscriptions.
        let keeps_mail =
            !is_mail_only && !self.stays && session::opens_mail(state, old_mail.clone(), account.id).await?;
        let is_link = matches!(&entry, Entry::SingleSignOn(login) if login.provider.is_none());
        let scope = match is_mail_only {
            true => SessionScope::Mail,
            false if keeps_mail || is_link || !has_webmail(state, listener, headers) => SessionScope::Console,
            false => SessionScope::ConsoleAndMail,
        };
        if let Some(old) = old_mail.filter(|_| !keeps_mail) {
            state.directory.delete_web_session(old.account, old.id()).await?;
        }
        // Sterna does not learn of a new password in LDAP or SQL, which must end the session.
        let stays = self.stays
            && account.password_hash.is_some()
            && scope != SessionScope::Console
            && matches!(entry, Entry::Password { credential: Credential::Password, .. });
        let lifetime = if stays { MAIL_SESSION_LIFETIME } else { WEB_SESSION_LIFETIME };
        let secret = SessionSecret::new(account.id, scope);
        if scope != SessionScope::Mail {
            cookies.append(header::SET_COOKIE, secret.cookie(WEB_SESSION_LIFETIME, is_secure));
        }
        if let Some(mail) = secret.for_mail() {
            cookies.append(header::SET_COOKIE, mail.cookie(lifetime, is_secure));
        }
        let new = NewSession { entry, secret, lifetime, source: peer, client: client_name(headers) };
        let signed_in = session::start(state, account, new).await?;
        // Meaning: an account uses the [admin API](docs/reference/admin-api.md#access) or the console.
        tracing::info!(%peer, account = %signed_in.account.address, "http login");
        if let Some(audit) = state.audit() {
            let actor = signed_in.account.address.to_string();
            let client = (peer.to_canonical().to_string(), client_name(headers));
            store(audit, RecordedChange { objects: vec![actor.clone()], actor, client, ..change }).await;
        }
        Ok((cookies, signed_in))
    }
}
