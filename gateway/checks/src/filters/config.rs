//! Settings of the filters.

use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Deserializer};
use sterna_gateway_login::{InlinePassword, PasswordSource};

/// The filters that are in use.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FiltersConfig {
    /// rspamd's `normal` worker.
    pub rspamd: Option<FilterConfig>,
    /// SpamAssassin's spamd.
    pub spamd: Option<FilterConfig>,
    /// ClamAV's clamd.
    pub clamd: Option<FilterConfig>,
    /// Milters, in the order in which they see a message.
    #[serde(deserialize_with = "milters")]
    pub milter: Vec<FilterConfig>,
    /// Whether the spam filters and milters also see the mail that accounts submit. The virus scanner always does.
    pub outgoing: bool,
    /// The filters that are trained with the messages that users move to and from Junk.
    pub learning: LearningConfig,
}

/// The filters that are trained with the messages that users move to and from Junk.
#[derive(Debug, Clone, PartialEq, Eq, Default, Deserialize)]
#[serde(try_from = "LearningTable")]
pub struct LearningConfig {
    /// rspamd's controller.
    pub rspamd: Option<FilterAddress>,
    /// The controller's password.
    pub rspamd_password: Option<PasswordSource>,
    /// SpamAssassin's spamd, started with `--allow-tell`.
    pub spamd: Option<FilterAddress>,
}

/// [`LearningConfig`] as written in the file.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct LearningTable {
    rspamd: Option<FilterAddress>,
    rspamd_password: Option<InlinePassword>,
    rspamd_password_file: Option<PathBuf>,
    spamd: Option<FilterAddress>,
}

impl TryFrom<LearningTable> for LearningConfig {
    type Error = String;

    fn try_from(table: LearningTable) -> Result<Self, Self::Error> {
        let LearningTable { rspamd, rspamd_password: inline, rspamd_password_file: file, spamd } = table;
        let rspamd_password = PasswordSource::either("rspamd_password", inline.as_ref(), file.as_ref())?;
        Ok(Self { rspamd, rspamd_password, spamd })
    }
}

/// Settings of a filter.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FilterConfig {
    /// The address at which the filter listens.
    pub address: FilterAddress,
    /// Timeout for scanning one message.
    #[serde(default = "default_timeout_seconds")]
    pub timeout_seconds: u64,
    /// What happens to mail while the filter is unavailable. By default mail is accepted if a spam filter is
    /// unavailable, and deferred if a virus scanner or milter is unavailable.
    pub unavailable: Option<UnavailableAction>,
    /// What happens to mail that exceeds the filter's limits. By default it is refused for clamd, and for rspamd if
    /// `unavailable` defers; spamd judges its beginning. Milters report no such limit.
    pub too_large: Option<TooLargeAction>,
}

/// The part of [`FilterConfig`] that applies to a milter.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MilterConfig {
    address: FilterAddress,
    #[serde(default = "default_timeout_seconds")]
    timeout_seconds: u64,
    unavailable: Option<UnavailableAction>,
}

fn milters<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<FilterConfig>, D::Error> {
    let filter = |milter: MilterConfig| {
        let MilterConfig { address, timeout_seconds, unavailable } = milter;
        FilterConfig { address, timeout_seconds, unavailable, too_large: None }
    };
    Ok(Vec::<MilterConfig>::deserialize(deserializer)?.into_iter().map(filter).collect())
}

fn default_timeout_seconds() -> u64 {
    10
}

/// `host:port`, or the absolute path of a Unix socket.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum FilterAddress {
    /// Host and port.
    Tcp(String),
    /// Path of a Unix socket.
    Unix(PathBuf),
}

impl fmt::Display for FilterAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => f.write_str(address),
            Self::Unix(path) => write!(f, "{}", path.display()),
        }
    }
}

impl TryFrom<String> for FilterAddress {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.starts_with('/') {
            return Ok(Self::Unix(text.into()));
        }
        let port =
            text.rsplit_once(':').and_then(|(host, port)| (!host.is_empty()).then(|| port.parse::<u16>()));
        match port {
            Some(Ok(1..)) => Ok(Self::Tcp(text)),
            _ => Err(format!("invalid address {text:?}: use HOST:PORT or the path of a socket")),
        }
    }
}

/// What happens to mail that a filter could not scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum UnavailableAction {
    /// The message is accepted without a scan.
    Accept,
    /// The client is asked to send the message again later.
    Defer,
}

/// What happens to mail that exceeds a filter's limits. Deferring it would not help.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TooLargeAction {
    /// The message is accepted without a scan.
    Accept,
    /// The message is refused.
    Refuse,
}
