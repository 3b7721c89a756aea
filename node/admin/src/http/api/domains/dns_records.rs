//! Handler for the DNS records that a domain's zone needs.

use std::time::Duration;

use axum::Json;
use sterna_gateway_delivery::{dkim, reports};
use sterna_gateway_net::ServerTls;
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::ip_network::Network;
use sterna_node_api::{DkimState, DnsQuery, DnsRecord, DnsStage};
use sterna_node_cluster::mail_hosts::MailHosts;
use sterna_node_config::mail_servers::CalendarServer;
use sterna_node_operations::dns_advice::{Senders, Situation, address_term, advise, sending_networks};
use sterna_node_operations::host_records::HostRecords;
use sterna_node_operations::{issued, tls_policy};
use sterna_storage_directory::Domain;
use sterna_storage_types::DomainName;

use crate::http::api::account::ADMIN_PAGE_ITEMS;
use crate::http::api::domain::load_or_404;
use crate::http::error::{ApiError, ApiResult};
use crate::http::extract::{ApiPath, ApiQuery};
use crate::http::state::{ApiState, Context};

/// Time for comparing the nodes with the addresses of the mail hosts.
const SENDERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the DNS records that the zone of a domain or domain alias needs.
pub(crate) async fn list(
    state: Context,
    name: ApiPath<DomainName>,
    query: ApiQuery<DnsQuery>,
) -> ApiResult<Json<Vec<DnsRecord>>> {
    let DnsQuery { all, held, stage } = query.0;
    let domain = load_or_404(&state, &name).await?;
    let has_subdomains = domain.subdomains;
    let mut records = needed(&state, &domain, &name, stage).await?;
    if all == Some(true) {
        let exchanges = records.iter().filter(|one| has_subdomains && one.kind == "MX");
        let wildcards: Vec<_> =
            exchanges.map(|one| record(format!("*.{}", one.name), "MX", one.value.clone())).collect();
        records.extend(wildcards);
        let certificates = state.public.client_setup.tls.as_ref().map(ServerTls::loaded).unwrap_or_default();
        let host_records = HostRecords::of(&state.config.current());
        records.extend(host_records.with_certificates(&certificates).into_iter().map(|one| {
            let required = !["CAA", "TLSA"].contains(&one.kind);
            DnsRecord {
                note: Some(one.note.to_owned()),
                ..DnsRecord::new(one.name, one.kind, one.value, required)
            }
        }));
    }
    let checker = state.doctor.checker()?;
    let situation = Situation { stage, ..situation(&state, checker.resolver(), &domain, &name).await };
    let mut records = advise(checker.resolver(), situation, &records).await;
    checker.enforcement().advise(&state.logs.reports, &domain, &mut records).await?;
    records.retain(|record| !record.is_held() || all == Some(true) || held == Some(true));
    Ok(Json(records))
}

/// Returns the records for a domain or domain alias with their advice, without the extra host records that
/// [`list`] adds on request.
pub(in crate::http::api) async fn advised(
    state: &ApiState,
    resolver: &Resolver,
    domain: &Domain,
    name: &DomainName,
) -> ApiResult<Vec<DnsRecord>> {
    let records = needed(state, domain, name, None).await?;
    Ok(advise(resolver, situation(state, resolver, domain, name).await, &records).await)
}

/// Returns what is known of the addresses from which mail leaves.
pub(in crate::http::api) async fn senders(state: &ApiState, resolver: &Resolver) -> Senders {
    let configured = Senders::of(&state.config.current());
    let nodes = state.cluster.as_ref().map_or(1, |cluster| cluster.peers().current().addresses.len());
    if configured != Senders::MailHosts || nodes == 1 {
        return configured;
    }
    let compared = async {
        let MailHosts { primary, backup } = state.mail_hosts().await.ok()?;
        Senders::of_nodes(resolver, &[primary, backup].concat(), nodes).await.ok()
    };
    tokio::time::timeout(SENDERS_TIMEOUT, Box::pin(compared)).await.ok().flatten().unwrap_or(configured)
}

async fn situation<'a>(
    state: &ApiState,
    resolver: &Resolver,
    domain: &Domain,
    name: &'a DomainName,
) -> Situation<'a> {
    let config = state.config.current();
    Situation {
        domain: name.as_str(),
        relays: domain.relay.is_some(),
        stage: None,
        networks: sending_networks(&config),
        senders: senders(state, resolver).await,
        gateways: config.policy.gateway.clone(),
    }
}

async fn has_accounts(state: &ApiState, domain: &Domain) -> ApiResult<bool> {
    let mut after: Option<String> = None;
    loop {
        let page = state.directory.accounts(&domain.name, after.as_deref(), ADMIN_PAGE_ITEMS).await?;
        if !page.items.is_empty() || page.next.is_none() {
            return Ok(!page.items.is_empty());
        }
        after = page.next;
    }
}

/// Returns the records that a domain or domain alias would need if it published nothing yet.
async fn needed(
    state: &ApiState,
    domain: &Domain,
    name: &DomainName,
    stage: Option<DnsStage>,
) -> ApiResult<Vec<DnsRecord>> {
    if !state.public.host_name.as_str().contains('.') {
        let text = format!(
            "{} cannot be used in an MX record: set server.host_name to the fully qualified name",
            state.public.host_name
        );
        return Err(ApiError::invalid(text));
    }
    let hosts = state.mail_hosts().await?;
    let relays = domain.relay.is_some() && stage != Some(DnsStage::After);
    if relays && stage.is_none() && !has_accounts(state, domain).await? {
        return Ok(relay_records(name, &hosts));
    }
    let addresses = sending_networks(&state.config.current());
    let mut records = records(domain, name, &hosts, &addresses);
    if relays {
        records.retain(|record| record.kind != "MX");
        records = [relay_records(name, &hosts), records].concat();
    }
    records.extend(services(name, &hosts.primary[0], &state.public.mail_services));
    if state.public.has_client_setup {
        records.extend(client_setup(name, &hosts.primary[0]));
    }
    if let Some(server) = &state.public.client_setup.servers.calendars {
        records.extend(calendars(name, server));
    }
    if let Some(mode) = tls_policy::mode_of(domain)
        && (domain.mta_sts.is_some() || can_serve_policy(state, name, &hosts))
    {
        let required = domain.mta_sts.is_some();
        let text = tls_policy::announcement(&tls_policy::text(mode, &hosts));
        records.push(DnsRecord::new(format!("_mta-sts.{name}"), "TXT", text, required));
        records.push(DnsRecord::new(
            format!("mta-sts.{name}"),
            "CNAME",
            format!("{}.", hosts.primary[0]),
            required,
        ));
    }
    // Delivery reports have no envelope sender, so the receiver checks SPF for this server's host name
    // (RFC 7208 §2.4). The host name therefore needs an SPF record. If the host name is itself a domain of
    // this installation, that domain's records already include SPF.
    if state.directory.domain(&state.public.host_name).await?.is_none() {
        records.push(record(state.public.host_name.to_string(), "TXT", spf("a", &addresses)));
    }
    Ok(records)
}

/// Returns whether a mail host has a certificate, and senders can fetch the MTA-STS policy of `name` once DNS leads
/// them here (RFC 8461 §3.3).
fn can_serve_policy(state: &ApiState, name: &DomainName, hosts: &MailHosts) -> bool {
    let config = state.config.current();
    let loaded = state.public.client_setup.tls.as_ref().map(ServerTls::loaded).unwrap_or_default();
    let has_certificate = |host: &str| issued::valid_until(&loaded, host).is_some();
    state.public.has_client_setup
        && config.public.https_port() == 443
        && hosts.primary.iter().any(|host| has_certificate(host.as_str()))
        && ((config.acme.enabled && config.acme.automatic_names)
            || has_certificate(&format!("mta-sts.{name}")))
}

/// Returns the records for `name`, which is either the domain's own name or one of the domain's aliases.
fn records(domain: &Domain, name: &DomainName, hosts: &MailHosts, addresses: &[Network]) -> Vec<DnsRecord> {
    let mx = |preference, host| record(name.to_string(), "MX", format!("{preference} {host}."));
    let mut records: Vec<DnsRecord> = hosts.primary.iter().map(|host| mx(10, host)).collect();
    records.extend(hosts.backup.iter().map(|host| mx(20, host)));
    records.push(record(name.to_string(), "TXT", spf("mx", addresses)));
    let reports = format!("rua=mailto:{}@{name}", reports::ADDRESS);
    records.push(record(format!("_dmarc.{name}"), "TXT", format!("v=DMARC1; p=quarantine; {reports}")));
    records.push(record(format!("_smtp._tls.{name}"), "TXT", format!("v=TLSRPTv1; {reports}")));
    records.extend(domain.dkim_keys().map(|(key, stored)| {
        let (name, text) = dkim::dns_record(name, key);
        let state = DkimState::of(stored);
        DnsRecord { key_state: Some(state), ..DnsRecord::new(name, "TXT", text, state != DkimState::Retired) }
    }));
    records
}

/// Returns the records by which mail programs find the enabled services.
fn services(name: &DomainName, host: &DomainName, open: &[(&str, u16)]) -> impl Iterator<Item = DnsRecord> {
    let srv = move |(service, port): &(&str, u16)| {
        record(format!("_{service}._tcp.{name}"), "SRV", format!("0 1 {port} {host}."))
    };
    open.iter().map(srv)
}

/// Returns the records by which programs find calendars and contacts (RFC 6764 §3, §4).
fn calendars(name: &DomainName, server: &CalendarServer) -> Vec<DnsRecord> {
    let mut records = Vec::new();
    for service in services(name, &server.host_name, &[("caldavs", server.port), ("carddavs", server.port)]) {
        let path = |path| DnsRecord::new(service.name.clone(), "TXT", format!("path={path}"), false);
        let path = server.own_path.map(path);
        records.push(service);
        records.extend(path);
    }
    records
}

/// Returns the MX records of a domain that has mailboxes on another server. Preference 10 is left unused, so
/// that the operator can give it to that server.
fn relay_records(name: &DomainName, hosts: &MailHosts) -> Vec<DnsRecord> {
    let mx = |preference, host| record(name.to_string(), "MX", format!("{preference} {host}."));
    let primary = hosts.primary.iter().map(|host| mx(20, host));
    primary.chain(hosts.backup.iter().map(|host| mx(30, host))).collect()
}

/// Returns an SPF record that allows `mechanism` and `addresses` (RFC 7208 §5.6).
fn spf(mechanism: &str, addresses: &[Network]) -> String {
    let addresses = addresses.iter().map(|network| address_term(&network.to_string()) + " ");
    format!("v=spf1 {mechanism} {}-all", addresses.collect::<String>())
}

/// Returns the records by which mail programs find their settings: one CNAME for Thunderbird, one CNAME for
/// Outlook, and an SRV record. Outlook uses the SRV record if this server's certificate is not valid for the
/// names of the CNAME records.
fn client_setup(name: &DomainName, host: &DomainName) -> [DnsRecord; 3] {
    [
        record(format!("autoconfig.{name}"), "CNAME", format!("{host}.")),
        record(format!("autodiscover.{name}"), "CNAME", format!("{host}.")),
        record(format!("_autodiscover._tcp.{name}"), "SRV", format!("0 1 443 {host}.")),
    ]
}

fn record(name: String, kind: &str, value: String) -> DnsRecord {
    let required = match kind {
        "SRV" | "CNAME" => false,
        _ => !name.starts_with("_smtp._tls."),
    };
    DnsRecord::new(name, kind, value, required)
}

#[cfg(test)]
mod tests {
    use sterna_storage_types::{DomainId, Timestamp};

    use super::*;

    #[test]
    fn public_names_and_addresses_appear_in_records() {
        let name: DomainName = "example.org".parse().expect("a name");
        let domain = Domain::new(DomainId(1), name.clone(), Timestamp::from_millis(0));
        let names = |hosts: &[&str]| hosts.iter().map(|host| host.parse().expect("a name")).collect();
        let hosts = MailHosts {
            primary: names(&["mx1.example.org", "mx2.example.org"]),
            backup: names(&["mx.example.net"]),
        };
        let addresses = ["192.0.2.7", "2001:db8::/64"].map(|network| network.parse().expect("a network"));
        let found = records(&domain, &name, &hosts, &addresses);
        let values =
            |kind| found.iter().filter(move |record| record.kind == kind).map(|record| &*record.value);
        assert!(values("MX").eq(["10 mx1.example.org.", "10 mx2.example.org.", "20 mx.example.net."]));
        let found = services(&name, &hosts.primary[0], &[("imaps", 1993)]).collect::<Vec<_>>();
        assert_eq!(found.len(), 1);
        assert_eq!(
            (&*found[0].name, &*found[0].value),
            ("_imaps._tcp.example.org", "0 1 1993 mx1.example.org.")
        );
        let relayed = relay_records(&name, &hosts);
        let fields = |one: &DnsRecord| (one.priority, one.weight, one.port, one.target.clone());
        assert_eq!(fields(&found[0]), (Some(0), Some(1), Some(1993), Some("mx1.example.org".into())));
        assert_eq!(fields(&relayed[2]), (Some(30), None, None, Some("mx.example.net".into())));
        assert_eq!(fields(&record("a".into(), "TXT", "1 2 3 a.".into())), (None, None, None, None));
        let values_relayed = relayed.iter().map(|record| &*record.value);
        assert!(values_relayed.eq(["20 mx1.example.org.", "20 mx2.example.org.", "30 mx.example.net."]));
        assert_eq!(values("TXT").next(), Some("v=spf1 mx ip4:192.0.2.7 ip6:2001:db8::/64 -all"));
    }
}
