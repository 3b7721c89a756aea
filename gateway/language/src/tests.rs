//! Tests with the catalogues of this build, and with made-up ones.

use crate::Language;
use crate::catalogue::{Catalogue, FILES};

/// Has a few texts, and three plural forms.
const MADE_UP: &str = r#"{
    "language": {
        "tag": "qaa-Latn", "aliases": ["qab-XA"], "name": "Made up", "direction": "rtl",
        "plurals": {
            "one": "v = 0 and i % 10 = 1 and i % 100 != 11 @integer 1, 21",
            "few": "n % 10 = 2..4 and n % 100 != 12..14 or n = 0,7"
        },
        "dates": {"day": "{EEEE} {d}/{MMMM}/{y}", "months": ["Ja"], "weekdays": ["Mo"]}
    },
    "messages": {"too short: {least} at least": "{least}!", "{0} at least": "{0}?", "wrong": "no"},
    "server": {
        "Empty": "",
        "Open {link}": "<b>\"{link}\"</b> &",
        "{count} days": {"one": "{count} da", "few": "{count} de", "other": "{count} di"},
        "{count} hours": {"few": "", "other": "{count} hu"}
    }
}"#;

fn made_up() -> Language {
    Language(Box::leak(Box::new(Catalogue::parse(MADE_UP).expect("valid"))))
}

#[test]
fn each_file_is_language_of_its_name() {
    for &(name, content) in FILES {
        let catalogue = Catalogue::parse(content).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(format!("{}.json", catalogue.about.tag), name);
    }
    assert_eq!(Language::default().tag(), "en");
}

#[test]
fn missing_and_empty_texts_are_english() {
    let language = made_up();
    assert_eq!([language.translate("Empty"), language.translate("Missing")], ["Empty", "Missing"]);
    let weeks = |count| language.translate_count(count, "a week", "{count} weeks", &[]);
    assert_eq!([1, 21].map(weeks), ["a week", "21 weeks"]);
    assert_eq!(language.section("webmail"), "{}");
}

#[test]
fn rules_choose_among_three_plural_forms() {
    let language = made_up();
    let days = |count| language.translate_count(count, "{count} day", "{count} days", &[]);
    let expected = ["0 de", "1 da", "3 de", "5 di", "7 de", "11 di", "13 di", "21 da", "24 de"];
    assert_eq!([0, 1, 3, 5, 7, 11, 13, 21, 24].map(days), expected);
    assert_eq!(language.translate_count(3, "{count} hour", "{count} hours", &[]), "3 hu");
}

#[test]
fn translations_and_values_stay_text() {
    let language = made_up();
    let markup = language.translate_html("Open {link}", &[("link", "<a>")]);
    assert_eq!(markup, "&lt;b&gt;&quot;<a>&quot;&lt;/b&gt; &amp;");
    assert_eq!(language.translate_with("{a} {b} {c} {", &[("a", "{b}"), ("b", "2")]), "{b} 2 {c} {");
    assert_eq!(language.html_attributes(), "lang=\"qaa-Latn\" dir=\"rtl\"");
}

#[test]
fn messages_are_found_by_their_templates() {
    let translated = ["wrong", "too short: 8 at least", "other"].map(|one| made_up().translate_message(one));
    assert_eq!(translated, ["no", "8!", "other"]);
}

#[test]
fn dates_follow_patterns_or_iso_8601() {
    let monday = 1_799_053_500;
    assert_eq!(Language::default().moment(monday), "2027-01-04 09:05");
    assert_eq!(made_up().moment(monday), "Mo 4/Ja/2027 09:05");
    assert_eq!(made_up().day(monday + 29 * 86_400), "Tuesday 2/February/2027");
}

#[test]
fn browser_gets_its_closest_language() {
    let all = ["en", "de", "zh"].map(|tag| Language::named(tag).expect("a catalogue"));
    let all = [&all[..], &[made_up()]].concat();
    for (field, expected) in [
        ("de-AT", Some("de")),
        ("ZH-hans-CN, en;q=0.9", Some("zh")),
        ("tlh, en-GB;q=0.7, de;q=0.8", Some("de")),
        ("en-US,de", Some("en")),
        ("qaa-XB", Some("qaa-Latn")),
        ("qab-XA", Some("qaa-Latn")),
        ("de;q=0, dex, *, ;, -", None),
    ] {
        assert_eq!(Language::accepted_among(&all, field).map(Language::tag), expected, "{field}");
    }
}
