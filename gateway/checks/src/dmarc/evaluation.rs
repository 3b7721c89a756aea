//! Compares the domain in From with the domains that SPF and DKIM confirm (RFC 9989 §5.3).

use std::time::Duration;

use sterna_gateway_net::dns::{LookupError, Resolver};
use sterna_storage_types::{DomainName, boxed};

use super::discovery::{self, AppliedPolicy};
use super::record::Policy;
use crate::domain_names::{are_related, is_same_or_below};

/// Timeout for the alignment of signatures after SPF has passed, so that these lookups cannot spoil the result.
const SIGNERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Result of DMARC (RFC 9989 §5.3.5).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DmarcResult {
    /// The domain publishes no policy.
    #[default]
    None,
    /// SPF or DKIM confirms the domain.
    Pass,
    /// Neither SPF nor DKIM confirms the domain.
    Fail,
    /// A DNS lookup failed.
    TempError,
}

/// Result for the domain in From.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DmarcOutcome {
    /// The result.
    pub result: DmarcResult,
    /// The domain in From; empty if there is none.
    pub domain: String,
    /// The action that the domain's owner requests if the result is [`DmarcResult::Fail`]; `None` if there is
    /// no policy.
    pub policy: Option<Policy>,
    /// Whether SPF or DKIM confirms the domain. This is evaluated even if the domain has no policy.
    pub is_aligned: bool,
    /// Whether SPF confirms the domain, regardless of the DKIM result.
    pub is_aligned_by_spf: bool,
    /// Whether DKIM confirms the domain, regardless of the SPF result.
    pub is_aligned_by_dkim: bool,
    /// Whether the published policy is quarantine or reject, even if only as a test: receivers that follow
    /// RFC 7489 ignore `t=y`.
    pub is_protected: bool,
    /// Whether the domain's name servers have failed to give its policy, and neither SPF nor DKIM speaks for it.
    pub is_policy_missed: bool,
    /// The domain that publishes the policy, if it requests reports.
    pub reported: Option<String>,
}

/// A domain that SPF or DKIM may confirm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identifier {
    /// The domain, in lower case.
    pub domain: String,
    /// Whether the domain comes from SPF rather than from DKIM.
    pub is_spf: bool,
    /// Whether the check passed; `None` if it failed temporarily.
    pub is_confirmed: Option<bool>,
}

/// Evaluates the policy of the author's domain. The identifier of SPF must be the first. The caller must apply
/// a timeout.
#[boxed]
pub async fn evaluate(resolver: &Resolver, author: &DomainName, identifiers: &[Identifier]) -> DmarcOutcome {
    let domain = author.as_str();
    let outcome = DmarcOutcome { domain: domain.to_owned(), ..DmarcOutcome::default() };
    let failed = |_: LookupError| DmarcOutcome { result: DmarcResult::TempError, ..outcome.clone() };
    let applied = match discovery::policy(resolver, domain).await {
        Ok(applied) => applied,
        Err(error) => return failed(error),
    };
    let policy = applied
        .as_ref()
        .map(|applied| if applied.record.is_testing { applied.policy.lowered() } else { applied.policy });
    let is_protected = applied.as_ref().is_some_and(|applied| applied.policy != Policy::None);
    let reported = applied.as_ref().filter(|one| one.record.wants_reports).map(|one| one.domain.clone());
    let outcome = DmarcOutcome { reported, is_protected, ..outcome };
    let mut is_unknown = false;
    for identifier in identifiers.iter().filter(|identifier| identifier.is_confirmed != Some(false)) {
        match is_aligned(resolver, domain, identifier, applied.as_ref()).await {
            Ok(true) if identifier.is_confirmed == Some(true) => {
                let result = if policy.is_some() { DmarcResult::Pass } else { DmarcResult::None };
                let is_aligned_by_spf = identifier.is_spf;
                let signed = has_aligned_signer(resolver, domain, identifiers, applied.as_ref());
                let is_aligned_by_dkim = !is_aligned_by_spf
                    || tokio::time::timeout(SIGNERS_TIMEOUT, signed).await.unwrap_or(false);
                return DmarcOutcome {
                    result,
                    policy,
                    is_aligned: true,
                    is_aligned_by_spf,
                    is_aligned_by_dkim,
                    ..outcome
                };
            }
            Ok(is_aligned) => is_unknown |= is_aligned,
            Err(_) => is_unknown = true,
        }
    }
    let result = match policy {
        None => DmarcResult::None,
        // RFC 9989 §5.3.6.
        Some(_) if is_unknown => DmarcResult::TempError,
        Some(_) => DmarcResult::Fail,
    };
    DmarcOutcome { result, policy, ..outcome }
}

async fn has_aligned_signer(
    resolver: &Resolver,
    author: &str,
    identifiers: &[Identifier],
    applied: Option<&AppliedPolicy>,
) -> bool {
    for signer in identifiers {
        if !signer.is_spf
            && signer.is_confirmed == Some(true)
            && is_aligned(resolver, author, signer, applied).await.unwrap_or(false)
        {
            return true;
        }
    }
    false
}

/// Returns whether the identifier is aligned with the author's domain. Strict alignment requires equal
/// domains; relaxed alignment requires the same organizational domain.
async fn is_aligned(
    resolver: &Resolver,
    author: &str,
    identifier: &Identifier,
    applied: Option<&AppliedPolicy>,
) -> Result<bool, LookupError> {
    if identifier.domain == author {
        return Ok(true);
    }
    let Some(applied) = applied else {
        // Without a policy record, alignment is decided by comparing the names alone.
        return Ok(are_related(&identifier.domain, author));
    };
    let is_strict =
        if identifier.is_spf { applied.record.is_spf_strict } else { applied.record.is_dkim_strict };
    if is_strict {
        return Ok(false);
    }
    let organization = discovery::organization(resolver, author).await?;
    // Compare the names first, so that a failed lookup for an unrelated domain cannot change the result.
    Ok(is_same_or_below(&identifier.domain, &organization)
        && discovery::organization(resolver, &identifier.domain).await? == organization)
}
