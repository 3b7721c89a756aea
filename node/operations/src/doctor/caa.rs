//! Checks whether CAA records (RFC 8659) let the ACME authority issue the certificates that the server
//! orders.

use std::net::IpAddr;

use futures::future::join_all;
use sterna_gateway_net::dns::{CaaRecord, Resolver};
use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_node_config::{ChallengeKind, Config};

use super::lookup::unknown;

/// Number of domains or hosts that `sterna doctor` checks at the same time.
pub const DOCTOR_PARALLEL: usize = 8;

/// Tags that authorities know: those of RFC 8659, of RFC 9495 and of the CA/Browser Forum.
const KNOWN_TAGS: [&str; 6] = ["issue", "issuewild", "iodef", "issuemail", "contactemail", "contactphone"];

/// The certificates that the server orders by ACME.
#[derive(Clone)]
pub(super) struct Orders {
    /// Host names and wildcards in the certificates; empty if ACME is off.
    names: Vec<String>,
    /// Names that identify the authority in CAA records; empty if they are not known.
    issuers: &'static [&'static str],
    /// The challenge, as in `validationmethods` (RFC 8657 §4).
    method: &'static str,
}

impl Orders {
    pub(super) fn of(config: &Config) -> Self {
        let mut names = config.acme.certificates(&config.public_names()).concat();
        names.retain(|name| config.acme.enabled && name.parse::<IpAddr>().is_err());
        names.sort_unstable();
        names.dedup();
        let method = match config.acme.challenge {
            ChallengeKind::Http => "http-01",
            ChallengeKind::TlsAlpn => "tls-alpn-01",
            ChallengeKind::Dns => "dns-01",
        };
        Self { names, issuers: config.acme.caa_issuers(), method }
    }

    /// Returns a finding for each name.
    pub(super) async fn check(&self, resolver: &Resolver) -> Vec<Finding> {
        let mut findings = Vec::new();
        for names in self.names.chunks(DOCTOR_PARALLEL) {
            findings.extend(join_all(names.iter().map(|name| self.check_name(resolver, name))).await);
        }
        findings
    }

    /// Checks one name. Goes up the DNS tree from that name, and uses the first set of CAA records that it
    /// finds (RFC 8659 §3).
    async fn check_name(&self, resolver: &Resolver, name: &str) -> Finding {
        let check = text!("CAA for {name}", name);
        let mut owner = name.trim_start_matches("*.");
        loop {
            let records = match resolver.caa(owner).await {
                Ok(records) => records,
                Err(error) => return unknown(SERVER, &check, &error),
            };
            if !records.is_empty() {
                let (state, text, cure) = self.judge(name.starts_with("*."), owner, &records);
                let values = records.iter().map(|one| format!("{owner} {} {}", one.tag, one.value));
                return Finding::new(SERVER, &check, state, text).with_values(values).with_cure(cure);
            }
            match owner.split_once('.') {
                Some((_, parent)) => owner = parent,
                None => {
                    return Finding::new(
                        SERVER,
                        &check,
                        State::Ok,
                        text!("no record: any authority may issue"),
                    );
                }
            }
        }
    }

    /// Returns the state, text and suggested fix of the finding for the CAA records of `owner`
    /// (RFC 8659 §4.2, §4.3, §4.5).
    fn judge(&self, is_wildcard: bool, owner: &str, records: &[CaaRecord]) -> (State, Text, Text) {
        let fine = |state, text: Text| (state, text, Text::default());
        let problem = |text: Text, cure| {
            (State::Problem, text.then(text!("no certificate is issued or renewed")), cure)
        };
        if let Some(one) = records.iter().find(|one| one.is_critical && !KNOWN_TAGS.contains(&&*one.tag)) {
            let tag = format!("{:?}", one.tag);
            let text = text!("the records of {owner} have the unknown critical tag {tag}", owner, tag);
            return problem(text, text!("delete that record, or set its flags to 0"));
        }
        let has_own_tag = is_wildcard && records.iter().any(|one| one.tag == "issuewild");
        let tag = if has_own_tag { "issuewild" } else { "issue" };
        let grants: Vec<&str> = records.iter().filter(|one| one.tag == tag).map(|one| &*one.value).collect();
        if grants.is_empty() {
            return fine(State::Ok, text!("the records of {owner} allow any authority", owner));
        }
        let Some(own) = self.issuers.first() else {
            return match grants.iter().all(|grant| issuer(grant).is_empty()) {
                true => problem(
                    text!("the records of {owner} allow no authority", owner),
                    text!("add a CAA record for your authority at {owner}", owner),
                ),
                false => {
                    let text = text!("the records of {owner} are not checked", owner);
                    fine(State::Optional, text.then(text!("the name of your authority is not known")))
                }
            };
        };
        let is_own = |grant: &&str| self.issuers.iter().any(|name| issuer(grant).eq_ignore_ascii_case(name));
        let has_method = |grant: &&str| {
            parameter(grant, "validationmethods")
                .is_none_or(|all| all.split(',').any(|one| one == self.method))
        };
        let usable: Vec<&str> = grants.into_iter().filter(is_own).filter(has_method).collect();
        if usable.is_empty() {
            let record = format!("{owner}. CAA 0 {tag} \"{own}\"");
            let text = text!(
                "the records of {owner} do not allow {own} with {method}",
                owner,
                own,
                method = self.method
            );
            return problem(text, text!("keep the records, and add {record}", record));
        }
        match usable.iter().all(|grant| parameter(grant, "accounturi").is_some()) {
            true => {
                let text = text!(
                    "the records of {owner} allow only certain accounts at {own}, which is not checked",
                    owner,
                    own
                );
                fine(State::Optional, text)
            }
            false => fine(State::Ok, text!("the records of {owner} allow {own}", owner, own)),
        }
    }
}

fn issuer(grant: &str) -> &str {
    grant.split(';').next().unwrap_or_default().trim()
}

fn parameter<'a>(grant: &'a str, name: &str) -> Option<&'a str> {
    let mut parameters = grant.split(';').skip(1).filter_map(|one| one.split_once('='));
    parameters.find(|(tag, _)| tag.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_decide_whether_authority_may_issue() {
        use State::{Ok, Optional, Problem};
        let known = Orders { names: Vec::new(), issuers: &["ca.example"], method: "dns-01" };
        let other = Orders { issuers: &[], ..known.clone() };
        // In this table, `!` marks a critical tag. Each row expects three states: for a host name, for a
        // wildcard, and for an authority whose CAA name is unknown.
        for (published, expected) in [
            (&["iodef mailto:a@a.example", "new x"][..], [Ok, Ok, Ok]),
            (&["issue other.example", "!issue  CA.example ; a=b"], [Ok, Ok, Optional]),
            (&["issue other.example"], [Problem, Problem, Optional]),
            (&["issue ;"], [Problem, Problem, Problem]),
            (&["issue ca.example", "issuewild ;"], [Ok, Problem, Optional]),
            (&["issue ;", "issuewild ca.example"], [Problem, Ok, Problem]),
            (&["issue ca.example", "!new x"], [Problem, Problem, Problem]),
            (&["issue ca.example; validationmethods=http-01"], [Problem, Problem, Optional]),
            (&["issue ca.example; validationmethods=http-01,dns-01"], [Ok, Ok, Optional]),
            (&["issue ca.example; accounturi=https://ca.example/1"], [Optional, Optional, Optional]),
        ] {
            let record = |text: &&str| {
                let (tag, value) = text.trim_start_matches('!').split_once(' ').expect("two parts");
                CaaRecord { is_critical: text.starts_with('!'), tag: tag.into(), value: value.into() }
            };
            let records: Vec<CaaRecord> = published.iter().map(record).collect();
            let found = [(&known, false), (&known, true), (&other, false)]
                .map(|(orders, is_wildcard)| orders.judge(is_wildcard, "a.example", &records).0);
            assert_eq!(found, expected, "{published:?}");
        }
    }
}
