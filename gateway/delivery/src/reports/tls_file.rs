//! Reads the JSON of a TLS report (RFC 8460 §4.4). Reporters write `null` for absent fields, and mix up numbers
//! and strings.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use serde::de::Visitor;
use serde::{Deserialize, Deserializer};
use sterna_storage_types::CompactSort;

use super::records::{Content, REPORT_RECORDS, Report, Subject, TlsFailure, TlsReport, short};

/// Maximum number of domains in one file. Reporters send a file for each domain.
const REPORT_DOMAINS: usize = 16;
/// Maximum length of a value that is read.
const VALUE_OCTETS: usize = 1000;

/// A string or a number as text; empty for `null`.
#[derive(Default)]
struct Scalar(String);

impl Scalar {
    fn count(&self) -> u64 {
        self.0.parse().unwrap_or(0)
    }
}

impl<'de> Deserialize<'de> for Scalar {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Self::default())
    }
}

impl Visitor<'_> for Scalar {
    type Value = Self;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a string, a number or null")
    }

    fn visit_str<E>(self, text: &str) -> Result<Self, E> {
        Ok(Self(text[..text.floor_char_boundary(VALUE_OCTETS)].to_owned()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Self, E> {
        Ok(Self(number.to_string()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Self, E> {
        Ok(Self(number.to_string()))
    }

    fn visit_unit<E>(self) -> Result<Self, E> {
        Ok(self)
    }
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct File {
    organization_name: Scalar,
    report_id: Scalar,
    policies: Option<Vec<Sessions>>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct Sessions {
    policy: Option<Policy>,
    summary: Option<Totals>,
    failure_details: Option<Vec<Details>>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct Policy {
    policy_type: Scalar,
    policy_domain: Scalar,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct Totals {
    total_successful_session_count: Scalar,
    total_failure_session_count: Scalar,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct Details {
    result_type: Scalar,
    receiving_mx_hostname: Scalar,
    failed_session_count: Scalar,
}

/// Returns a report for each domain. Returns `None` if the text is no report, or exceeds a limit.
pub(super) fn read(text: &str) -> Option<Vec<Report>> {
    // A parsed object takes far more memory than its shortest text.
    if memchr::memchr2_iter(b'{', b'[', text.as_bytes()).count() > REPORT_RECORDS {
        return None;
    }
    let File { organization_name, report_id, policies } = serde_json::from_str(text).ok()?;
    let mut policies = policies.or_else(|| (!report_id.0.is_empty()).then(Vec::new))?;
    if policies.is_empty() {
        policies.push(Sessions::default());
    }
    let mut by_subject: Vec<(Subject, Vec<Sessions>)> = Vec::new();
    for sessions in policies {
        let subject = sessions.policy.as_ref().map_or(Subject::Unstated, subject);
        match by_subject.iter().position(|(known, _)| *known == subject) {
            Some(at) => by_subject[at].1.push(sessions),
            None if by_subject.len() == REPORT_DOMAINS => return None,
            None => by_subject.push((subject, vec![sessions])),
        }
    }
    let report = |(subject, policies)| Report {
        id: report_id.0.clone(),
        subject,
        content: Content::Tls(add_up(&organization_name.0, policies)),
    };
    Some(by_subject.into_iter().map(report).collect())
}

fn subject(policy: &Policy) -> Subject {
    match policy.policy_domain.0.parse() {
        Ok(name) if policy.policy_type.0 == "tlsa" => Subject::HostOrDomain(name),
        Ok(name) => Subject::Domain(name),
        Err(_) => Subject::Unstated,
    }
}

fn add_up(reporter: &str, policies: Vec<Sessions>) -> TlsReport {
    let mut successes = 0_u64;
    let mut failures = BTreeMap::<_, u64>::new();
    let mut add = |result: &str, host: &str, sessions: u64| {
        let key = [result, host.trim_end_matches('.')].map(|text| short(text).to_ascii_lowercase());
        let sum = failures.entry(key).or_default();
        *sum = sum.saturating_add(sessions);
    };
    for Sessions { summary, failure_details, .. } in policies {
        let totals = summary.unwrap_or_default();
        successes = successes.saturating_add(totals.total_successful_session_count.count());
        let mut unexplained = totals.total_failure_session_count.count();
        for failure in failure_details.unwrap_or_default() {
            let sessions = failure.failed_session_count.count();
            unexplained = unexplained.saturating_sub(sessions);
            add(&failure.result_type.0, &failure.receiving_mx_hostname.0, sessions);
        }
        if unexplained > 0 {
            add("not explained", "", unexplained);
        }
    }
    let mut failures: Vec<_> = failures
        .into_iter()
        .map(|([result, host], sessions)| TlsFailure { result, host, sessions })
        .collect();
    failures.compact_sort_by_key(|failure| Reverse(failure.sessions));
    TlsReport { reporter: short(reporter), successes, failures, is_foreign: false }
}
