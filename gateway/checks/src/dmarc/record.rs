//! DMARC policy records (RFC 9989 §4.7).

use crate::tag_list::TagList;

/// The action that a domain's owner requests for mail that fails DMARC (RFC 9989 §4.7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Policy {
    /// Take no action.
    None,
    /// Treat the message as suspicious.
    Quarantine,
    /// Refuse the message.
    Reject,
}

impl Policy {
    /// Returns the policy's name as it appears in DMARC records and in `Authentication-Results`.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Quarantine => "quarantine",
            Self::Reject => "reject",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        [Self::None, Self::Quarantine, Self::Reject]
            .into_iter()
            .find(|one| one.name().eq_ignore_ascii_case(text))
    }

    pub(super) fn lowered(self) -> Self {
        match self {
            Self::Reject => Self::Quarantine,
            Self::Quarantine | Self::None => Self::None,
        }
    }
}

/// A policy record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Record {
    /// `p`: the policy for the domain itself.
    pub(super) policy: Policy,
    /// `sp`: the policy for existing subdomains.
    pub(super) of_subdomains: Policy,
    /// `np`: the policy for subdomains that do not exist.
    pub(super) of_missing_subdomains: Policy,
    /// `adkim=s`: whether DKIM alignment is strict.
    pub(super) is_dkim_strict: bool,
    /// `aspf=s`: whether SPF alignment is strict.
    pub(super) is_spf_strict: bool,
    /// `t=y`: whether receivers apply the next milder policy.
    pub(super) is_testing: bool,
    /// `rua`: whether the record requests reports.
    pub(super) wants_reports: bool,
    /// `psd`: whether the domain is a public suffix, under which others register domains; `None` if unstated.
    pub(super) is_public_suffix: Option<bool>,
}

/// Returns whether a TXT record is a DMARC record.
pub(super) fn is_dmarc(text: &[u8]) -> bool {
    TagList::parse_tolerantly(text.split(|octet| *octet == b';').next().unwrap_or_default()).first()
        == Some(("v", "DMARC1"))
}

impl Record {
    /// Parses a record. An invalid tag gets its default value, with one exception: if the policy is invalid
    /// and the record requests no reports, the whole record is ignored (RFC 9989 §4.10.1) and the result is
    /// `None`.
    pub(super) fn parse(text: &[u8]) -> Option<Self> {
        let tags = TagList::parse_tolerantly(text);
        let policy = tags.get("p").and_then(Policy::parse);
        let optional = |name: &str| match tags.get(name) {
            Some(text) => Policy::parse(text).map(Some),
            None => Some(None),
        };
        let is_yes =
            |name: &str, value: &str| tags.get(name).is_some_and(|text| text.eq_ignore_ascii_case(value));
        let mut record = Self {
            policy: Policy::None,
            of_subdomains: Policy::None,
            of_missing_subdomains: Policy::None,
            wants_reports: tags.all("rua").any(|reports| reports.contains(':')),
            is_testing: is_yes("t", "y"),
            is_dkim_strict: is_yes("adkim", "s"),
            is_spf_strict: is_yes("aspf", "s"),
            is_public_suffix: if is_yes("psd", "y") {
                Some(true)
            } else {
                is_yes("psd", "n").then_some(false)
            },
        };
        match (policy, optional("sp"), optional("np")) {
            (Some(policy), Some(of_subdomains), Some(of_missing)) => {
                let of_subdomains = of_subdomains.unwrap_or(policy);
                record.policy = policy;
                record.of_subdomains = of_subdomains;
                record.of_missing_subdomains = of_missing.unwrap_or(of_subdomains);
            }
            _ if record.wants_reports => {}
            _ => return None,
        }
        Some(record)
    }
}

/// Runs the record parser on arbitrary input, for fuzzing.
#[cfg(any(test, fuzzing, feature = "testing"))]
pub(crate) fn parse_any(text: &[u8]) {
    let _ = (is_dmarc(text), Record::parse(text));
}
