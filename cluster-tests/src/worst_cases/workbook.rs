//! A small workbook that takes long to read.

use std::io::{Cursor, Write as _};

use super::stage::{FeatureCase, LONG_TIMEOUT};
use crate::admin_api::ApiCaller;
use crate::line_client::LineClient;
use crate::server::{Service, TestServer};

/// Repetitions of a merged area that keep the reader busy for seconds.
pub const MOST_AREAS: usize = 15_000;

/// The case.
pub const CASE: FeatureCase = FeatureCase {
    name: "workbook that repeats a merged area",
    routes: &[],
    prepare: |_| {},
    send: |stage| status(upload(&stage.server, &stage.admin, stage.scaled(MOST_AREAS))),
};

/// Uploads a workbook with this many merged areas for a dry run, without waiting for the response.
pub fn upload(server: &TestServer, caller: &ApiCaller, areas: usize) -> LineClient {
    let file = workbook(areas);
    let mut wire = LineClient::connect(server.port(Service::Http));
    wire.set_timeout(LONG_TIMEOUT).expect("a socket");
    wire.send_line(&format!(
        "POST /v1/imports?kind=accounts&dry_run=true HTTP/1.0\r\nHost: localhost\r\n{}Content-Length: {}\r\n",
        caller.credentials,
        file.len()
    ));
    wire.send(&file);
    wire
}

/// Waits for the status of the response.
pub fn status(mut wire: LineClient) -> String {
    wire.expect("HTTP/").split(' ').nth(1).expect("a status").to_owned()
}

fn workbook(areas: usize) -> Vec<u8> {
    let cell = |text: &str| format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#);
    let row = |address, name| format!("<row>{}{}</row>", cell(address), cell(name));
    let rows = row("address", "name") + &row("a@example.test", "a").repeat(areas.min(2_000));
    let merged = r#"<mergeCell ref="B2:B2001"/>"#.repeat(areas);
    let sheet =
        format!("<worksheet><sheetData>{rows}</sheetData><mergeCells>{merged}</mergeCells></worksheet>");
    let schema = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |kind: &str, target: &str| {
        format!(
            r#"<Relationships><Relationship Id="a" Type="{schema}/{kind}" Target="{target}"/></Relationships>"#
        )
    };
    let book =
        format!(r#"<workbook xmlns:r="{schema}"><sheets><sheet name="a" r:id="a"/></sheets></workbook>"#);
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in [
        ("xl/workbook.xml", book),
        ("_rels/.rels", link("officeDocument", "xl/workbook.xml")),
        ("xl/_rels/workbook.xml.rels", link("worksheet", "worksheets/a.xml")),
        ("xl/worksheets/a.xml", sheet),
    ] {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("memory");
        archive.write_all(text.as_bytes()).expect("memory");
    }
    archive.finish().expect("memory").into_inner()
}
