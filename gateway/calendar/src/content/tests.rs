//! Tests of reading, editing and writing.

use proptest::prelude::*;

use super::*;

fn card(lines: &[u8]) -> Component {
    parse(&[b"BEGIN:VCARD\r\n", lines, b"\r\nEND:VCARD\r\n"].concat()).unwrap()
}

#[test]
fn unknown_things_are_written_back() {
    let text =
        "BEGIN:A\r\nitem1.X-B;C=\"d:e\",f;G;H=^'i^n^x:j\\,k\\q\r\nBEGIN:X-L\r\nM:\r\nEND:X-L\r\nEND:A\r\n";
    let tree = parse(text.as_bytes()).unwrap();
    assert_eq!(tree.to_string(), text);
    let property = tree.property("x-b").unwrap();
    assert_eq!(property.parameter_values("c").collect::<Vec<_>>(), ["d:e", "f"]);
    assert_eq!(property.parameter("H"), Some("\"i\n^x"));
    assert_eq!(property.text(), "j,k\\q");
}

#[test]
fn sloppy_lines_are_read() {
    let text = b"\xef\xbb\xbfbegin:vcard\n\nfn:J\xc3\r\r\n \xb6rg\x0b\rNOTE:one\nand at 10:00\nORG:K\xf6ln\nend:VCARD \n\0";
    let expected = "BEGIN:VCARD\r\nFN:Jörg\r\nNOTE:one\\nand at 10:00\r\nORG:Köln\r\nEND:VCARD\r\n";
    assert_eq!(parse(text).unwrap().to_string(), expected);
    assert_eq!(card(b"A;CHAR SET=x;ENCODING=QUOTED\x01-PRINTABLE:=41"), card(b"A:A"));
    assert_eq!(card(b"A;CN=\"Al\" B;;X=\":c").properties[0].parameter("CN"), Some("\"Al\" B"));
}

#[test]
fn line_without_colon_spoils_no_time() {
    let tree = card(b"DTSTART:20270104\r\nSUMMARY=Lunch\r\nat noon");
    assert_eq!(tree, card(b"DTSTART:20270104\r\nX-INVALID-LINE:SUMMARY=Lunch\\nat noon"));
}

#[test]
fn encodings_of_old_cards_are_decoded() {
    let tree =
        card(b"N;CHARSET=KOI8-R;QUOTED-PRINTABLE:=F1=\r\n=0D=0Ab=\r\n c;d\r\nPHOTO;BASE64:\r\nQU\r\nJD\r\n");
    assert_eq!(tree.properties[0], Property::new("N", "Я\\nb c;d"));
    assert_eq!(tree.value("PHOTO"), Some("QUJD"));
    let wide: Vec<u8> = "\u{feff}BEGIN:Ä".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(&*decode_file(&wide), "BEGIN:Ä".as_bytes());
    assert_eq!(&*decode_file(&wide[2..]), "BEGIN:Ä".as_bytes());
}

#[test]
fn broken_structure_is_refused() {
    assert_eq!(parse(b"hello"), Err(Error::Empty));
    assert_eq!(parse(b"BEGIN:A\nBEGIN:B\nEND:A"), Err(Error::Unclosed(2)));
    assert_eq!(parse(b"BEGIN:A\nwhat\nEND:A"), Err(Error::Line(2)));
    assert_eq!(parse(b"BEGIN:A\nEND:A\nBEGIN:A\nEND:A"), Err(Error::Several));
    assert_eq!(parse(format!("BEGIN:A\n{}", "BEGIN:B\n".repeat(10_000)).as_bytes()), Err(Error::TooDeep));
}

#[test]
fn items_are_limited_in_objects_and_files() {
    let component = |items| format!("BEGIN:A\nB;C={}:\nEND:A\n", ",".repeat(items));
    assert_eq!(parse(component(MAX_ITEMS).as_bytes()), Err(Error::TooLarge));
    let file = component(MAX_ITEMS / 2).repeat(2);
    assert_eq!(Reader::new(file.as_bytes()).flatten().count(), 2);
    assert_eq!(Reader::of_file(file.as_bytes()).nth(1), Some(Err(Error::TooLarge)));
}

#[test]
fn reader_goes_on_after_broken_component() {
    let results: Vec<_> = Reader::new(b"BEGIN:A\nB:1\nBEGIN:A\nB:2\nEND:A\n").collect();
    assert_eq!(results, [Err(Error::Unclosed(1)), Ok(Component::new("A").with(Property::new("B", "2")))]);
}

#[test]
fn edits_keep_the_place() {
    let mut tree = card(b"A;P=1;Q=2;P=3:1\r\nB:2\r\nC:3\r\nB:4");
    tree.set(Property::from_texts("b", &["x;y", "z"], ';'));
    tree.property_mut("A").unwrap().set_parameter("p", "4");
    assert_eq!(tree, card(b"A;P=4;Q=2:1\r\nB:x\\;y;z\r\nC:3"));
    assert_eq!(Vec::from_iter(tree.properties[1].texts(';')), ["x;y", "z"]);
}

#[test]
fn names_and_values_cannot_add_lines() {
    let tree = Component::new("A").with(Property::new("END", "A")).with(Property::new("B\r\nC:", "\r\nD:e"));
    assert_eq!(tree.to_string(), "BEGIN:A\r\nX-END:A\r\nBC:\\nD:e\r\nEND:A\r\n");
}

proptest! {
    #[test]
    fn any_text_survives_writing(text in "[a-cn ^'\"\\\\,;:=\né€𝄞]{0,120}") {
        let tree = Component::new("A").with(Property::from_text("B", &text).with_parameter("C", &*text));
        let written = tree.to_string();
        prop_assert!(written.split("\r\n").all(|line| line.len() <= 75));
        let read = parse(written.as_bytes()).unwrap();
        prop_assert_eq!(read.text("B"), Some(text));
        prop_assert_eq!(read, tree);
    }
}
