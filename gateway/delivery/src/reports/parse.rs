//! Parses reports: XML for DMARC (RFC 9990), JSON for TLS (RFC 8460).

use std::borrow::Cow;

use sterna_gateway_message::charset;

use super::records::Report;
use super::{attachment, dmarc_file, tls_file};

/// Octets at the start of a file in which the XML declaration is looked for.
const DECLARATION_OCTETS: usize = 100;

/// Returns the readable reports in a message; none if its files exceed the limits.
pub fn parse(message: &[u8]) -> Vec<Report> {
    let mut reports = Vec::new();
    for file in attachment::files(message).unwrap_or_default() {
        let text = decode(&file);
        let text = text.trim_start_matches('\u{feff}').trim_start();
        match text.starts_with('{') {
            true => reports.extend(tls_file::read(text).unwrap_or_default()),
            false => reports.extend(dmarc_file::read(text)),
        }
    }
    reports
}

/// Decodes a file. The declared charset is often wrong, so it counts only for text that is not UTF-8.
fn decode(file: &[u8]) -> Cow<'_, str> {
    let file = file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(file);
    let start = String::from_utf8_lossy(&file[..file.len().min(DECLARATION_OCTETS)]).to_ascii_lowercase();
    let declared = start.split_once("encoding").and_then(|(_, rest)| rest.split(['"', '\'']).nth(1));
    let name = match file {
        [0xff, 0xfe, ..] => "utf-16le",
        [0xfe, 0xff, ..] => "utf-16be",
        _ if let Ok(text) = str::from_utf8(file) => return text.into(),
        _ => declared.filter(|name| !name.starts_with("utf")).unwrap_or("windows-1252"),
    };
    charset::decode(name.as_bytes(), file)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use base64::Engine;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use sterna_gateway_checks::Disposition;

    use super::*;
    use crate::reports::attachment::REPORT_UNPACKED_OCTETS;
    use crate::reports::records::{Content, DmarcRow, REPORT_RECORDS};

    const DMARC: &str = include_str!("../../tests/data/dmarc-report.xml");
    const TLS: &str = include_str!("../../tests/data/tls-report.json");

    fn gzip(octets: &[u8]) -> Vec<u8> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        encoder.write_all(octets).expect("in memory");
        encoder.finish().expect("in memory")
    }

    fn zipped(octets: &[u8]) -> Vec<u8> {
        let mut writer = zip::ZipWriter::new(std::io::Cursor::new(Vec::new()));
        writer.add_directory("reports", zip::write::SimpleFileOptions::default()).expect("in memory");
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
            let Some(Report { content: Content::Dmarc(report), id, .. }) = parse(&message(&file)).pop()
            else {
                panic!("not read")
            };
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
            let Content::Tls(report) = parse(&message(&file)).remove(0).content else { panic!("not read") };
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
            let expected = parse(&message(file.as_bytes())).remove(0);
            assert_eq!(parse(&message(format!("\u{feff}{file}").as_bytes())), [expected]);
        }
    }

    #[test]
    fn oversized_or_foreign_files_are_no_reports() {
        let bomb = gzip(&vec![b' '; REPORT_UNPACKED_OCTETS + 2]);
        let records = format!(
            "<feedback>{}</feedback>",
            "<row><source_ip>::1</source_ip></row>".repeat(REPORT_RECORDS + 1)
        );
        for file in [
            &bomb[..],
            records.as_bytes(),
            &DMARC.as_bytes()[..1000],
            b"{}",
            b"<html></html>",
            b"PK\x03\x04broken",
            b"plain",
            b"",
        ] {
            assert_eq!(parse(&message(file)), []);
        }
    }

    #[test]
    fn dmarc_reports_are_read_in_every_spelling() {
        let text = DMARC.replace("<org_name>receiver", "<org_name>Müller &amp; Co");
        let expected = parse(&message(text.as_bytes()));
        assert!(format!("{expected:?}").contains("Müller & Co.example"), "{expected:?}");
        let latin = |text: &str| text.chars().map(|one| one as u8).collect::<Vec<u8>>();
        let prefixed = text.replace('<', "<d:").replace("<d:/", "</d:").replace("<d:?", "<?");
        for (name, file) in [
            ("case", text.replace(">pass<", "> Pass\n<").replace(">reject<", ">REJECT<").into_bytes()),
            ("ISO-8859-1", latin(&text.replace("UTF-8", "ISO-8859-1"))),
            ("wrong charset", latin(&text)),
            ("UTF-16", format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()),
            ("prefixes", prefixed.into_bytes()),
            ("CDATA", text.replace(">123<", "><![CDATA[123]]><").replace('ü', "&#252;").into_bytes()),
            ("bare ampersand", text.replace("&amp;", "&").into_bytes()),
            (
                "unclosed",
                text.replace("<feedback", "<x><feedback").replace("<email>", "<email><a@b>").into_bytes(),
            ),
            ("padded gzip", [gzip(text.as_bytes()), b"\r\n".to_vec()].concat()),
            ("two gzip members", [gzip(&text.as_bytes()[..50]), gzip(&text.as_bytes()[50..])].concat()),
            ("packed twice", zipped(&gzip(text.as_bytes()))),
        ] {
            assert_eq!(parse(&message(&file)), expected, "{name}");
        }
    }

    #[test]
    fn null_in_tls_report_means_absent() {
        let report = |rest: &str| {
            let text = format!(r#"{{"policies": [{{"summary": {{"total-successful-session-count": {rest}}}"#);
            parse(&message(text.as_bytes()))
        };
        assert!(format!("{:?}", report("7}}]")).contains("successes: 7"));
        for rest in [
            r#"7}, "failure-details": null, "policy": null}]"#,
            r#""7", "total-failure-session-count": null}}], "organization-name": null, "report-id": null"#,
        ] {
            assert_eq!(report(rest), report("7}}]"), "{rest}");
        }
    }
}
