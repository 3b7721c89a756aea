//! Sessions in browsers, for the console, the webmail and JMAP (`docs/develop/decisions.md#webmail`).
//!
//! Reading order: `secret` (cookies and CSRF tokens), `validity` (when a session holds, and when it opens mail),
//! `sessions` (finds and ends the sessions of a request), `mail_login` (the requests of the webmail).

mod mail_login;
mod secret;
mod sessions;
mod validity;

pub use mail_login::{MailLogin, MailRefusal, is_from_webmail, is_secure_context};
pub use secret::{CSRF_HEADER, SessionId, SessionScope, SessionSecret, cookie, read_cookie, short_hash};
pub use sessions::{BrowserSessions, OpenSession};
pub use validity::{
    MAIL_SESSION_LIFETIME, WEB_SESSION_LIFETIME, is_temporary, is_valid, opens_mail, still_opens_mail,
};
