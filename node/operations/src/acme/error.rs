//! Why an order failed, and what an operator can do about it.

use instant_acme::Problem;
use sterna_gateway_net::dns::UpdateError;
use sterna_node_config::ChallengeKind;

/// Prefix of the error types of RFC 8555 §6.7.
const KNOWN_TYPES: &str = "urn:ietf:params:acme:error:";

/// Why an order failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum OrderError {
    /// The authority could not confirm that a name belongs to this server.
    #[error("{name}: {}", describe(.problem))]
    Validation {
        /// The host name or IP address that failed validation.
        name: String,
        /// The problem that the authority has reported.
        problem: Problem,
    },
    /// The authority refused a request.
    #[error("{}", describe(.0))]
    Refused(Problem),
    /// The authority does not offer the configured type of challenge.
    #[error("{0}: the authority does not offer this challenge")]
    NoChallenge(String),
    /// The authority rejected the order without giving a reason.
    #[error("the authority has rejected the order")]
    Rejected,
    /// The authority took too long.
    #[error("timed out waiting for the authority's checks")]
    Timeout,
    /// The challenge's record was not published.
    #[error(transparent)]
    Dns(#[from] UpdateError),
    /// The authority cannot be reached, or its answer is not valid.
    #[error("{0:#}")]
    Connection(anyhow::Error),
    /// A file that the configuration names is not valid, or the store does not answer.
    #[error("{0:#}")]
    Local(anyhow::Error),
}

impl From<instant_acme::Error> for OrderError {
    fn from(error: instant_acme::Error) -> Self {
        match error {
            instant_acme::Error::Api(problem) => Self::Refused(problem),
            instant_acme::Error::Timeout(_) => Self::Timeout,
            error => Self::Connection(error.into()),
        }
    }
}

impl From<sterna_storage_types::Error> for OrderError {
    fn from(error: sterna_storage_types::Error) -> Self {
        Self::Local(error.into())
    }
}

fn describe(problem: &Problem) -> String {
    let kind = problem.r#type.as_deref().unwrap_or("unknown error");
    let kind = kind.strip_prefix(KNOWN_TYPES).unwrap_or(kind);
    let mut text = format!("{} ({kind})", problem.detail.as_deref().unwrap_or("no details"));
    for part in &problem.subproblems {
        text.push_str(&format!("; {part}"));
    }
    text
}

impl OrderError {
    /// Returns the error type of RFC 8555 §6.7, without its prefix.
    fn kind(&self) -> Option<&str> {
        let (Self::Validation { problem, .. } | Self::Refused(problem)) = self else { return None };
        problem.r#type.as_deref()?.strip_prefix(KNOWN_TYPES)
    }

    /// Returns whether the authority may have refused the certificate's key, as it does with a compromised one.
    pub(super) fn is_refused_key(&self) -> bool {
        matches!(self.kind(), Some("badCSR" | "badPublicKey"))
    }

    /// Returns whether the error means that the stored ACME account is unknown to the authority.
    pub(super) fn is_unknown_account(&self) -> bool {
        self.kind() == Some("accountDoesNotExist")
    }

    /// Returns what an operator can do.
    pub(super) fn advice(&self, challenge: ChallengeKind) -> &'static str {
        let kind = match self {
            Self::NoChallenge(_) => return "choose another acme.challenge",
            Self::Rejected | Self::Timeout => return "no action needed: the server retries the order",
            Self::Dns(_) => {
                return "check server and key_file in [acme.dns], and that the key may update the zone";
            }
            Self::Connection(_) => {
                return "check acme.directory, and that this server reaches it by HTTPS and trusts its certificate";
            }
            Self::Local(_) => return "check the files named in [acme]",
            Self::Validation { .. } | Self::Refused(_) => self.kind().unwrap_or_default(),
        };
        match (kind, challenge) {
            ("dns", _) => "publish A or AAAA records for this name that point to this server",
            ("connection", ChallengeKind::Http) => {
                "open port 80 for everyone, and check that the A and AAAA records point to this server"
            }
            ("connection" | "tls", _) => {
                "open port 443 for everyone, and check that the A and AAAA records point to this server"
            }
            ("unauthorized" | "incorrectResponse", ChallengeKind::Dns) => {
                "the record has not reached all name servers yet: raise acme.dns.wait_seconds"
            }
            ("unauthorized" | "incorrectResponse", _) => {
                "another server answers for this name: check its A and AAAA records"
            }
            ("caa", _) => {
                "a CAA record of the domain forbids this authority: change the record or acme.directory"
            }
            ("rateLimited", _) => "no action needed: the server retries when the authority allows it",
            ("rejectedIdentifier" | "unsupportedIdentifier", _) => {
                "the authority issues no certificates for this name: change server.host_name or acme.names"
            }
            ("externalAccountRequired", _) => "set acme.account and acme.account_key_file",
            ("invalidProfile", _) => "correct acme.profile",
            ("accountDoesNotExist", _) => "no action needed: the server creates a new account",
            _ => "see the authority's documentation for this error",
        }
    }
}
