//! Handlers that run the checks of `sterna doctor`. The daily run uses the same checks.

use std::collections::HashSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State as Shared;
use sterna_gateway_calendar::zone;
use sterna_node_api::{ChecksQuery, DomainChecksQuery, RelayTarget, Text, text};
use sterna_node_cluster::readiness::STORES_ANSWER_TIMEOUT;
use sterna_node_operations::doctor::{
    Ceiling, Checker, Finding, Installation, ProblemChanges, Protection, SERVER, State, check_backups,
    check_bodies, check_companies, check_configuration, check_damage, check_digests, check_domain_move,
    check_erasure, check_hand_over, check_hourly_limit, check_journal, check_key_task, check_leavers,
    check_old_server, check_open_aliases, check_open_groups, check_protection, check_safekeeping,
    check_server, check_sync, check_time_zones, check_tokens, check_versions, shows_pending_key,
    without_phishing_checks,
};
use sterna_storage_directory::Domain;
use sterna_storage_types::{DomainName, Error, boxed};

use super::{check_notices, cluster};
use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::api::domain::load_or_404;
use crate::http::api::domains::dns_records;
use crate::http::api::flow::queue;
use crate::http::error::ApiResult;
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Checks the state of the server, and checks its mail hosts from the point of view of other mail servers.
pub(crate) async fn server(state: Context, query: ApiQuery<ChecksQuery>) -> ApiResult<Json<Vec<Finding>>> {
    let checker = state.doctor.checker()?;
    let (findings, _) = server_findings(&state, &checker, query.hosts.unwrap_or(true)).await?;
    marked(&state, findings).await
}

/// Compares the DNS records of a domain with the required records. If the domain relays its mail, also checks
/// the target server.
pub(crate) async fn domain(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<DomainChecksQuery>,
) -> ApiResult<Json<Vec<Finding>>> {
    let findings = if query.records.unwrap_or(true) {
        let checker = state.doctor.checker()?;
        domain_findings(&state, &checker, &name).await?
    } else {
        let domain = load_or_404(&state, &name).await?;
        setting_findings(&state, &domain, &name).await?
    };
    marked(&state, findings).await
}

async fn marked(state: &ApiState, mut findings: Vec<Finding>) -> ApiResult<Json<Vec<Finding>>> {
    let accepted = state.doctor.accepted_ids().await?;
    findings.iter_mut().for_each(|finding| finding.accepted = accepted.contains(&finding.id));
    Ok(Json(findings))
}

/// Returns what [`Installation::check_server`] returns.
async fn server_findings(
    state: &Arc<ApiState>,
    checker: &Checker,
    with_hosts: bool,
) -> ApiResult<(Vec<Finding>, HashSet<String>)> {
    let counts = queue::counts_of(&state.queue).await?;
    let cluster = match state.cluster {
        Some(_) => Some(cluster::status(Shared(state.clone())).await?.0),
        None => None,
    };
    let mut findings = check_server(&counts, cluster.as_ref());
    findings.insert(1, Box::pin(check_bodies(&state.bodies)).await);
    let config = state.config.current();
    findings.extend(check_erasure(&state.bodies, state.mail.database(), config.trace.retention().age).await);
    findings.push(check_damage(&state.bodies.damage_record()).await);
    if let Some(cluster) = &state.cluster
        && let Ok(Ok(nodes)) =
            tokio::time::timeout(STORES_ANSWER_TIMEOUT, cluster.registrar().roster().nodes()).await
    {
        findings.push(check_versions(&nodes));
    }
    if let (Some(node), Some(view)) = (&state.cluster, &cluster) {
        let peers = node.region_peers();
        findings.extend(check_hand_over(view, &*peers, state.region.holder()).await);
    }
    findings.extend(check_configuration(&state.directory, &state.queue).await);
    if let Some(backups) = &state.maintenance.backups {
        findings.push(check_backups(backups).await);
        findings.extend(check_safekeeping(backups));
    }
    findings.extend(Box::pin(check_sync(&state.sync, config.scim.group_senders.is_some())).await);
    findings.extend(check_hourly_limit(&state.directory, &state.queue).await?);
    findings.extend(check_digests(&state.directory, &state.mail, &state.queue).await?);
    findings.extend(check_tokens(&state.directory).await);
    if state.mail.shares_across_domains() {
        findings.extend(check_companies(&state.directory).await);
    }
    let protection = Protection {
        policy: &config.policy,
        filters: &config.filters,
        directory: &state.directory,
        spam: &state.spam,
        trace: &state.logs.trace,
    };
    findings.extend(check_protection(protection).await);
    findings.extend(dns_records::senders(state, checker.resolver()).await.check());
    let zones = zone::status();
    let mut of_node = vec![check_time_zones(&zones.version, zones.year, zones.fault.as_deref())];
    of_node.extend(Ceiling::DirectoryCache.check(SERVER, state.directory.cache_percent()));
    if let Some(jmap) = &state.jmap {
        of_node.extend(Ceiling::PushWatches.check(SERVER, jmap.push_watch_percent()));
    }
    let mut hosts = Vec::new();
    if with_hosts {
        let all = state.mail_hosts().await?;
        hosts.extend(all.primary.iter().chain(&all.backup).map(ToString::to_string));
    }
    let (machine, hosts) = tokio::join!(Box::pin(checker.machine()), checker.hosts(&hosts));
    of_node.extend(machine);
    let ids = of_node.iter().map(|one| one.id.clone()).collect();
    Ok(([findings, of_node, hosts].concat(), ids))
}

async fn domain_findings(
    state: &Arc<ApiState>,
    checker: &Checker,
    name: &DomainName,
) -> ApiResult<Vec<Finding>> {
    let domain = load_or_404(state, name).await?;
    let relay_to = domain.relay.as_ref().map(RelayTarget::from);
    let mut records = dns_records::advised(state, checker.resolver(), &domain, name).await?;
    checker.enforcement().advise(&state.logs.reports, &domain, &mut records).await?;
    let mut findings = checker.domain(name.as_str(), &records, relay_to.as_ref()).await;
    if findings.iter().any(shows_pending_key) {
        state.directory.wake_dkim_tasks(&[domain.id]).await?;
    }
    findings.extend(setting_findings(state, &domain, name).await?);
    Ok(findings)
}

/// Returns the findings that need no DNS. A domain alias has none.
async fn setting_findings(state: &ApiState, domain: &Domain, name: &DomainName) -> ApiResult<Vec<Finding>> {
    let mut findings = Vec::new();
    if domain.name == *name && !domain.phishing_checks {
        findings.push(without_phishing_checks(name.as_str()));
    }
    if domain.name == *name && domain.relay.is_none() {
        let task = state.directory.dkim_work(domain.id).await?.and_then(|work| work.task);
        findings.extend(task.and_then(|task| check_key_task(domain, task)));
    }
    if domain.name == *name {
        findings.extend(check_journal(&state.directory, domain).await?);
        findings.extend(check_open_groups(&state.directory, domain).await?);
        findings.extend(check_open_aliases(&state.directory, domain).await?);
        findings.extend(check_leavers(&state.directory, domain).await?);
        let moving = check_domain_move(&state.domain_moves, domain).await?;
        let is_moving = moving.is_some();
        findings.extend(moving);
        findings.extend(check_old_server(&state.directory, domain, is_moving).await?);
        let percent = state.groupware.company_book_percent(domain.id).await?;
        findings.extend(Ceiling::CompanyBook.check(name.as_str(), percent));
    }
    Ok(findings)
}

/// The installation of this server, as the scheduled checks see it.
pub struct CheckedInstallation(pub Arc<ApiState>);

#[boxed]
impl Installation for CheckedInstallation {
    async fn check_server(&self, checker: &Checker) -> Result<(Vec<Finding>, HashSet<String>), Error> {
        let findings = server_findings(&self.0, checker, true).await;
        findings.map_err(|error| Error::Unavailable(error.into_view().message.into()))
    }

    async fn domain_names(&self) -> Result<Vec<DomainName>, Error> {
        let mut names: Vec<DomainName> = Vec::new();
        loop {
            let page = self.0.directory.domains(names.last(), ADMIN_PAGE_ITEMS).await?;
            names.extend(page.items.iter().map(|domain| domain.name.clone()));
            if page.next.is_none() {
                break;
            }
        }
        let domains = names.len();
        loop {
            let page = self.0.directory.alias_domains(names[domains..].last(), ADMIN_PAGE_ITEMS).await?;
            names.extend(page.items.into_iter().map(|alias| alias.name));
            if page.next.is_none() {
                return Ok(names);
            }
        }
    }

    async fn check_domain(&self, checker: &Checker, name: DomainName) -> Vec<Finding> {
        domain_findings(&self.0, checker, &name).await.unwrap_or_else(|error| {
            let error = error.into_view();
            let state = match error.kind.as_str() {
                "not_found" => return Vec::new(),
                "invalid" => State::Problem,
                _ => State::Unknown,
            };
            vec![Finding::new(name.as_str(), &text!("records"), state, Text::verbatim(error.message))]
        })
    }

    async fn report(&self, changes: &[ProblemChanges]) -> Result<(), Error> {
        check_notices::send(&self.0, changes).await
    }
}
