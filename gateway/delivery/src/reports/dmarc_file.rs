//! Reads the XML of a DMARC report (RFC 9990 §3.1). Tolerates faults outside of the values that are stored,
//! such as the unescaped addresses and unclosed elements of some reporters.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;

use quick_xml::Reader;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::Event;
use sterna_gateway_checks::Disposition;
use sterna_storage_types::{CompactSort, DomainName};

use super::records::{Content, DmarcReport, DmarcRow, REPORT_RECORDS, Report, Subject, short};

/// Maximum number of open elements, for each of which the XML reader holds memory.
const OPEN_ELEMENTS: usize = 2 * REPORT_RECORDS;
/// Maximum number of characters of a value that are read.
const VALUE_CHARACTERS: usize = 1000;
/// The elements that contain the stored values. Names such as `dkim` and `domain` also occur in others.
const SECTIONS: [&str; 3] = ["report_metadata", "policy_published", "row"];

#[derive(Default)]
struct Row {
    source: Option<IpAddr>,
    messages: u64,
    dkim: bool,
    spf: bool,
    disposition: Option<Disposition>,
}

/// What has been read so far.
#[derive(Default)]
struct Feedback {
    /// The open one of `SECTIONS`, or empty.
    section: &'static str,
    reporter: String,
    id: String,
    domain: Option<DomainName>,
    row: Row,
    records: usize,
    sums: BTreeMap<(IpAddr, bool, bool, Disposition), u64>,
}

/// Returns `None` if the text is no report, is incomplete, or has too many records.
pub(super) fn read(text: &str) -> Option<Report> {
    let mut reader = Reader::from_str(text);
    let config = reader.config_mut();
    config.check_end_names = false;
    config.allow_unmatched_ends = true;
    config.allow_dangling_amp = true;
    let mut feedback = Feedback::default();
    let mut value = String::new();
    let mut open = 0_usize;
    while open <= OPEN_ELEMENTS && feedback.records <= REPORT_RECORDS {
        match reader.read_event().ok()? {
            Event::Start(element) => {
                let section = SECTIONS
                    .into_iter()
                    .find(|name| name.eq_ignore_ascii_case(element.local_name().as_ref()));
                feedback.section = section.unwrap_or(feedback.section);
                open += 1;
                value.clear();
            }
            Event::End(element) => {
                let name = str::to_ascii_lowercase(element.local_name().as_ref());
                if name == "feedback" {
                    return feedback.finish();
                }
                feedback.end_element(&name, value.trim());
                open = open.saturating_sub(1);
                value.clear();
            }
            Event::Text(text) => value.extend(text.chars().take(VALUE_CHARACTERS)),
            Event::CData(text) => value.extend(text.chars().take(VALUE_CHARACTERS)),
            Event::GeneralRef(reference) => {
                value.extend(resolve_predefined_entity(&reference));
                value.extend(reference.resolve_char_ref().ok().flatten());
            }
            Event::Eof => break,
            _ => {}
        }
        value.truncate(value.floor_char_boundary(4 * VALUE_CHARACTERS));
    }
    None
}

impl Feedback {
    fn end_element(&mut self, name: &str, value: &str) {
        let is = |word: &str| value.eq_ignore_ascii_case(word);
        match (self.section, name) {
            ("report_metadata", "org_name") if !value.is_empty() => self.reporter = short(value),
            ("report_metadata", "email") if self.reporter.is_empty() => self.reporter = short(value),
            ("report_metadata", "report_id") => self.id = value.to_owned(),
            ("policy_published", "domain") => self.domain = value.parse().ok(),
            ("row", "source_ip") => self.row.source = value.parse().ok(),
            ("row", "count") => self.row.messages = value.parse().unwrap_or(0),
            ("row", "dkim") => self.row.dkim = is("pass"),
            ("row", "spf") => self.row.spf = is("pass"),
            ("row", "disposition") if is("quarantine") => {
                self.row.disposition = Some(Disposition::Quarantined)
            }
            ("row", "disposition") if is("reject") => self.row.disposition = Some(Disposition::Rejected),
            ("row", "row") => self.end_row(),
            _ => {}
        }
        if name == self.section {
            self.section = "";
        }
    }

    fn end_row(&mut self) {
        self.records += 1;
        let Row { source: Some(source), messages, dkim, spf, disposition } = std::mem::take(&mut self.row)
        else {
            return;
        };
        let key = (source.to_canonical(), dkim, spf, disposition.unwrap_or(Disposition::Delivered));
        let sum = self.sums.entry(key).or_default();
        *sum = sum.saturating_add(messages);
    }

    fn finish(self) -> Option<Report> {
        if self.domain.is_none() && self.sums.is_empty() {
            return None;
        }
        let row = |((source, dkim, spf, disposition), messages)| DmarcRow {
            source,
            messages,
            dkim,
            spf,
            disposition,
        };
        let mut rows: Vec<DmarcRow> = self.sums.into_iter().map(row).collect();
        rows.compact_sort_by_key(|row| Reverse(row.messages));
        let content = Content::Dmarc(DmarcReport { reporter: self.reporter, rows, is_foreign: false });
        Some(Report { id: self.id, subject: self.domain.map_or(Subject::Unstated, Subject::Domain), content })
    }
}
