//! Adds this server to the published SPF record (RFC 7208). The record keeps all its terms.

use std::net::{IpAddr, Ipv4Addr};

use sterna_gateway_checks::spf::{self, SpfRequest, SpfResult, SpfTrial};
use sterna_gateway_net::dns::LookupError;
use sterna_node_api::AdviceAction::{Hold, Keep, Publish, Replace};
use sterna_node_api::{DnsRecord, DnsStage, Text, text};
use sterna_storage_types::boxed;

use super::senders::Senders;
use super::survey::{Decision, Survey};
use crate::published::{addresses, is_all, texts};

/// An address that is reserved for documentation (RFC 5737). No SPF record lists this address, so an SPF
/// check for it evaluates all terms of the record.
pub(crate) const FOREIGN_SENDER: Ipv4Addr = Ipv4Addr::new(203, 0, 113, 0);

/// Addresses of each network in `outbound.public_addresses` for which a published SPF record is evaluated.
///
/// Past the limit: further addresses count as allowed if the first ones are.
pub(crate) const SPF_NETWORK_ADDRESSES: usize = 16;

pub(crate) fn invalid_spf() -> Text {
    text!("the record is not valid, or needs more than ten lookups (RFC 7208 §4.6.4)")
}

/// Decides about the SPF record of the domain, or of the server's own name.
#[boxed]
pub(super) async fn decide(survey: &Survey<'_>, record: &DnsRecord) -> Result<Decision, LookupError> {
    let decision = merge(survey, record).await?;
    let senders = survey.situation.senders;
    let Some((reason, cure)) = senders.doubt() else { return Ok(decision) };
    // A first record that allows only the balancer would have all mail refused.
    let is_harmful = senders == Senders::BehindBalancer && decision.action == Publish;
    let action = if is_harmful { Hold } else { decision.action };
    Ok(Decision { action, ..decision }.with_text(reason.then(cure)))
}

async fn merge(survey: &Survey<'_>, record: &DnsRecord) -> Result<Decision, LookupError> {
    let published = texts(survey.resolver, &record.name, "v=spf1").await?;
    let is_domain = record.name == survey.situation.domain;
    let avoids_mx = is_domain && (survey.is_moving() || survey.is_behind_gateway);
    let merger = Merger { survey, name: &record.name, is_domain, avoids_mx };
    if published.is_empty() && !avoids_mx {
        return Ok(Decision::new(Publish, published));
    }
    let mut terms = combine(&published);
    let before = merger.trial(&terms, FOREIGN_SENDER.into()).await?;
    let mut added = merger.own_terms(&terms).await?;
    if is_domain && survey.is_moving() && (!added.is_empty() || survey.stage == DnsStage::During) {
        added.extend(merger.old_server_terms(&terms).await?);
    }
    let is_changed = insert(&mut terms, added, before.result == SpfResult::PermError);
    let after = merger.trial(&terms, FOREIGN_SENDER.into()).await?;
    let mut decision = match &published[..] {
        [only] if !is_changed => Decision::new(Keep, published.clone()).with_value(only.clone()),
        [] => Decision::new(Publish, Vec::new()).with_value(record_of(&terms)).with_text(text!(
            "the domain has no SPF record, so this one refuses no sender. Add the other servers that send its mail, and then change ?all to ~all"
        )),
        _ => Decision::new(Replace, published.clone()).with_value(record_of(&terms)).with_text(text!(
            "this SPF record keeps the published senders, allows this server, and takes the place of all others at {name}",
            name = record.name
        )),
    };
    if after.result == SpfResult::PermError && before.result != SpfResult::PermError {
        decision = Decision::new(Hold, published).with_text(text!(
            "with this server, the SPF record would need too many lookups (RFC 7208 §4.6.4): remove a term, or add the server's public addresses with ip4: and ip6:"
        ));
    } else if after.result == SpfResult::PermError {
        decision = decision.with_text(Text::verbatim("SPF").then(invalid_spf()));
    } else if decision.action == Replace {
        decision =
            decision.with_text(text!("it needs {count} of at most ten lookups", count = after.lookups));
    }
    if is_domain && survey.situation.stage == Some(DnsStage::After) {
        let all = terms.iter().find(|term| is_all(term)).map_or("-all", String::as_str);
        let alone = record.value.replace("-all", all);
        if alone != record_of(&terms) {
            decision = decision.with_text(text!(
                "when the former provider has stopped sending, remove its SPF terms and DKIM keys. If only this server sends then, the SPF record is `{alone}`",
                alone
            ));
        }
    }
    Ok(decision)
}

/// Finds the terms that a record lacks.
struct Merger<'a> {
    survey: &'a Survey<'a>,
    /// The name that has the record.
    name: &'a str,
    /// Whether that is the domain, and not the server's own name.
    is_domain: bool,
    /// Whether its MX records may change or name a gateway, so that `mx` does not allow this server for good.
    avoids_mx: bool,
}

impl Merger<'_> {
    async fn trial(&self, terms: &[String], client: IpAddr) -> Result<SpfTrial, LookupError> {
        let request = SpfRequest { client, helo_name: self.name, domain: self.name, local_part: "" };
        let text = record_of(terms);
        let trial = spf::try_record(self.survey.resolver, request, text.as_bytes()).await;
        match trial.result {
            SpfResult::TempError => Err(LookupError { name: self.name.to_owned() }),
            _ => Ok(trial),
        }
    }

    /// Returns whether a record allows all these addresses, also after a change of the MX records.
    async fn allows(&self, terms: &[String], clients: &[IpAddr]) -> Result<bool, LookupError> {
        let lasting: Vec<String> =
            terms.iter().filter(|term| !(self.avoids_mx && is_mx(term, self.name))).cloned().collect();
        for client in clients {
            if self.trial(&lasting, *client).await?.result != SpfResult::Pass {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the terms that allow this installation. Addresses are preferred, since they cost no lookup.
    async fn own_terms(&self, terms: &[String]) -> Result<Vec<String>, LookupError> {
        let mut added = Vec::new();
        let has_mx = terms.iter().take_while(|term| !is_all(term)).any(|term| is_mx(term, self.name));
        let hosts = if !self.is_domain {
            vec![self.name.to_owned()]
        } else if !self.avoids_mx && has_mx {
            Vec::new()
        } else {
            self.survey.hosts.clone()
        };
        for host in hosts {
            let found = addresses(self.survey.resolver, &host).await?;
            if !found.is_empty() && self.allows(terms, &found).await? {
                continue;
            }
            // Receivers see other addresses than an internal name server shows.
            match found.is_empty() || found.iter().any(is_private) {
                true if host == self.name => added.push("a".to_owned()),
                true => added.push(format!("a:{host}")),
                false => added.extend(found.iter().map(|address| address_term(&address.to_string()))),
            }
        }
        for network in &self.survey.situation.networks {
            let first: Vec<IpAddr> = network.addresses().take(SPF_NETWORK_ADDRESSES).collect();
            if !self.allows(terms, &first).await? {
                added.push(address_term(&network.to_string()));
            }
        }
        Ok(added)
    }

    /// Returns terms for those addresses of the old server that only `mx` allows.
    async fn old_server_terms(&self, terms: &[String]) -> Result<Vec<String>, LookupError> {
        let mut added = Vec::new();
        if !terms.iter().any(|term| is_mx(term, self.name)) {
            return Ok(added);
        }
        for host in &self.survey.foreign {
            for address in addresses(self.survey.resolver, host).await? {
                let passes = self.trial(terms, address).await?.result == SpfResult::Pass;
                if passes && !self.allows(terms, &[address]).await? {
                    added.push(match is_private(&address) {
                        true => format!("a:{host}"),
                        false => address_term(&address.to_string()),
                    });
                }
            }
        }
        Ok(added)
    }
}

pub(super) fn is_private(address: &IpAddr) -> bool {
    match address {
        // 100.64.0.0/10 (RFC 6598)
        IpAddr::V4(address) => address.is_private() || matches!(address.octets(), [100, 64..=127, ..]),
        IpAddr::V6(address) => address.is_unique_local(),
    }
}

/// Returns the term that allows an address or a network (RFC 7208 §5.6).
pub fn address_term(network: &str) -> String {
    match network.contains(':') {
        true => format!("ip6:{}", network.trim_end_matches("/128")),
        false => format!("ip4:{}", network.trim_end_matches("/32")),
    }
}

/// Returns whether a term allows the hosts of the MX records of `domain`.
fn is_mx(term: &str, domain: &str) -> bool {
    let term = term.trim_start_matches('+').split('/').next().unwrap_or_default().to_ascii_lowercase();
    term == "mx" || term.trim_end_matches('.').strip_prefix("mx:") == Some(domain)
}

/// Returns the name of a modifier in lower case, or `None` for a mechanism (RFC 7208 §4.6.1).
fn modifier(term: &str) -> Option<String> {
    let (name, _) = term.split_once('=')?;
    (!name.contains([':', '/'])).then(|| name.to_ascii_lowercase())
}

fn record_of(terms: &[String]) -> String {
    format!("v=spf1 {}", terms.join(" ")).trim_end().to_owned()
}

/// Returns the terms of one record that allows what the published records allow.
pub(super) fn combine(published: &[String]) -> Vec<String> {
    let terms_of = |text: &String| text.split_whitespace().skip(1).map(str::to_owned).collect::<Vec<_>>();
    match published {
        // Receivers treat a neutral result like a missing record (RFC 7208 §8.2).
        [] => return vec!["?all".to_owned()],
        [only] => return terms_of(only),
        _ => {}
    }
    let mut mechanisms: Vec<String> = Vec::new();
    let mut endings: Vec<String> = Vec::new();
    let mut modifiers: Vec<String> = Vec::new();
    for terms in published.iter().map(terms_of) {
        let has_all = terms.iter().any(|term| is_all(term));
        for term in terms {
            match modifier(&term).as_deref() {
                // `all` turns a redirect off (RFC 7208 §6.1), and a record can have only one.
                Some("redirect") if has_all => {}
                Some("redirect") => {
                    mechanisms.push(format!("include:{}", &term["redirect=".len()..]));
                    endings.push("~all".to_owned());
                }
                Some(name) if modifiers.iter().any(|one| modifier(one).as_deref() == Some(name)) => {}
                Some(_) => modifiers.push(term),
                None if is_all(&term) => endings.push(term),
                None if mechanisms.iter().any(|one| one.eq_ignore_ascii_case(&term)) => {}
                None => mechanisms.push(term),
            }
        }
    }
    // The mildest ending refuses no mail that one of the records would let through. `+all` comes last.
    mechanisms.extend(endings.into_iter().min_by_key(|all| "?~-".find(&all[..1]).unwrap_or(usize::MAX)));
    mechanisms.extend(modifiers);
    mechanisms
}

/// Adds the terms that are missing, and returns whether there were any. They follow the present senders, so that
/// those need no further lookup, and precede each term that could refuse them. If evaluating the record
/// `ends_in_error`, they come first.
pub(super) fn insert(terms: &mut Vec<String>, added: Vec<String>, ends_in_error: bool) -> bool {
    let is_other =
        |term: &String| term.starts_with(['-', '~', '?']) || is_all(term) || modifier(term).is_some();
    let first = if ends_in_error { 0 } else { terms.iter().position(is_other).unwrap_or(terms.len()) };
    let mut position = first;
    for term in added {
        if !terms.iter().take_while(|one| !is_all(one)).any(|one| one.eq_ignore_ascii_case(&term)) {
            terms.insert(position, term);
            position += 1;
        }
    }
    position > first
}
