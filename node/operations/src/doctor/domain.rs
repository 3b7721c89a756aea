//! Compares the records of a domain with those that `sterna domain dns` prints.

use std::net::IpAddr;

use futures::future::join_all;
use sterna_gateway_checks::spf::{self, SpfRequest, SpfResult};
use sterna_gateway_net::dns::Resolver;
use sterna_gateway_net::ip_network::Network;
use sterna_node_api::finding::{Finding, State};
use sterna_node_api::{AdviceAction, DkimState, DnsRecord, RelayTarget, Text, text};

use super::dkim_keys::judge_key;
use super::lookup::{addresses, mail_hosts, unknown};
use super::relay::check_relay;
use super::transport_policy::check_policy;
use crate::dns_advice::{FOREIGN_SENDER, SPF_NETWORK_ADDRESSES, invalid_spf, move_in_first};
use crate::published::{inherited_policy, p_tag};

/// Checks the zone of `domain`. `wanted` are the records that it needs, with their advice. `relay_to` is the
/// server to which it relays mail. Mail leaves from `networks`, and from the addresses of the mail hosts.
pub(super) async fn check_domain(
    resolver: &Resolver,
    domain: &str,
    wanted: &[DnsRecord],
    relay_to: Option<&RelayTarget>,
    networks: &[Network],
) -> Vec<Finding> {
    let hosts: Vec<String> = mail_hosts(wanted).collect();
    // Outgoing mail depends on DKIM and DMARC at each stage of a move. The path of calendars is not checked:
    // without it, programs use the well-known URI (RFC 6764 §6).
    let is_checked = |record: &DnsRecord| {
        let is_due = !record.is_held() || record.key_state.is_some() || record.name.starts_with("_dmarc.");
        is_due && !is_spf(record) && !record.value.starts_with("path=")
    };
    let own = wanted.iter().filter(|record| record.kind == "TXT" && is_checked(record));
    let optional =
        wanted.iter().filter(|record| ["SRV", "CNAME"].contains(&&*record.kind) && !record.is_held());
    let active: Vec<_> = wanted.iter().filter(|record| record.key_state == Some(DkimState::Active)).collect();
    let gateway = wanted.iter().find(|record| record.yields_to_gateway());
    let gateway = gateway.and_then(|record| record.advice.as_ref());
    let mail = async {
        match (relay_to, gateway) {
            (Some(target), _) => check_relay(resolver, domain, wanted, target).await,
            (None, Some(advice)) => {
                vec![Finding::new(domain, &Text::verbatim("MX"), State::Ok, advice.reason())]
            }
            (None, None) => vec![check_exchanges(resolver, domain, &hosts).await],
        }
    };
    let (mail, senders, texts, policy, others) = tokio::join!(
        Box::pin(mail),
        join_all(wanted.iter().filter(|record| is_spf(record)).map(|record| {
            // The SPF record of a host name applies only to delivery reports. Only the host itself sends
            // reports under that name.
            let senders = if record.name == domain { &hosts[..] } else { std::slice::from_ref(&record.name) };
            check_senders(resolver, record, senders, networks)
        })),
        join_all(own.map(|record| check_text(resolver, domain, record, &active))),
        Box::pin(check_policy(resolver, domain, wanted)),
        join_all(optional.map(|record| check_optional(resolver, domain, record))),
    );
    mail.into_iter().chain(senders).chain(texts).chain(policy).chain(others).collect()
}

fn is_spf(record: &DnsRecord) -> bool {
    is_version(record.value.as_bytes(), b"v=spf1")
}

/// Returns the instruction to publish `record`, or the advice against that.
fn publish(record: &DnsRecord) -> Text {
    let value = match record.kind == "TXT" {
        // The value may contain published text (RFC 1035 §5.1).
        true => format!("\"{}\"", record.value.replace('\\', "\\092").replace('"', "\\034")),
        false => record.value.clone(),
    };
    let instruction = text!("publish {record}", record = format!("{}. {} {value}", record.name, record.kind));
    match record.advice.as_ref().filter(|advice| !advice.text.is_empty()) {
        None => instruction,
        Some(advice) if matches!(advice.action, AdviceAction::Publish | AdviceAction::Replace) => {
            advice.reason().then(instruction)
        }
        Some(advice) => advice.reason(),
    }
}

async fn check_exchanges(resolver: &Resolver, domain: &str, hosts: &[String]) -> Finding {
    let found = match resolver.mx_hosts(domain).await {
        Ok(found) => found,
        Err(error) => return unknown(domain, &Text::verbatim("MX"), &error),
    };
    let wanted = hosts.iter().map(|host| format!("wanted {host}"));
    judge_exchanges(domain, hosts, &found).with_values(wanted.chain(found))
}

fn judge_exchanges(domain: &str, hosts: &[String], found: &[String]) -> Finding {
    let finding = |state, text: Text| Finding::new(domain, &Text::verbatim("MX"), state, text);
    let missing: Vec<&str> = hosts.iter().filter(|host| !found.contains(host)).map(String::as_str).collect();
    let foreign: Vec<&str> = found.iter().filter(|host| !hosts.contains(host)).map(String::as_str).collect();
    // The empty name is a null MX (RFC 7505): no other server has the mail.
    let cure = match missing.len() < hosts.len() || foreign.iter().all(|host| host.is_empty()) {
        true => text!("publish MX records for {hosts}", hosts = missing.join(", ")),
        false => move_in_first(domain),
    };
    match (missing.is_empty(), foreign.is_empty()) {
        (true, true) => finding(State::Ok, Text::verbatim(found.join(", "))),
        (true, false) => {
            let text = text!("{hosts} may receive the domain's mail too", hosts = foreign.join(", "));
            finding(State::Problem, text)
                .with_cure(text!("remove these MX records, unless the servers forward the mail to Sterna"))
        }
        (false, true) if found.is_empty() => {
            finding(State::Problem, text!("there are no MX records: no mail arrives")).with_cure(cure)
        }
        (false, true) => {
            finding(State::Problem, text!("records are missing for {hosts}", hosts = missing.join(", ")))
                .with_cure(cure)
        }
        (false, false) => {
            finding(State::Problem, text!("the domain's mail goes to {hosts}", hosts = foreign.join(", ")))
                .with_cure(cure)
        }
    }
}

/// Evaluates the domain's SPF record to check that the mail hosts may send the domain's mail. The published
/// record may differ from `wanted`.
async fn check_senders(
    resolver: &Resolver,
    wanted: &DnsRecord,
    hosts: &[String],
    networks: &[Network],
) -> Finding {
    let domain = wanted.name.as_str();
    let check = Text::verbatim("SPF");
    let cure = publish(wanted);
    let mut records = match resolver.txt(domain).await {
        Ok(texts) => texts,
        Err(error) => return unknown(domain, &check, &error),
    };
    records.retain(|text| is_version(text, b"v=spf1"));
    let finding = |state, text: Text| {
        let values = records.iter().map(Vec::as_slice).chain([text.english.as_bytes()]);
        Finding::new(domain, &check, state, text.clone()).with_values(values)
    };
    match records.len() {
        0 => {
            return finding(State::Problem, text!("there is no record: others may refuse your mail"))
                .with_cure(cure);
        }
        1 => {}
        count => {
            let text = text!("there are {count} records, so that none counts (RFC 7208 §4.5)", count);
            return finding(State::Problem, text).with_cure(cure);
        }
    }
    let mut allowed = Vec::new();
    for host in hosts {
        let found = match addresses(resolver, host).await {
            Ok(found) => found,
            Err(error) => return unknown(domain, &check, &error),
        };
        for address in found {
            let request = SpfRequest { client: address, helo_name: host, domain, local_part: "postmaster" };
            match spf::check_host(resolver, request).await {
                SpfResult::Pass => allowed.push(address.to_string()),
                SpfResult::TempError => {
                    return finding(State::Unknown, text!("a name server did not answer"));
                }
                SpfResult::PermError => {
                    return finding(State::Problem, invalid_spf()).with_cure(cure);
                }
                _ => {
                    let text =
                        text!("the record does not allow {address}, the address of {host}", address, host);
                    return finding(State::Problem, text).with_cure(cure);
                }
            }
        }
    }
    let further: Vec<IpAddr> =
        networks.iter().flat_map(|network| network.addresses().take(SPF_NETWORK_ADDRESSES)).collect();
    for address in further {
        let request = SpfRequest { client: address, helo_name: domain, domain, local_part: "postmaster" };
        match spf::check_host(resolver, request).await {
            SpfResult::Pass => {}
            SpfResult::TempError => return finding(State::Unknown, text!("a name server did not answer")),
            SpfResult::PermError => return finding(State::Problem, invalid_spf()).with_cure(cure),
            _ => {
                let text = text!("the record does not allow {address}, from which mail leaves", address);
                return finding(State::Problem, text).with_cure(cure);
            }
        }
    }
    let request =
        SpfRequest { client: FOREIGN_SENDER.into(), helo_name: domain, domain, local_part: "postmaster" };
    match spf::check_host(resolver, request).await {
        SpfResult::PermError => return finding(State::Problem, invalid_spf()).with_cure(cure),
        SpfResult::TempError => return finding(State::Unknown, text!("a name server did not answer")),
        _ => {}
    }
    match allowed.is_empty() {
        true => finding(State::Unknown, text!("the mail hosts have no address to check")),
        false => finding(State::Ok, text!("allows {addresses}", addresses = allowed.join(", "))),
    }
}

/// Returns whether a TXT record begins with `version`, ignoring case (RFC 7208 §4.5).
fn is_version(text: &[u8], version: &[u8]) -> bool {
    let first = text.split(|octet| matches!(octet, b' ' | b';')).next().unwrap_or_default();
    first.eq_ignore_ascii_case(version)
}

/// Checks a DKIM, DMARC, MTA-STS or TLS report record. `active` are the records of the active keys.
async fn check_text(resolver: &Resolver, domain: &str, wanted: &DnsRecord, active: &[&DnsRecord]) -> Finding {
    let check = match wanted.name.strip_suffix(domain) {
        Some("_dmarc.") => Text::verbatim("DMARC"),
        Some("_mta-sts.") => Text::verbatim("MTA-STS"),
        Some("_smtp._tls.") => text!("TLS reports"),
        _ => Text::verbatim(format!("DKIM {}", wanted.name.split('.').next().unwrap_or_default())),
    };
    let found = match resolver.txt(&wanted.name).await {
        Ok(found) => found,
        Err(error) => return unknown(domain, &check, &error),
    };
    let (state, text) = match check.english.as_str() {
        "DMARC" if !found.iter().any(|text| is_version(text, b"v=DMARC1")) => {
            match inherited_policy(resolver, domain).await {
                Ok(Some((owner, policy))) => {
                    (State::Ok, text!("policy {policy}, from {owner}", policy = policy.name(), owner))
                }
                Ok(None) => judge_dmarc(&found),
                Err(error) => return unknown(domain, &check, &error),
            }
        }
        "DMARC" => match (judge_dmarc(&found), &wanted.advice) {
            ((State::Ok, text), Some(advice))
                if advice.action == AdviceAction::Keep && !advice.text.is_empty() =>
            {
                (State::Optional, text)
            }
            (judged, _) => judged,
        },
        "MTA-STS" => judge_announcement(wanted, &found),
        "TLS reports" if found.iter().any(|text| is_version(text, b"v=TLSRPTv1")) => {
            (State::Ok, text!("other servers can send you reports"))
        }
        "TLS reports" => (State::Optional, text!("you get no reports when TLS to your server fails")),
        _ => judge_key(wanted, &found, active),
    };
    let values = found.iter().map(Vec::as_slice).chain([wanted.value.as_bytes()]);
    let finding = Finding::new(domain, &check, state, text).with_values(values);
    if state == State::Ok { finding } else { finding.with_cure(publish(wanted)) }
}

/// Returns the state of a finding about a missing record.
fn severity(wanted: &DnsRecord) -> State {
    if wanted.required { State::Problem } else { State::Optional }
}

fn judge_announcement(wanted: &DnsRecord, found: &[Vec<u8>]) -> (State, Text) {
    match found.iter().any(|text| text == wanted.value.as_bytes()) {
        true => (State::Ok, text!("the policy is announced")),
        false => (
            severity(wanted),
            text!("the record is missing or has an old id: senders do not fetch the policy"),
        ),
    }
}

fn judge_dmarc(found: &[Vec<u8>]) -> (State, Text) {
    let records = found.iter().filter(|text| is_version(text, b"v=DMARC1"));
    match &records.filter_map(|text| p_tag(text)).collect::<Vec<_>>()[..] {
        [] => (State::Problem, text!("there is no record: large receivers refuse or junk your mail")),
        [policy] => (State::Ok, text!("policy {policy}", policy)),
        _ => (State::Problem, text!("there are several records, so none of them is valid")),
    }
}

/// Checks an SRV or CNAME record. Such records lead mail programs to their settings, and other servers to the
/// MTA-STS policy. A CNAME is compared by the addresses that it resolves to, so A or AAAA records are
/// accepted in its place.
async fn check_optional(resolver: &Resolver, domain: &str, wanted: &DnsRecord) -> Finding {
    let label =
        Text::verbatim(wanted.name.strip_suffix(domain).unwrap_or(&wanted.name).trim_end_matches('.'));
    let target = wanted.value.rsplit(' ').next().unwrap_or_default().trim_end_matches('.');
    // `found` holds two things: whether the record points to the target, and the hosts or addresses
    // that it does point to.
    let found = match wanted.kind == "SRV" {
        true => resolver
            .service_hosts(&wanted.name)
            .await
            .map(|hosts| (hosts.iter().any(|host| host == target), hosts)),
        false => tokio::try_join!(addresses(resolver, &wanted.name), addresses(resolver, target)).map(
            |(found, right)| {
                (
                    found.iter().any(|address| right.contains(address)),
                    found.iter().map(ToString::to_string).collect(),
                )
            },
        ),
    };
    let is_policy = label.english == "mta-sts";
    match found {
        Ok((true, _)) => Finding::new(domain, &label, State::Ok, Text::verbatim(target)),
        Ok((false, places)) if !places.is_empty() && (wanted.required || !is_policy) => {
            let text =
                text!("leads to another server, not {target}: mail programs get wrong settings", target);
            Finding::new(domain, &label, State::Problem, text).with_values(places).with_cure(publish(wanted))
        }
        Ok(_) if is_policy => {
            let text = text!("missing: other servers cannot read the MTA-STS policy");
            Finding::new(domain, &label, severity(wanted), text).with_cure(publish(wanted))
        }
        Ok(_) => {
            let text = text!("missing: some mail programs do not find their settings");
            Finding::new(domain, &label, State::Optional, text).with_cure(publish(wanted))
        }
        Err(error) => unknown(domain, &label, &error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mail_that_goes_elsewhere_is_a_problem() {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let own = names(&["mx1.a.example", "mx2.a.example"]);
        for (found, state, text) in [
            (&["mx2.a.example", "mx1.a.example"][..], State::Ok, "mx2.a.example, mx1.a.example"),
            (&[], State::Problem, "no mail arrives"),
            (&["mx1.a.example"], State::Problem, "missing for mx2.a.example"),
            (&["old.example"], State::Problem, "goes to old.example"),
            (&["mx1.a.example", "mx2.a.example", "old.example"], State::Problem, "old.example may receive"),
        ] {
            let finding = judge_exchanges("a.example", &own, &names(found));
            assert!(finding.state == state && finding.text.contains(text), "{finding:?}");
            assert_eq!(finding.cure.is_empty(), state == State::Ok);
        }
    }

    #[test]
    fn keys_are_compared_without_their_white_space() {
        let wanted =
            DnsRecord::new("s._domainkey.a.example".into(), "TXT", "v=DKIM1; k=rsa; p=AAAABBBB".into(), true);
        let texts = |found: &[&str]| found.iter().map(|text| text.as_bytes().to_vec()).collect::<Vec<_>>();
        let judge = |check: &str, found: &[&str]| match check {
            "DMARC" => judge_dmarc(&texts(found)).0,
            _ => judge_key(&wanted, &texts(found), &[]).0,
        };
        assert_eq!(judge("DKIM s", &["k=rsa; t=s; p=AAAA BBBB"]), State::Ok);
        assert_eq!(judge("DKIM s", &["v=DKIM1; p=CCCC"]), State::Problem);
        assert_eq!(judge("DKIM s", &[]), State::Problem);
        assert_eq!(judge("DMARC", &["v=DMARC1; p=reject", "another text"]), State::Ok);
        assert_eq!(judge("DMARC", &["v=DMARC1; p=none", "v=DMARC1; p=reject"]), State::Problem);
    }
}
