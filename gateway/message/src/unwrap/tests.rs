//! Tests of unwrapping, on whole messages.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use proptest::prelude::*;

use super::compressed_rtf::decompress;
use super::rtf_html::convert;
use super::{unwrapped, within};
use crate::attachments::Attachments;
use crate::part_encoding::as_usize;
use crate::signed_data::tests::signed;
use crate::tnef::START_OCTETS;
use crate::tnef::tests::{with_file, with_message, with_picture, with_text};
use crate::transfer_encoding::decode_part;
use crate::{Kind, Summary};

const RTF: u32 = 0x1009;
const HTML: u32 = 0x1013;

fn entity(media_type: &str, content: &[u8]) -> String {
    let body = BASE64_STANDARD.encode(content);
    format!("Content-Type: {media_type}\r\nContent-Transfer-Encoding: base64\r\n\r\n{body}")
}

fn with_winmail(text: &str, files: &[Vec<u8>]) -> Vec<u8> {
    let rest = files[1..].iter().flat_map(|file| &file[START_OCTETS..]);
    let file: Vec<u8> = files[0].iter().chain(rest).copied().collect();
    let part = entity("application/ms-tnef", &file);
    format!(
        "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n{text}\r\n--b\r\n{part}\r\n--b--\r\n"
    )
    .into_bytes()
}

/// Returns the subtype of each part, with the beginning of its content.
fn outline(message: &[u8]) -> Vec<String> {
    let summary = Summary::from_message(message);
    let lines = summary.structure.parts().iter().map(|part| {
        let subtype = String::from_utf8_lossy(&part.media_subtype).to_lowercase();
        if !matches!(part.kind, Kind::Text | Kind::Leaf) || subtype == "ms-tnef" {
            return subtype;
        }
        let content = decode_part(&part.encoding, &message[as_usize(&part.body)]).expect("a known encoding");
        format!("{subtype}:{}", String::from_utf8_lossy(&content[..content.len().min(12)]))
    });
    lines.collect()
}

fn html_of(rtf: &str) -> String {
    convert(rtf.as_bytes(), 0, 10_000).expect("short").html
}

#[test]
fn signed_entities_are_unwrapped() {
    let inner = entity("text/html", b"<p>Offer");
    for (media_type, content, expected) in [
        ("application/pkcs7-mime; smime-type=signed-data", inner.as_str(), "html:<p>Offer"),
        ("application/x-pkcs7-mime", "Note: Offer", "plain:Note: Offer"),
        ("application/octet-stream; name=smime.p7m", inner.as_str(), "html:<p>Offer"),
    ] {
        let message = entity(media_type, &signed(content.as_bytes())).into_bytes();
        assert_eq!(outline(&unwrapped(&message)), ["signed", expected, "pkcs7-signature:"]);
        let summary = Summary::from_message(&message);
        assert!(!summary.has_files() && summary.preview.ends_with("Offer"), "{media_type}");
    }
    for kept in [
        entity("application/pkcs7-mime; name=invoice.pdf.p7m", &signed(b"%PDF-")),
        entity("application/pkcs7-mime; name=smime.p7m", b"encrypted"),
    ] {
        assert_eq!(unwrapped(kept.as_bytes()), kept.as_bytes());
        assert!(Summary::from_message(kept.as_bytes()).has_files());
    }
}

#[test]
fn rules_see_files_within_signatures() {
    let inner = entity("application/octet-stream; name=setup.exe", b"MZ");
    let message = entity("application/pkcs7-mime", &signed(inner.as_bytes()));
    assert!(Attachments::of(message.as_bytes()).expect("within limits").names.contains("setup.exe\n"));
    assert!(Summary::from_message(message.as_bytes()).has_files());
}

#[test]
fn unwrapping_shows_no_file_that_rules_miss() {
    let file = entity("application/octet-stream; name=setup.exe", b"MZ");
    let text = |boundary: &str| format!("Content-Type: text/plain\r\n\r\nHi\r\n--{boundary}\r\n{file}");
    let wrapper = |boundary: &str| entity("application/pkcs7-mime", &signed(text(boundary).as_bytes()));
    for message in [
        entity("application/ms-tnef", &signed(file.as_bytes())),
        wrapper("=_unwrapped_0_"),
        format!("Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n{}\r\n--b--\r\n", wrapper("b")),
    ] {
        assert_eq!(unwrapped(message.as_bytes()), message.as_bytes());
    }
    let html = with_text(HTML, b"<p>Hi --=_unwrapped_50_");
    let found = outline(&unwrapped(&with_winmail("Hi\r\n--=_unwrapped_50_", &[html])));
    assert_eq!(found[2..], ["mixed", "related", "html:<p>Hi --=_un"]);
}

#[test]
fn winmail_replaces_only_text_that_it_repeats() {
    let files = [with_text(HTML, b"<p>Dear Ann<img src=\"cid:a@b\">"), with_picture("a@b", b"PNG")];
    let message = with_winmail("Dear Ann [cid:a@b]", &files);
    let related = ["related", "html:<p>Dear Ann<", "octet-stream:PNG"];
    let found = outline(&unwrapped(&message));
    assert_eq!(found[..4], ["mixed", "mixed", "alternative", "plain:Dear Ann [ci"]);
    assert_eq!(found[4..], related);
    assert!(!Summary::from_message(&message).has_files());
    let found = outline(&unwrapped(&with_winmail("Open this", &files)));
    assert_eq!(found[..3], ["mixed", "plain:Open this", "mixed"]);
    assert_eq!(found[3..], related);
}

#[test]
fn winmail_yields_files_and_messages() {
    let message =
        with_winmail("Hi", &[with_file("", "a.pdf", b"A"), with_message("", &with_file("", "b", b"B"))]);
    let expected = ["mixed", "plain:", "octet-stream:A", "rfc822", "mixed", "plain:", "octet-stream:B"];
    assert_eq!(outline(&unwrapped(&message))[2..], expected);
}

#[test]
fn winmail_beyond_limits_stays_a_file() {
    let last = |message: Vec<u8>| outline(&message).pop().expect("a part");
    let files = vec![with_file("", "a", b"A"); 501];
    assert_eq!(last(unwrapped(&with_winmail("", &files[1..]))), "octet-stream:A");
    assert_eq!(last(unwrapped(&with_winmail("", &files))), "ms-tnef");
    let message = with_winmail("", &[with_text(RTF, b"\0\0\0\0\0\0\0\0MELA\0\0\0\0{\\rtf1 Hello}")]);
    assert!(last(within(&message, 1000)).starts_with("html:"));
    assert_eq!(last(within(&message, 15)), "ms-tnef");
}

#[test]
fn compressed_rtf_refers_to_dictionary_and_itself() {
    // 11 octets of the dictionary, two literals, 6 octets from the first of these on, and the end.
    let input = b"\0\0\0\0\0\0\0\0LZFu\0\0\0\0\x19\x00\x09 a\x0d\xa4\x0e\x20";
    assert_eq!(decompress(input, 100).expect("valid"), b"{\\rtf1\\ansi a a a a");
    assert_eq!(decompress(input, 10), None);
    assert_eq!(decompress(&input[..input.len() - 1], 100), None);
}

#[test]
fn encapsulated_html_is_extracted() {
    let rtf = r"{\rtf1\ansi\ansicpg936\fromhtml1{\fonttbl{\f0 Arial;}}{\*\htmltag64 <p>}\htmlrtf {\b \htmlrtf0 \'c4\'e3
        {\*\htmltag84 &lt;}\htmlrtf <\htmlrtf0 \htmlrtf }\par\htmlrtf0 {\*\mhtmltag84 <img src=a>}{\*\htmltag72 </p>}}";
    assert_eq!(html_of(rtf).replace(' ', ""), "<p>你&lt;</p>");
}

#[test]
fn rtf_keeps_tables_links_and_pictures() {
    let rtf = concat!(
        r"{\rtf1{\colortbl ;\red255\green0\blue0;}{\b\cf1 <\u252?}\par\intbl 1\cell 2\cell\row\pard ",
        r#"{\field{\*\fldinst HYPERLINK "https://a.test/"}{\fldrslt go}}{\*\shppict{\pict\pngblip 8950}}}"#,
    );
    let html = html_of(rtf);
    for wanted in [
        "<span style=\"color:#ff0000\"><b>&lt;</b></span>",
        "<b>ü</b>",
        "<tr><td dir=\"auto\">1</td><td dir=\"auto\">2</td></tr></table>",
        "<a href=\"https://a.test/\">go</a><img src=\"cid:0.0@rtf.invalid\"></div>",
    ] {
        assert!(html.contains(wanted), "{html}");
    }
}

proptest! {
    #[test]
    fn damaged_winmail_is_unwrapped_within_bounds(
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..8),
    ) {
        let rtf = b"\0\0\0\0\0\0\0\0MELA\0\0\0\0{\\rtf1{\\colortbl;}\\cf1\\u-10179?\\bin1 a\\cell{\\pict\\pngblip 00}}";
        let mut file = with_message("a", &with_text(RTF, rtf));
        for (at, octet) in damage {
            let at = at.index(file.len());
            file[at] = octet;
        }
        prop_assert!(unwrapped(&with_winmail("text", &[file])).len() < 10_000);
    }
}
