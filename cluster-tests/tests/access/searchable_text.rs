//! Tests which text SEARCH finds in messages and documents, with and without the index.

use std::io::{Cursor, Write as _};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{TestServer, address};

use super::search_index::wait_for_index;
use crate::support::mail;

/// Texts, and a search string that finds each.
const SPELLINGS: &[(&str, &str)] = &[
    ("conﬁrmation", "confirmation"),
    ("Işık", "IŞIK"),
    ("İstanbul", "istanbul"),
    ("Hauptstraße", "HAUPTSTRASSE"),
    ("GROSS", "groß"),
    ("会議\r\n 室", "会議室"),
    ("O’Brien", "O'Brien"),
    ("\"x-y\"", "„x‑y“"),
    ("ﾒｰﾙ ｶﾞｲﾄﾞ", "メールガイド"),
    ("ＡＢＣ１", "abc1"),
    ("Jérôme", "jerome"),
    ("Łódź Søren Nguyễn", "lodz soren nguyen"),
    ("Αθήνα", "ΑΘΗΝΑ"),
    ("ёлка", "елка"),
    ("مُحَمَّد", "محمد"),
];

/// Content types, bodies, and a search string that finds each.
const PARTS: &[(&str, &[u8], &str)] = &[
    ("text/plain; charset=iso-2022-kr", b"\x1b$)C\x0eH8@G=G\x0f", "회의실"),
    ("text/plain; charset=utf-7", b"B+APw-ro 12", "Büro 12"),
    ("text/plain; charset=unicode-1-1-utf-7", b"f+APw-r dich", "für dich"),
    ("text/plain; charset=hz-gb-2312", b"~{;aRi~}", "会议"),
    ("text/plain; charset=cp932", b"\x90\xbf\x8b\x81\x8f\x91", "請求書"),
    ("text/plain; charset=cp850", b"Geb\x81hr", "Gebühr"),
    ("text/plain; charset=utf-32", b"\xff\xfe\x00\x00o\x00\x00\x00k\x00\x00\x00", "ok"),
    ("text/plain; charset=us-ascii", b"\x1b$B8+@Q\x1b(B", "見積"),
    ("text/plain; charset=iso-8859-1", b"M\xc3\xb6we", "Möwe"),
    ("text/plain; charset=utf-8", b"L\xf6we", "Löwe"),
    ("text/plain; charset=unknown-8bit", b"\xe4\xee\xe1\xf0\xfb\xe9 \xe2\xe5\xf7\xe5\xf0", "добрый вечер"),
    ("text/plain; charset=utf-16", b"\xfe\xff\x00b\x00i\x00g", "big"),
    ("text/plain", b"\xff\xfem\x00a\x00r\x00k\x00", "mark"),
    ("text/html", b"<META charset=\"koi8-r\">\xc4\xc1", "да"),
    ("application/xml", b"<?xml encoding='iso-8859-2'?><a>\xa3\xf3d\xbc &amp; Co", "Łódź & Co"),
    ("application/octet-stream; name=notes.txt", b"minutes", "minutes"),
    ("application/vnd.ms-excel; name=a.csv", b"a;price", "price"),
    ("application/octet-stream", b"Subject: list\nbuy milk", "milk"),
    ("application/ld+json", b"[\"order\"]", "order"),
    ("application/octet-stream; name=a.html", b"<b>b</b>old", "bold"),
    ("message/rfc822", b"From: a@b\nContent-Transfer-Encoding: base64\n\naW5uZXI=", "inner"),
    ("text/plain; format=flowed; delsp=yes", b"Donau \r\ndampf  \r\nab", "Donaudampf ab"),
    ("text/plain; format=Flowed; DelSp=Yes", b"> a \r\n> b \r\nc\r\n-- \r\nd", "> ab c -- d"),
    ("text/plain; format=flowed", b">> quoted \r\n>> words", "quoted words"),
    ("text/plain; format=flowed; delsp=yes", "打ち合 \r\nわせ".as_bytes(), "打ち合わせ"),
];

/// Malformed messages, and a search key with its string that finds each.
const MESSAGES: &[(&[u8], &str, &str)] = &[
    (b"Content-Transfer-Encoding: plain\r\n\r\nunknown", "BODY", "unknown"),
    (b"Content-Transfer-Encoding: \"base64\"\r\n\r\ncXVvdGVz", "BODY", "quotes"),
    (b"Subject: \x1b$B2q5D\x1b(B\r\n\r\n", "SUBJECT", "会議"),
    (b"From: Kim <kim@example.org>: <x@example.org>\r\n\r\n", "FROM", "kim@example.org"),
    (b"To: \"Lee\" <lee@example.org> (Sales)\r\n\r\n", "TO", "(Sales)"),
];

/// Content streams of PDF files, and search strings that find each. [`pdf`] has the fonts.
const PAGES: &[(&str, &[&str])] = &[
    ("/C 10 Tf <0068> Tj 5 0 Td <0061> Tj 5 0 Td <0072> Tj 8 0 Td <0062> Tj", &["har b"]),
    ("/C 10 Tf <006f0001006e> Tj", &["ofin"]),
    ("(fifteen min-) Tj (utes by e-) ' (mail RE-) ' (24) '", &["fifteen minutes", "min-", "e-mail", "RE-24"]),
    ("(Wil) Tj 13.88 0 Td [(l) -250 (A) 80 (Ve)] TJ", &["will ave"]),
    ("2 Tc (SPACED TITLE) Tj", &["spaced title"]),
    ("0 1 -1 0 0 0 Tm (up) Tj (wards) Tj", &["upwards"]),
    (r"[(M\250) 440 (uller)] TJ", &["Müller"]),
    ("(o) Tj /Span <</ActualText (ff)>> BDC (?) Tj EMC (er) Tj", &["offer"]),
    ("/C 10 Tf <003100320020000300020002> Tj", &["אאב 12"]),
    ("/J 10 Tf <89ef8b63> Tj", &["会議"]),
    ("/X Do", &["in a form", "filled in"]),
];

/// Files of office documents, and a search string that finds each. [`office`] has the cell styles.
const OFFICE_FILES: &[(&str, &str, &str)] = &[
    ("styles.xml", "<style:footer><text:p>Page footer</text:p></style:footer>", "page footer"),
    ("Object 1/content.xml", "<text:p>Chart title</text:p>", "chart title"),
    ("word/document.xml", "<w:t>RE</w:t><w:noBreakHyphen/><w:t>2024</w:t>", "RE-2024"),
    ("xl/worksheets/a.xml", "<c><v>19.989999999999998</v></c><c><v>1E-3</v></c>", "19.99 0.001"),
    ("xl/worksheets/a.xml", "<c s='1'><v>1234.5</v></c>", "1234.50 1,234.50"),
    ("xl/worksheets/a.xml", "<c s='2'><v>45366</v></c>", "2024-03-15"),
    ("xl/worksheets/a.xml", "<oddFooter>&amp;CInternal</oddFooter>", "internal"),
    ("xl/drawings/a.xml", "<a:t>Text box</a:t>", "text box"),
    ("ppt/comments/a.xml", "<p:text>A remark</p:text>", "a remark"),
];

/// A server with messages, and the searches that must find them.
struct Cases {
    server: TestServer,
    client: LineClient,
    messages: usize,
    /// Message number, key and string.
    searches: Vec<(usize, &'static str, &'static str)>,
}

impl Cases {
    fn start() -> Self {
        let server = TestServer::start(&["ann"]);
        let mut client = mail::log_in(&server, "ann");
        mail::command(&mut client, "SELECT INBOX");
        Self { server, client, messages: 0, searches: Vec::new() }
    }

    fn add(&mut self, message: &[u8], keys: &[&'static str], texts: &[&'static str]) {
        let command = format!("t APPEND INBOX {{{}+}}\r\n", message.len());
        self.client.send(&[command.as_bytes(), message, b"\r\n"].concat());
        self.client.expect_after("t OK");
        self.messages += 1;
        for key in keys {
            self.searches.extend(texts.iter().map(|text| (self.messages, *key, *text)));
        }
    }

    fn add_part(&mut self, content_type: &str, body: &[u8], keys: &[&'static str], texts: &[&'static str]) {
        let body: String = body.chunks(57).map(|line| BASE64_STANDARD.encode(line) + "\r\n").collect();
        let message =
            format!("Content-Type: {content_type}\r\nContent-Transfer-Encoding: base64\r\n\r\n{body}");
        self.add(message.as_bytes(), keys, texts);
    }

    fn index(&mut self) {
        // A few messages are indexed only if one has a document.
        self.add_part("application/rtf", br"{\rtf1 last}", &["BODY"], &["last"]);
        self.server.cli(&["search", "rebuild", &address("ann")]);
        wait_for_index(&self.server);
    }

    #[track_caller]
    fn assert_found(&mut self) {
        let is_missed = |(number, key, text): &&(usize, &str, &str)| {
            let search = format!("SEARCH CHARSET UTF-8 {number} {key} {{{}+}}\r\n{text}", text.len());
            !mail::command(&mut self.client, &search).contains(&format!("* SEARCH {number}"))
        };
        let missed: Vec<_> = self.searches.iter().filter(is_missed).collect();
        assert!(missed.is_empty(), "{} of {} are missed: {missed:?}", missed.len(), self.searches.len());
    }
}

#[test]
fn spellings_charsets_and_undeclared_text_are_found() {
    let mut cases = Cases::start();
    for (text, search) in SPELLINGS {
        cases.add(format!("Subject: {text}\r\n\r\n{text}").as_bytes(), &["SUBJECT", "BODY"], &[search]);
    }
    for (content_type, body, search) in PARTS {
        cases.add_part(content_type, body, &["BODY"], &[search]);
    }
    for (message, key, search) in MESSAGES {
        cases.add(message, &[key], &[search]);
    }
    let raw = b"Subject: \xc4\xc1\r\nFrom: \xc4\xc1 <a@b>\r\nOrganization: \xc4\xc1\r\n\
        Content-Type: text/plain; charset=koi8-r\r\n\r\n";
    cases.add(raw, &["SUBJECT", "FROM", "HEADER Organization", "TEXT"], &["да"]);
    cases.add_part("application/octet-stream", b"\0\x01binary", &["NOT BODY"], &["binary"]);
    cases.add_part("text/plain; charset=utf-8", &b"sch\xf6ne Gr\xfc\xdfe ".repeat(99), &["BODY"], &["Grüße"]);
    cases.add_part("application/json", (" ".repeat(512 << 10) + "late").as_bytes(), &["NOT BODY"], &["late"]);
    cases.assert_found();
    cases.index();
    cases.assert_found();
}

#[test]
fn words_of_documents_are_found() {
    let mut cases = Cases::start();
    for (content, searches) in PAGES {
        cases.add_part("application/pdf", pdf(content).as_bytes(), &["BODY"], searches);
    }
    let sound = pdf("(rebuilt) Tj");
    let without_table = sound.split("xref").next().expect("a start").to_owned();
    for damaged in
        [sound.replace("startxref\n", "startxref\n9"), sound.replace("endobj", "  endobj"), without_table]
    {
        cases.add_part("application/pdf", damaged.as_bytes(), &["BODY"], &["rebuilt"]);
    }
    for (name, xml, search) in OFFICE_FILES {
        cases.add_part("application/zip; name=a.docx", &office(name, xml), &["BODY"], &[search]);
    }
    let rtf = br"{\rtf1{\fonttbl{\f1\fcharset204 A;}}M\'fcller {\f1\'e4\'e0}{\*\shpinst{\shptxt b\'f6x}}}";
    cases.add_part("text/rtf", rtf, &["BODY"], &["Müller", "да", "böx"]);
    cases.index();
    cases.assert_found();
}

#[test]
fn documents_are_found_at_once_after_move() {
    let mut cases = Cases::start();
    cases.index();
    for (command, mailbox) in [("MOVE", "First"), ("COPY", "Second")] {
        for command in ["CREATE", &format!("{command} 1"), "SELECT"] {
            mail::command(&mut cases.client, &format!("{command} {mailbox}"));
        }
        cases.assert_found();
    }
}

/// Returns a PDF file with one page. The font is Helvetica at first. The font `C` has its widths in the range form,
/// and `J` has a predefined character map.
fn pdf(content: &str) -> String {
    let stream =
        |entries: &str, data: &str| format!("<<{entries}/Length {}>>\nstream\n{data}\nendstream", data.len());
    let map = "1 begincodespacerange <0000> <ffff> endcodespacerange\n\
        3 beginbfrange\n<0001> <0001> <fb01>\n<0002> <0003> <05d0>\n<0020> <007e> <0020>\nendbfrange";
    let objects = [
        "<</Type/Catalog/Pages 2 0 R>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1>>",
        "<</Type/Page/Parent 2 0 R/MediaBox[0 0 600 800]/Contents 4 0 R/Annots[<</V(filled in)>>]\
         /Resources<</Font<</H 5 0 R/C 6 0 R/J 7 0 R>>/XObject<</X 10 0 R>>>>>>",
        &stream("", &format!("BT /H 10 Tf 12 TL 50 700 Td {content} ET")),
        "<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>",
        "<</Type/Font/Subtype/Type0/BaseFont/C/Encoding/Identity-H/DescendantFonts[8 0 R]/ToUnicode 9 0 R>>",
        "<</Type/Font/Subtype/Type0/BaseFont/J/Encoding/90ms-RKSJ-H/DescendantFonts[8 0 R]>>",
        "<</Type/Font/Subtype/CIDFontType2/BaseFont/C/FontDescriptor<<>>/DW 0/W[1[500 500 500] 32 9000 500]\
         /CIDSystemInfo<</Registry(Adobe)/Ordering(Japan1)/Supplement 2>>>>",
        &stream("", map),
        &stream("/Subtype/Form", "BT /H 10 Tf (in a form) Tj ET"),
    ];
    let mut file = String::from("%PDF-1.4\n");
    let mut table = String::from("xref\n0 11\n0000000000 65535 f \n");
    for (number, object) in (1..).zip(objects) {
        table += &format!("{:010} 00000 n \n", file.len());
        file += &format!("{number} 0 obj\n{object}\nendobj\n");
    }
    format!("{file}{table}trailer\n<</Size 11/Root 1 0 R>>\nstartxref\n{}\n%%EOF\n", file.len())
}

/// Returns an office document with one file of text. The cell style 1 is for amounts, and 2 for dates.
fn office(name: &str, xml: &str) -> Vec<u8> {
    let styles = "<numFmt numFmtId='164' formatCode='#,##0.00 &quot;USD&quot;'/>\
        <cellXfs><xf numFmtId='0'/><xf numFmtId='164'/><xf numFmtId='14'/></cellXfs>";
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, xml) in [(name, xml), ("xl/styles.xml", styles)] {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).expect("memory");
        write!(archive, "<root>{xml}</root>").expect("memory");
    }
    archive.finish().expect("memory").into_inner()
}
