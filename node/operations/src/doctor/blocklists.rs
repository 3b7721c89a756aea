//! Looks up the installation's own addresses in the block lists that the installation uses for incoming mail.

use std::net::IpAddr;

use futures::future::join_all;
use sterna_gateway_checks::blocklist::{BlocklistConfig, ListAnswer};
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::ip_network::Network;
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};

/// Maximum addresses that are looked up in block lists for each network in `outbound.public_addresses`.
const DOCTOR_NETWORK_ADDRESSES: usize = 16;

/// Checks each address in each list.
pub(super) async fn check_listings(
    resolver: &Resolver,
    lists: &[BlocklistConfig],
    subject: &str,
    addresses: &[IpAddr],
) -> Vec<Finding> {
    let mut checks = Vec::new();
    for address in addresses {
        for list in lists {
            checks.push(check_listing(resolver, list, subject, *address));
        }
    }
    join_all(checks).await
}

/// Checks the first [`DOCTOR_NETWORK_ADDRESSES`] addresses of each network in `outbound.public_addresses`.
pub(super) async fn check_networks(
    resolver: &Resolver,
    lists: &[BlocklistConfig],
    networks: &[Network],
) -> Vec<Finding> {
    if lists.is_empty() {
        let finding = Finding::new(
            SERVER,
            &text!("block lists"),
            State::Optional,
            text!("not checked: none is configured"),
        );
        return vec![
            finding.with_cure(text!("add lists to [[policy.dnsbl]]: see docs/admin/console.md#doctor")),
        ];
    }
    let mut findings = Vec::new();
    for network in networks {
        let mut addresses: Vec<IpAddr> = network.addresses().take(DOCTOR_NETWORK_ADDRESSES + 1).collect();
        if addresses.len() > DOCTOR_NETWORK_ADDRESSES {
            addresses.pop();
            let text =
                text!("only the first {count} addresses are checked", count = DOCTOR_NETWORK_ADDRESSES);
            let finding =
                Finding::new(SERVER, &text!("block lists for {network}", network), State::Optional, text);
            findings.push(finding.with_cure(text!("name single addresses in outbound.public_addresses")));
        }
        findings.extend(check_listings(resolver, lists, SERVER, &addresses).await);
    }
    findings
}

async fn check_listing(
    resolver: &Resolver,
    list: &BlocklistConfig,
    subject: &str,
    address: IpAddr,
) -> Finding {
    let name = list.name();
    let finding =
        |state, text: Text| Finding::new(subject, &text!("{address} in {name}", address, name), state, text);
    let unusable = |reason: Text| {
        finding(State::Unknown, text!("the list gives no usable answer").then(reason)).with_cure(text!(
            "check policy.dnsbl, and query the list through your own resolver: most refuse public resolvers"
        ))
    };
    if let Err(reason) = list.test(resolver).await {
        return unusable(Text::verbatim(reason));
    }
    match list.ask(resolver, address).await {
        ListAnswer::NotListed => finding(State::Ok, text!("not listed")),
        ListAnswer::Listed(codes) => {
            let codes: Vec<String> = codes.iter().map(ToString::to_string).collect();
            let text = text!(
                "listed as {list}: receivers that use the list refuse your mail",
                list = codes.join(", ")
            );
            let cure = text!(
                "stop the cause (docs/admin/outgoing-mail.md), then ask the operator of {name} for removal",
                name
            );
            finding(State::Problem, text).with_values(codes).with_cure(cure)
        }
        ListAnswer::Other(code) | ListAnswer::Invalid(code) => {
            unusable(text!("{code} is not among the answers in `listed`", code))
        }
        ListAnswer::Unknown => unusable(text!("the lookup failed")),
    }
}
