//! Tests with cards in the shapes that real programs write.

use std::borrow::Cow;

use crate::filter::*;
use crate::*;

pub(crate) fn text(version: &str, lines: &[&str]) -> String {
    format!("BEGIN:VCARD\r\nVERSION:{version}\r\n{}\r\nEND:VCARD\r\n", lines.join("\r\n"))
}

pub(crate) fn card(version: &str, lines: &[&str]) -> Card {
    Card::parse(text(version, lines).as_bytes()).unwrap()
}

pub(crate) fn lines(card: &Card) -> Vec<String> {
    card.to_string().replace("\r\n ", "").lines().map(str::to_owned).collect()
}

fn converted(from: &str, line: &str, to: Version) -> String {
    lines(&card(from, &[line]).into_version(to)).swap_remove(2)
}

#[test]
fn added_names_do_not_repeat_long_line() {
    for name in ["FN", "N", "NICKNAME", "ORG", "EMAIL", "TEL"] {
        let line = format!("{name}:a{}", "é".repeat(5_000));
        let lines = lines(&card("4.0", &[&line]).into_version(Version::V3));
        assert!(lines.contains(&line), "{name}");
        assert!(lines.concat().len() < line.len() + 3_000, "{name}");
    }
}

#[test]
fn properties_convert_in_both_directions() {
    for (three, four) in [
        ("PHOTO;ENCODING=b;TYPE=JPEG:/9j/AA==", "PHOTO:data:image/jpeg;base64,/9j/AA=="),
        ("PHOTO;VALUE=uri;TYPE=PNG:https://a.test/b", "PHOTO;MEDIATYPE=image/png:https://a.test/b"),
        ("X-ADDRESSBOOKSERVER-KIND:group", "KIND:group"),
        ("X-ADDRESSBOOKSERVER-MEMBER:urn:uuid:1", "MEMBER:urn:uuid:1"),
        ("BDAY;X-APPLE-OMIT-YEAR=1604:1604-02-29", "BDAY:--0229"),
        ("BDAY:1990-05-06", "BDAY:19900506"),
        ("BDAY;VALUE=text:19900506", "BDAY;VALUE=text:19900506"),
        ("REV:2026-01-02T03:04:05-01:30", "REV:20260102T030405-0130"),
        ("item1.EMAIL;TYPE=work,pref:a@a.test", "item1.EMAIL;TYPE=work;PREF=1:a@a.test"),
        ("TEL;X-PREF=2:1", "TEL;PREF=2:1"),
        ("GEO:1.5;-2", "GEO:geo:1.5,-2"),
        ("X-OWN;A=b:c\\,d;e", "X-OWN;A=b:c\\,d;e"),
    ] {
        assert_eq!(converted("3.0", three, Version::V4), four);
        assert_eq!(converted("4.0", four, Version::V3), three);
    }
}

#[test]
fn other_shapes_become_version_3() {
    for (from, line, three) in [
        ("4.0", "TEL;VALUE=uri;TYPE=\"cell,voice\":tel:+1-2", "TEL;TYPE=cell,voice:+1-2"),
        ("4.0", "PHOTO:data:image/png;base64\\,iVBO", "PHOTO;ENCODING=b;TYPE=PNG:iVBO"),
        ("4.0", "MEMBER:1", "X-ADDRESSBOOKSERVER-MEMBER:urn:uuid:1"),
        ("2.1", "TEL;CELL;PREF:1", "TEL;TYPE=CELL,PREF:1"),
        ("2.1", "FN;CHARSET=UTF-8;ENCODING=QUOTED-PRINTABLE:J=C3=B6rg, Jr", "FN:Jörg\\, Jr"),
        ("2.1", "PHOTO;ENCODING=BASE64;JPEG:\r\n  /9j/\r\n  AA==\r\n", "PHOTO;ENCODING=b;TYPE=JPEG:/9j/AA=="),
    ] {
        assert_eq!(converted(from, line, Version::V3), three);
    }
}

#[test]
fn sloppy_card_is_returned_unchanged() {
    let stored = b"begin:vcard\nversion:3.0\nn:K\xf6ln;Ann\x0b\nend:vcard";
    let card = Card::parse(stored).unwrap();
    assert_eq!((card.uid(), card.name().as_str()), (None, "Ann Köln"));
    assert!(matches!(Retrieval::default().octets(stored), Cow::Borrowed(same) if same == stored));
    assert_eq!(Retrieval::default().text(stored), text("3.0", &["N:Köln;Ann"]));
    assert!(lines(&card.into_version(Version::V4)).contains(&"FN:Ann Köln".to_owned()));
}

#[test]
fn other_data_is_refused() {
    assert_eq!(Card::parse(b"BEGIN:VCALENDAR\nEND:VCALENDAR"), Err(Error::NotCard));
    assert!(Card::parse(text("3.0", &["FN:a"]).repeat(2).as_bytes()).is_err());
    assert_eq!(Card::parse(text("3.0", &vec!["A:"; CARD_PROPERTIES]).as_bytes()), Err(Error::TooLarge));
}

#[test]
fn retrieval_selects_properties() {
    let stored = text("4.0", &["FN:Ann", "a.TEL:1", "TEL:2", "b.EMAIL;PREF=1:c"]);
    let wanted = |name: &str, is_without_value| WantedProperty { name: name.to_owned(), is_without_value };
    let properties = vec![wanted("A.tel", false), wanted("EMAIL", true)];
    let retrieval = Retrieval { version: Version::V3, properties };
    assert_eq!(retrieval.text(stored.as_bytes()), text("3.0", &["a.TEL:1", "b.EMAIL;TYPE=pref:"]));
}

#[test]
fn filters_follow_collation_and_tests() {
    let card =
        card("4.0", &["FN:Jörg Öl", "CATEGORIES:a,bc", "EMAIL;TYPE=\"work,x\":w@a.test", "EMAIL:h@a.test"]);
    let with = |name: &str, texts| PropertyFilter { name: name.to_owned(), texts, ..Default::default() };
    let matches = |properties, test| Filter { test, properties }.matches(&card);
    let one = |name, text, collation, match_type, is_negated| {
        matches(vec![with(name, vec![TextMatch::new(text, collation, match_type, is_negated)])], Test::AnyOf)
    };
    assert!(one("fn", "JÖ", Collation::UnicodeCasemap, MatchType::StartsWith, false));
    assert!(!one("FN", "JÖ", Collation::AsciiCasemap, MatchType::Contains, false));
    assert!(one("FN", "öl", Collation::Octet, MatchType::EndsWith, true));
    assert!(one("CATEGORIES", "BC", Collation::UnicodeCasemap, MatchType::Equals, false));
    assert!(!one("CATEGORIES", "a", Collation::UnicodeCasemap, MatchType::Equals, true));
    assert!(!one("NOTE", "a", Collation::UnicodeCasemap, MatchType::Contains, true));
    let contains = |text| TextMatch::new(text, Collation::default(), MatchType::Contains, false);
    let at_work = |text| PropertyFilter {
        test: Test::AllOf,
        parameters: vec![ParameterFilter {
            name: "type".into(),
            condition: ParameterCondition::Text(contains("WORK")),
        }],
        ..with("EMAIL", vec![contains(text)])
    };
    let no_note = PropertyFilter { is_not_defined: true, ..with("NOTE", Vec::new()) };
    assert!(matches(vec![at_work("w@"), no_note.clone()], Test::AllOf));
    assert!(!matches(vec![at_work("h@"), no_note], Test::AllOf));
    assert!(matches(Vec::new(), Test::AnyOf));
}

#[test]
fn searchable_text_omits_photos() {
    let card = card("3.0", &["N:Lee;Ann", "TEL:+1 (2) 3", "PHOTO;ENCODING=b:AAAA", "REV:20260102T030405Z"]);
    assert_eq!(card.searchable_text(Field::Any), "Lee;Ann\n+1 (2) 3\n+123\n");
    assert_eq!(card.searchable_text(Field::Given), "Ann");
    assert_eq!(card.time("REV").as_deref(), Some("2026-01-02T03:04:05Z"));
}

#[test]
fn texts_of_colleague_stay_text() {
    let colleague = Colleague {
        uid: "1",
        name: "Ann van Lee",
        addresses: vec!["ann@a.test"],
        title: "a;b\r\nEND:VCARD",
        ..Default::default()
    };
    let card = Card::parse(colleague.card().to_string().as_bytes()).unwrap();
    assert_eq!(card.tree().value("N"), Some("Lee;Ann van;;;"));
    assert_eq!(card.tree().text("TITLE").as_deref(), Some("a;b\nEND:VCARD"));
}

#[test]
fn files_split_in_any_encoding() {
    let whole =
        [text("2.1", &["N:Öl;Ann"]), "BEGIN:VCARD\r\n".into(), text("4.0", &["UID:u", "FN:Bob"])].concat();
    let utf_16: Vec<u8> = format!("\u{feff}{whole}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin_1: Vec<u8> = whole.chars().map(|character| character as u8).collect();
    let read = |octets: &[u8]| file::split(&file::decode(octets)).collect::<Vec<_>>();
    let cards = read(format!("\u{feff}{whole}").as_bytes());
    assert!(cards == read(&utf_16) && cards == read(&latin_1));
    let [Ok(ann), Err(_), Ok(bob)] = &cards[..] else { panic!("{cards:?}") };
    assert_eq!((ann.version(), ann.name().as_str()), (Some(Version::V3), "Ann Öl"));
    assert_eq!((ann.uid().unwrap().len(), bob.uid().as_deref()), (36, Some("u")));
    let mut joined = Vec::new();
    [ann, bob].iter().for_each(|card| file::append(&mut joined, card.to_string().trim_end().as_bytes()));
    assert_eq!(read(&joined), [Ok(ann.clone()), Ok(bob.clone())]);
}

#[test]
fn different_cards_with_one_uid_are_kept() {
    let whole = ["FN:Ann", "FN:Bob", "FN:Ann", "FN:Bob"].map(|name| text("3.0", &["UID:u", name])).concat();
    let uids: Vec<_> = file::split(whole.as_bytes()).map(|card| card.unwrap().uid().unwrap()).collect();
    assert!(uids[0] == "u" && uids[1] != "u" && uids[..2] == uids[2..], "{uids:?}");
}
