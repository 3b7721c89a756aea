//! Judges mail that an account resends in the name of another domain of this system. Only its Resent fields
//! are checked at submission, so for its recipients it is unauthenticated mail from a local domain.

use sterna_gateway_checks::{
    Action, DOMAIN_VERDICTS, DomainVerdict, FailureAction, Judged, PolicyConfig, Verdict, VirusScan,
};
use sterna_storage_directory::Directory;
use sterna_storage_types::{DomainId, DomainName, Result};

/// Returns the domain of this system that `name` is, or is below.
pub(super) async fn local_domain(directory: &Directory, name: &DomainName) -> Result<Option<DomainId>> {
    let names = std::iter::successors(Some(name.as_str()), |name| Some(name.split_once('.')?.1));
    let names: Vec<DomainName> = names.filter_map(|name| name.parse().ok()).collect();
    for name in names {
        if let Some(domain) = directory.domain(&name).await? {
            return Ok(Some(domain.id));
        }
    }
    Ok(None)
}

/// Applies `own_domain_unauthenticated` of each recipient domain. Domains that only a group or a script leads
/// to get the server's setting.
pub(super) async fn judge(
    directory: &Directory,
    policy: &PolicyConfig,
    domains: &[DomainId],
) -> Result<Judged> {
    let verdict = |policy: &PolicyConfig| {
        // One signal alone never refuses a message.
        let (action, score_tenths) = match policy.own_domain_unauthenticated {
            FailureAction::Accept => (Action::Accept, 0),
            FailureAction::Junk | FailureAction::Refuse => (Action::Junk, policy.junk_score_tenths()),
        };
        let reason = "own-domain".to_owned();
        let virus_scan = VirusScan::NotScanned;
        Verdict { action, reason, score_tenths, is_sender_confirmed: true, virus_scan }
    };
    let common = verdict(policy);
    let mut domain_verdicts = Vec::new();
    for id in domains {
        let Some(domain) = directory.domain_by_id(*id).await? else { continue };
        let own = verdict(&policy.of_domain(&domain.policy()));
        if own != common && domain_verdicts.len() < DOMAIN_VERDICTS {
            domain_verdicts.push(DomainVerdict { domain: *id, verdict: own, spam_status: String::new() });
        }
    }
    Ok(Judged {
        verdict: common,
        domain_verdicts,
        account_verdicts: Vec::new(),
        features: Vec::new(),
        features_owner: None,
        header: String::new(),
        client_name: None,
        is_author_confirmed: false,
        fails_dmarc_elsewhere: false,
        observation: None,
        signs: Vec::new(),
    })
}
