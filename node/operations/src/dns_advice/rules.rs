//! Decides about each kind of record.

use sterna_gateway_net::dns::{LookupError, Records};
use sterna_node_api::AdviceAction::{Hold, Keep, Publish, Replace};
use sterna_node_api::{DnsRecord, DnsStage, Text, text};
use sterna_storage_types::boxed;

use super::spf;
use super::survey::{Decision, Survey};
use crate::published::{addresses, inherited_policy, is_all, p_tag, shown, texts, version};

type Decided = Result<Decision, LookupError>;

/// Compares a record with DNS. Fails if the decision depends on a lookup that has failed.
#[boxed]
pub(super) async fn decide(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let exchanges = survey.exchanges.clone()?;
    if record.key_state.is_some() {
        return key(survey, record).await;
    }
    match (record.kind.as_str(), version(&record.value).as_str()) {
        ("MX", _) => exchange(survey, record, exchanges).await,
        ("TXT", "v=spf1") => spf::decide(survey, record).await,
        ("TXT", "v=dmarc1") => dmarc(survey, record).await,
        ("TXT", "v=tlsrptv1") => tls_reports(survey, record).await,
        ("TXT" | "SRV" | "CNAME", _) => pointer(survey, record).await,
        _ => host_record(survey, record).await,
    }
}

/// Returns the advice for a domain that has its mail elsewhere, and does not relay to that server.
pub(crate) fn move_in_first(domain: &str) -> Text {
    text!(
        "move in first, and leave the MX records as they are: see `sterna move` and docs/start/move-domain.md. When all mailboxes are here, `sterna domain dns {domain} --stage after` prints the records",
        domain
    )
}

async fn exchange(survey: &Survey<'_>, record: &DnsRecord, exchanges: Vec<String>) -> Decided {
    let domain = survey.situation.domain;
    let is_published = record.target.as_ref().is_some_and(|host| exchanges.contains(host));
    let found: Vec<String> =
        exchanges.into_iter().map(|host| if host.is_empty() { ".".to_owned() } else { host }).collect();
    let others: Vec<&str> =
        found.iter().filter(|host| !survey.hosts.contains(host)).map(String::as_str).collect();
    let hosts = others.join(", ");
    let decision = |action| Decision::new(action, found.clone());
    let decision = match (survey.stage, is_published) {
        _ if survey.is_behind_gateway => {
            return Ok(decision(Hold).with_text(text!(
                "the MX records name the gateway {hosts}: keep them if it passes the mail to this server",
                hosts
            )));
        }
        (DnsStage::After, _) if !hosts.is_empty() => decision(Replace)
            .with_text(text!("when all mailboxes are here, delete the MX records for {hosts}", hosts)),
        (_, true) => return Ok(decision(Keep)),
        (DnsStage::After, false) => decision(Publish),
        // Without a relay, this server would refuse the mail of users that have not moved.
        _ if !survey.situation.relays => return Ok(decision(Hold).with_text(move_in_first(domain))),
        (DnsStage::Before, false) => {
            return Ok(decision(Hold).with_text(text!(
                "the MX records can stay at the old server while `sterna move` runs. `sterna domain dns {domain} --stage during` prints those for this server",
                domain
            )));
        }
        _ if hosts.is_empty() => decision(Publish),
        _ => decision(Publish).with_text(text!(
            "either server may get the mail: publish these MX records beside those for {hosts}, or in their place",
            hosts
        )),
    };
    let announced = texts(survey.resolver, &format!("_mta-sts.{domain}"), "v=stsv1").await?;
    let is_own = |text: &String| survey.needed.iter().any(|own| own.value == *text);
    // Senders skip a host that the policy does not name (RFC 8461 §5.1).
    Ok(match announced.iter().all(is_own) {
        true => decision,
        false => decision.with_text(text!(
            "the domain has an MTA-STS policy: first add {hosts} to it and wait for its max_age, or senders do not deliver here",
            hosts = survey.hosts.join(", ")
        )),
    })
}

async fn key(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let found = survey.resolver.txt(&record.name).await?;
    let own = p_tag(record.value.as_bytes());
    // An empty key is revoked (RFC 6376 §3.6.1).
    let is_foreign = |text: &Vec<u8>| p_tag(text).is_some_and(|key| !key.is_empty()) && p_tag(text) != own;
    let keys = found.iter().filter(|text| p_tag(text).is_some());
    let published = shown(keys.map(|text| String::from_utf8_lossy(text).into_owned()));
    Ok(if found.iter().any(is_foreign) {
        Decision::new(Hold, published).with_text(text!(
            "{name} has another key: keep it while a server signs with it. `sterna domain rotate-keys` creates keys with new selectors",
            name = record.name
        ))
    } else if found.iter().any(|text| p_tag(text) == own) {
        Decision::new(Keep, published)
    } else {
        Decision::new(if published.is_empty() { Publish } else { Replace }, published)
    })
}

async fn dmarc(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let domain = survey.situation.domain;
    let published = texts(survey.resolver, &record.name, "v=dmarc1").await?;
    if let [only] = &published[..]
        && p_tag(only.as_bytes()).is_some()
    {
        let value = only.clone();
        return Ok(Decision::new(Keep, published).with_value(value));
    }
    if !published.is_empty() {
        let text = text!("the published DMARC records set no valid policy: keep one, with your policy in p=");
        return Ok(Decision::new(Hold, published).with_text(text));
    }
    if let Some((owner, policy)) = inherited_policy(survey.resolver, domain).await? {
        return Ok(Decision::new(Hold, published).with_text(text!(
            "the DMARC policy of {owner} applies ({policy}): publish no other",
            owner,
            policy = policy.name()
        )));
    }
    if !survey.is_moving() && survey.foreign.is_empty() && !has_other_senders(survey).await? {
        return Ok(Decision::new(Publish, published));
    }
    // The address for reports exists only once this server gets all mail of the domain.
    let value = match survey.is_moving() {
        true => "v=DMARC1; p=none".to_owned(),
        false => record.value.replace("p=quarantine", "p=none"),
    };
    let text = text!("other servers send the domain's mail too, so this DMARC policy refuses none of it");
    Ok(Decision::new(Publish, published).with_value(value).with_text(text))
}

/// Returns whether the domain's SPF record has terms that a new domain would not have.
async fn has_other_senders(survey: &Survey<'_>) -> Result<bool, LookupError> {
    let domain = survey.situation.domain;
    let published = texts(survey.resolver, domain, "v=spf1").await?.join(" ").to_ascii_lowercase();
    let own = survey.needed.iter().find(|record| record.name == domain && record.kind == "TXT");
    let is_own = |term: &str| own.is_some_and(|record| record.value.split(' ').any(|own| own == term));
    Ok(published.split_whitespace().any(|term| !is_all(term) && !is_own(term)))
}

async fn tls_reports(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let published = texts(survey.resolver, &record.name, "v=tlsrptv1").await?;
    Ok(match published.first().cloned() {
        Some(value) => Decision::new(Keep, published).with_value(value),
        None if survey.is_moving() => Decision::new(Hold, published)
            .with_text(text!("the record for TLS reports is left out until all mailboxes are here")),
        None => Decision::new(Publish, published),
    })
}

/// Decides about a record that leads mail programs to this server, or senders to its MTA-STS policy.
async fn pointer(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let label = record.name.strip_suffix(survey.situation.domain);
    let is_policy = matches!(label, Some("_mta-sts." | "mta-sts."));
    let held = |published| {
        Decision::new(Hold, published).with_text(match is_policy {
            true => text!(
                "the MTA-STS records are left out until all mailboxes are here: this server's policy would stop mail to other hosts"
            ),
            false => text!(
                "the records for mail programs are left out until all mailboxes are here: they would lead all users to this server"
            ),
        })
    };
    if survey.is_behind_gateway && is_policy {
        return Ok(Decision::new(Hold, Vec::new()).with_text(text!(
            "the MTA-STS records are left out: this server's policy would stop mail to the gateway"
        )));
    }
    if survey.is_moving() && (survey.situation.relays || is_policy) {
        return Ok(held(Vec::new()));
    }
    if is_policy && !record.required && has_foreign_policy(survey).await? {
        return Ok(Decision::new(Hold, Vec::new())
            .with_text(text!("the MTA-STS records are left out: another server has the domain's policy")));
    }
    let resolver = survey.resolver;
    let (published, own) = match (record.kind.as_str(), &record.target) {
        ("SRV", Some(target)) => (shown(resolver.service_hosts(&record.name).await?), vec![target.clone()]),
        // Address records serve as well as a CNAME.
        (_, Some(target)) => {
            let found = address_texts(survey, &record.name).await?;
            let own = if found.is_empty() { Vec::new() } else { address_texts(survey, target).await? };
            (found, own)
        }
        (_, None) => {
            let tag = version(&record.value);
            (texts(resolver, &record.name, &tag).await?, vec![record.value.clone()])
        }
    };
    Ok(if published.iter().any(|value| own.contains(value)) {
        Decision::new(Keep, published)
    } else if survey.is_moving() {
        held(published)
    } else if published.is_empty() {
        Decision::new(Publish, published)
    } else {
        Decision::new(Replace, published).with_text(text!(
            "{name} has another record: replace it only if no other server needs it",
            name = record.name
        ))
    })
}

/// Returns whether the domain announces an MTA-STS policy that this server does not serve. It may be stricter.
async fn has_foreign_policy(survey: &Survey<'_>) -> Result<bool, LookupError> {
    let domain = survey.situation.domain;
    let announced = texts(survey.resolver, &format!("_mta-sts.{domain}"), "v=stsv1").await?;
    if announced.iter().all(|text| survey.needed.iter().any(|own| own.value == *text)) {
        return Ok(false);
    }
    let found = address_texts(survey, &format!("mta-sts.{domain}")).await?;
    for host in &survey.hosts {
        if address_texts(survey, host).await?.iter().any(|own| found.contains(own)) {
            return Ok(false);
        }
    }
    Ok(true)
}

async fn address_texts(survey: &Survey<'_>, host: &str) -> Records<String> {
    Ok(addresses(survey.resolver, host).await?.iter().map(ToString::to_string).collect())
}

/// Decides about a record of the server's own names, which the present provider may still use.
async fn host_record(survey: &Survey<'_>, record: &DnsRecord) -> Decided {
    let resolver = survey.resolver;
    let published = match record.kind.as_str() {
        "A" | "AAAA" => {
            let found = resolver.host_addresses(&record.name, record.kind == "AAAA").await?;
            shown(found.iter().map(ToString::to_string))
        }
        "TLSA" => shown(resolver.tlsa(&record.name).await?.iter().map(ToString::to_string)),
        "CAA" => authorities(survey, &record.name).await?,
        _ => Vec::new(),
    };
    // A CAA record at the domain itself also applies to the names that the present provider serves.
    let covers_provider =
        record.kind == "CAA" && record.name == survey.situation.domain && survey.is_moving();
    Ok(if published.iter().any(|value| value.eq_ignore_ascii_case(&record.value)) {
        Decision::new(Keep, published)
    } else if published.is_empty() && !covers_provider {
        Decision::new(Publish, published)
    } else {
        Decision::new(Hold, published).with_text(text!(
            "another server may depend on the {kind} records that apply to {name}: keep what it needs",
            kind = record.kind,
            name = record.name
        ))
    })
}

/// Returns the CAA records that apply to a name: its own, or those of the nearest parent (RFC 8659 §3).
async fn authorities(survey: &Survey<'_>, mut name: &str) -> Records<String> {
    while let Some((_, parent)) = name.split_once('.') {
        let found = survey.resolver.caa(name).await?;
        if !found.is_empty() {
            return Ok(shown(found.iter().map(|one| format!("0 {} \"{}\"", one.tag, one.value))));
        }
        name = parent;
    }
    Ok(Vec::new())
}
