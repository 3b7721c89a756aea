//! Says what does not protect incoming mail: a judge of content, a virus scanner, the declaration of a gateway. Mail
//! arrives without them, so no finding is a problem.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use futures::future::join_all;
use sterna_gateway_checks::filters::FiltersConfig;
use sterna_gateway_checks::{Arrival, PolicyConfig};
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_storage_auxiliary::spam::{Owner, SpamStore};
use sterna_storage_auxiliary::trace::{Search, Step, TraceStore};
use sterna_storage_directory::Directory;
use sterna_storage_types::{DomainName, Result, boxed};

/// Domains that are searched for one without a trained classifier.
const READ_DOMAINS: usize = 100;
/// Latest messages of the trace that are searched for a gateway.
const READ_MESSAGES: usize = 50;
/// Sender domains from which a client must have brought mail to look like a gateway.
const GATEWAY_DOMAINS: usize = 10;
/// Labels of the longest domain whose subdomains are recognized in an author.
const OWN_LABELS: usize = 8;

/// The settings and the stores that these checks read.
#[derive(Clone, Copy)]
pub struct Protection<'a> {
    /// The settings for mail from other servers.
    pub policy: &'a PolicyConfig,
    /// The external filters.
    pub filters: &'a FiltersConfig,
    /// Has the domains.
    pub directory: &'a Directory,
    /// Has their classifiers.
    pub spam: &'a SpamStore,
    /// Has the clients of the latest messages.
    pub trace: &'a TraceStore,
}

/// Returns the findings. One for which a store does not answer is left out, because other checks report that.
#[boxed]
pub async fn check_protection(protection: Protection<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(content(protection).await.ok());
    findings.push(viruses(protection));
    if protection.policy.enabled
        && let Ok(steps) = latest_steps(protection.trace).await
    {
        findings.extend(undeclared_gateway(&steps));
        findings.extend(undeclared_machines(protection, &steps).await);
    }
    findings
}

async fn content(protection: Protection<'_>) -> Result<Finding> {
    let Protection { policy, filters, .. } = protection;
    let finding = |state, text: Text| Finding::new(SERVER, &text!("content filter"), state, text);
    let has_filter = filters.rspamd.is_some()
        || filters.spamd.is_some()
        || policy
            .gateway
            .iter()
            .any(|gateway| gateway.junk_fields.as_ref().is_none_or(|all| !all.is_empty()));
    if (policy.enabled && has_filter) || !filters.milter.is_empty() {
        return Ok(finding(State::Ok, text!("an external filter or a gateway judges the content of mail")));
    }
    if !policy.learns() {
        let cure = text!("see docs/admin/filters.md#external-filters and docs/admin/gateways.md");
        return Ok(finding(State::Optional, text!("nothing judges the content of mail")).with_cure(cure));
    }
    let Some(domain) = untrained_domain(protection).await? else {
        return Ok(finding(State::Ok, text!("no domain lacks a trained classifier")));
    };
    let text = text!(
        "only the starting model judges the content of mail for {domain}: its classifier is not trained",
        domain
    );
    let cure = text!(
        "run `sterna spam learn {domain}` once users have sorted mail, or add rspamd or a gateway: see docs/admin/spam-filtering.md",
        domain
    );
    Ok(finding(State::Optional, text).with_cure(cure))
}

async fn untrained_domain(protection: Protection<'_>) -> Result<Option<DomainName>> {
    for domain in protection.directory.domains(None, READ_DOMAINS).await?.items {
        // Junk needs two of a domain's models.
        if protection.spam.knowledge(Owner::Domain(domain.id)).await?.models.len() < 2 {
            return Ok(Some(domain.name.clone()));
        }
    }
    Ok(None)
}

fn viruses(protection: Protection<'_>) -> Finding {
    let finding = |state, text: Text| Finding::new(SERVER, &text!("virus scanner"), state, text);
    match protection.policy.enabled && protection.filters.clamd.is_some() {
        true => finding(State::Ok, text!("ClamAV is configured")),
        false => finding(State::Optional, text!("this server scans no mail for viruses")).with_cure(text!(
            "unless a gateway or a milter does that, add ClamAV: see docs/admin/filters.md#external-filters"
        )),
    }
}

async fn latest_steps(trace: &TraceStore) -> Result<Vec<Step>> {
    let ids = trace.search(&Search::default(), READ_MESSAGES).await?.messages;
    let reads: Vec<_> = ids.into_iter().map(|id| trace.steps(id)).collect();
    Ok(join_all(reads).await.into_iter().flatten().flatten().collect())
}

/// Returns a finding if private addresses have sent mail that claims to be from a domain of this system.
async fn undeclared_machines(protection: Protection<'_>, steps: &[Step]) -> Option<Finding> {
    let Protection { policy, directory, .. } = protection;
    let mut clients = BTreeSet::new();
    for step in
        steps.iter().filter(|step| matches!(detail(step, "reason"), Some("dmarc-fail" | "own-domain")))
    {
        // A gateway is the client of the machines behind it.
        if let Some(client) = detail(step, "client")
            && client
                .parse()
                .is_ok_and(|ip| policy.arrival(ip) == Arrival::PrivateAddress || policy.is_gateway(ip))
            && let Some(author) = detail(step, "author").or(detail(step, "sender"))
            && (detail(step, "reason") == Some("own-domain") || is_in_own_tree(directory, author).await)
        {
            clients.insert(client);
        }
    }
    let clients = Vec::from_iter(clients).join(", ");
    (!clients.is_empty()).then(|| {
        let text = text!("mail from {clients} names one of your domains as its author, and counts as forged", clients);
        Finding::new(SERVER, &text!("private addresses"), State::Optional, text).with_cure(text!(
            "add your own devices to [[policy.device]] or policy.unchecked_networks, a mail server to [[policy.gateway]], and the machines behind it to its internal_networks; a load balancer needs [proxy_protocol] instead: see docs/admin/spam-filtering.md"
        ))
    })
}

/// Returns whether an address is in a domain of this system, or in a subdomain of one.
async fn is_in_own_tree(directory: &Directory, address: &str) -> bool {
    for (at, _) in address.rmatch_indices(['.', '@']).skip(1).take(OWN_LABELS) {
        if let Ok(name) = address[at + 1..].parse::<DomainName>()
            && matches!(directory.domain(&name).await, Ok(Some(_)))
        {
            return true;
        }
    }
    false
}

/// Returns a finding if four fifths of the latest mail from other servers have one client, and many senders.
fn undeclared_gateway(steps: &[Step]) -> Option<Finding> {
    let mut total = 0;
    let mut senders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for step in steps.iter().filter(|step| step.name == "accepted" && detail(step, "login").is_none()) {
        total += 1;
        let is_direct = detail(step, "gateway").is_none()
            && detail(step, "protocol").is_some_and(|protocol| !protocol.contains("LMTP"));
        if let Some(client) = detail(step, "client").filter(|_| is_direct) {
            let domain = detail(step, "sender").and_then(|sender| sender.rsplit('@').next());
            senders.entry(client).or_default().push(domain.unwrap_or_default());
        }
    }
    let found = senders.into_iter().find(|(_, domains)| {
        5 * domains.len() >= 4 * total && domains.iter().collect::<HashSet<_>>().len() >= GATEWAY_DOMAINS
    });
    found.map(|(client, _)| {
        let text = text!("most mail comes through {client}, so its true senders are not checked", client);
        Finding::new(SERVER, &text!("gateway"), State::Optional, text).with_cure(text!(
            "if that is a gateway, add it to [[policy.gateway]]: see docs/admin/gateways.md"
        ))
    })
}

fn detail<'s>(step: &'s Step, name: &str) -> Option<&'s str> {
    step.details.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
}
