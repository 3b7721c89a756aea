//! Parses reports: XML for DMARC (RFC 9990), JSON for TLS (RFC 8460).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use mail_auth::report::{self, ActionDisposition, DmarcResult};
use serde::Deserialize;
use sterna_gateway_checks::Disposition;

use super::attachment;
use super::compose::REPORT_ROWS;
use super::records::{DmarcReport, DmarcRow, TlsFailure, TlsReport};

/// Maximum records of a DMARC report.
const REPORT_RECORDS: usize = 20_000;
/// Maximum length of a name in a stored report.
const REPORT_TEXT_OCTETS: usize = 100;

/// A parsed report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// A DMARC report, with the id that the reporter gave it.
    Dmarc(DmarcReport, String),
    /// A TLS report, with the id that the reporter gave it.
    Tls(TlsReport, String),
}

/// Returns the first report in a message. Returns `None` if there is none that can be read.
pub fn parse(message: &[u8]) -> Option<Report> {
    attachment::files(message).into_iter().find_map(|file| {
        let text = file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&file);
        if text.trim_ascii_start().starts_with(b"{") { tls(text) } else { dmarc(text) }
    })
}

fn dmarc(text: &[u8]) -> Option<Report> {
    // Count the records before parsing. The parser does not limit their number, and parsed records take more
    // memory than their text.
    if memchr::memmem::find_iter(text, b"<record").take(REPORT_RECORDS + 1).count() > REPORT_RECORDS {
        return None;
    }
    let parsed = report::Report::parse_xml(text).ok()?;
    let mut rows = BTreeMap::new();
    for report::Record { row, .. } in &parsed.record {
        let Some(source) = row.source_ip else { continue };
        let evaluated = &row.policy_evaluated;
        let disposition = match evaluated.disposition {
            ActionDisposition::Quarantine => Disposition::Quarantined,
            ActionDisposition::Reject => Disposition::Rejected,
            _ => Disposition::Delivered,
        };
        let passed = |result: DmarcResult| result == DmarcResult::Pass;
        let key = (source.to_canonical(), passed(evaluated.dkim), passed(evaluated.spf), disposition);
        *rows.entry(key).or_insert(0) += u64::from(row.count);
    }
    let row =
        |((source, dkim, spf, disposition), messages)| DmarcRow { source, messages, dkim, spf, disposition };
    let mut rows: Vec<DmarcRow> = rows.into_iter().map(row).collect();
    rows.sort_by_key(|row| Reverse(row.messages));
    rows.truncate(REPORT_ROWS);
    let metadata = parsed.report_metadata;
    Some(Report::Dmarc(DmarcReport { reporter: short(&metadata.org_name), rows }, metadata.report_id))
}

/// The fields of a TLS report that are used here (RFC 8460 §4.4).
#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct TlsFile {
    #[serde(default)]
    organization_name: String,
    #[serde(default)]
    report_id: String,
    policies: Vec<TlsPolicy>,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
struct TlsPolicy {
    summary: TlsSummary,
    #[serde(default)]
    failure_details: Vec<TlsDetails>,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct TlsSummary {
    total_successful_session_count: u64,
    total_failure_session_count: u64,
}

#[derive(Deserialize, Default)]
#[serde(rename_all = "kebab-case", default)]
struct TlsDetails {
    result_type: String,
    receiving_mx_hostname: Option<String>,
    failed_session_count: u64,
}

fn tls(text: &[u8]) -> Option<Report> {
    let parsed: TlsFile = serde_json::from_slice(text).ok()?;
    let (mut successes, mut failures) = (0_u64, BTreeMap::<_, u64>::new());
    let mut add = |result: &str, host: &str, sessions: u64| {
        let sum = failures.entry((short(result), short(host))).or_default();
        *sum = sum.saturating_add(sessions);
    };
    for TlsPolicy { summary, failure_details } in parsed.policies {
        successes = successes.saturating_add(summary.total_successful_session_count);
        let mut unexplained = summary.total_failure_session_count;
        for failure in failure_details {
            unexplained = unexplained.saturating_sub(failure.failed_session_count);
            let host = failure.receiving_mx_hostname.unwrap_or_default();
            add(&failure.result_type, &host, failure.failed_session_count);
        }
        if unexplained > 0 {
            add("not explained", "", unexplained);
        }
    }
    let failure = |((result, host), sessions)| TlsFailure { result, host, sessions };
    let mut failures: Vec<TlsFailure> = failures.into_iter().map(failure).collect();
    failures.sort_by_key(|failure| Reverse(failure.sessions));
    failures.truncate(REPORT_ROWS / 10);
    let reporter = short(&parsed.organization_name);
    Some(Report::Tls(TlsReport { reporter, successes, failures }, parsed.report_id))
}

/// Removes control characters from a text, and truncates it to `REPORT_TEXT_OCTETS`.
fn short(text: &str) -> String {
    let mut short = String::new();
    for one in text.chars().filter(|one| !one.is_control()) {
        if short.len() + one.len_utf8() > REPORT_TEXT_OCTETS {
            break;
        }
        short.push(one);
    }
    short
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use base64::Engine;
    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;
    use crate::reports::attachment::REPORT_UNPACKED_OCTETS;

    const DMARC: &str = include_str!("../../tests/data/dmarc-report.xml");
    const TLS: &str = include_str!("../../tests/data/tls-report.json");

    fn gzip(octets: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(octets).expect("in memory");
        encoder.finish().expect("in memory")
    }

    fn zipped(octets: &[u8]) -> Vec<u8> {
        let mut writer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
        writer.start_file("report.xml", zip::write::SimpleFileOptions::default()).expect("in memory");
        writer.write_all(octets).expect("in memory");
        writer.finish().expect("in memory").into_inner()
    }

    /// Returns a message with a text and this attachment. The attachment's media type is generic, as in the
    /// mail of some real reporters.
    fn message(file: &[u8]) -> Vec<u8> {
        let encoded = base64::engine::general_purpose::STANDARD.encode(file);
        let lines: Vec<&str> =
            encoded.as_bytes().chunks(76).map(|line| std::str::from_utf8(line).expect("ASCII")).collect();
        format!(
            "Subject: Report Domain: x\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nThis is a report.\r\n\
             --b\r\nContent-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n--b--\r\n",
            lines.join("\r\n")
        )
        .into_bytes()
    }

    #[test]
    fn reports_are_read_in_every_packing() {
        for file in [DMARC.as_bytes().to_vec(), gzip(DMARC.as_bytes()), zipped(DMARC.as_bytes())] {
            let Some(Report::Dmarc(report, id)) = parse(&message(&file)) else { panic!("not read") };
            assert_eq!(
                (report.reporter.as_str(), id.as_str()),
                ("receiver.example", "3v98abbp8ya9n3va8yr8oa3ya")
            );
            let row =
                |row: &DmarcRow| (row.source.to_string(), row.messages, row.dkim, row.spf, row.disposition);
            let rows: Vec<_> = report.rows.iter().map(row).collect();
            assert_eq!(
                rows,
                [
                    ("192.0.2.123".to_owned(), 130, true, true, Disposition::Delivered),
                    ("203.0.113.9".to_owned(), 7, false, false, Disposition::Rejected),
                ]
            );
        }
        for file in [TLS.as_bytes().to_vec(), gzip(TLS.as_bytes())] {
            let Some(Report::Tls(report, _)) = parse(&message(&file)) else { panic!("not read") };
            let failures: Vec<_> =
                report.failures.iter().map(|one| (&*one.result, &*one.host, one.sessions)).collect();
            assert_eq!((report.reporter.as_str(), report.successes), ("Company-X", 5326));
            assert_eq!(
                failures,
                [
                    ("starttls-not-supported", "mx2.mail.company-y.example", 200),
                    ("certificate-expired", "mx1.mail.company-y.example", 100),
                    ("validation-failure", "mx-backup.mail.company-y.example", 3),
                ]
            );
        }
    }

    #[test]
    fn byte_order_mark_is_ignored() {
        for file in [DMARC, TLS] {
            let expected = parse(&message(file.as_bytes())).expect("a report");
            assert_eq!(parse(&message(format!("\u{feff}{file}").as_bytes())), Some(expected));
        }
    }

    #[test]
    fn oversized_or_foreign_files_are_no_reports() {
        let bomb = gzip(&vec![b' '; REPORT_UNPACKED_OCTETS + 2]);
        let records = format!("<feedback>{}</feedback>", "<record></record>".repeat(REPORT_RECORDS + 1));
        for file in
            [&bomb[..], records.as_bytes(), b"{}", b"<html></html>", b"PK\x03\x04broken", b"plain", b""]
        {
            assert_eq!(parse(&message(file)), None);
        }
    }
}
