//! Where an account is logged in, and how a device is set up.

use schemars::JsonSchema;
use serde::Serialize;
use sterna_storage::types::Timestamp;

/// A session in a browser.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct BrowserSessionView {
    /// Identifies it.
    pub id: String,
    /// When the account logged in, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub created: Timestamp,
    /// When the session ends, in milliseconds since 1970.
    #[schemars(with = "i64")]
    pub expires: Timestamp,
    /// IP address of the login; `null` if an earlier release has begun the session.
    pub source: Option<String>,
    /// What the browser calls itself (`User-Agent`).
    pub client: String,
    /// Whether this request belongs to the session.
    pub current: bool,
}

/// The last login of a mail program with one protocol, address and credential.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct RecentLoginView {
    /// `imap`, `pop3`, `smtp`, `managesieve` or `jmap`.
    pub protocol: String,
    /// IP address of the program.
    pub source: String,
    /// When, in milliseconds since 1970. Further logins within 15 minutes may be missing.
    #[schemars(with = "i64")]
    pub at: Timestamp,
    /// What it has logged in with.
    pub credential: CredentialView,
    /// Id of the app password, if it was one.
    pub app_password_id: Option<String>,
    /// Name of that app password, unless it is deleted.
    pub app_password_name: Option<String>,
}

/// What a mail program has logged in with.
#[derive(Debug, Clone, Copy, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CredentialView {
    /// The account's own password.
    Password,
    /// A temporary password, which an administrator has set.
    TemporaryPassword,
    /// An app password.
    AppPassword,
    /// A token of an identity provider.
    Token,
}

/// Settings of an account for mail programs. They contain no password.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct ClientSetupView {
    /// Name to log in with.
    pub login: String,
    /// Host name of IMAP and submission.
    pub host_name: String,
    /// Port of IMAP over implicit TLS.
    pub imaps_port: u16,
    /// Port of submission over implicit TLS.
    pub submissions_port: u16,
    /// Configuration profile for Apple's devices, in base64.
    pub profile: String,
    /// Whether the profile is signed with the server's certificate.
    pub profile_signed: bool,
    /// Where a device gets the profile without a login; `null` without `public.https`.
    pub profile_url: Option<String>,
    /// That URL as a QR code: an SVG image.
    pub profile_image: Option<String>,
}
