//! Tests of tokens and hidden text.

use proptest::prelude::*;

use super::{Appearance, Token, Visibility, tokens};

fn shown(html: &str) -> String {
    let mut visibility = Visibility::default();
    let mut text = String::new();
    for token in tokens(html) {
        match token {
            Token::Tag(tag) => visibility.follow(tag),
            _ if visibility.appearance() == Appearance::Shown => text.push_str(&token.text()),
            _ => {}
        }
    }
    text
}

#[test]
fn tags_end_as_in_a_browser() {
    for tag in [
        "<b title='>'>",
        "<b title = \">\" id='>'>",
        "<b id=a=\">",
        "<b =\">",
        "<b=\">",
        "<b id/=\">",
        "<!doctype a=\">",
        "</ b>",
        "<!-- > -->",
        "<!-->",
    ] {
        assert_eq!(shown(&format!("a{tag}b &lt; c <")), "ab < c <", "{tag}");
    }
}

#[test]
fn attributes_have_names_and_values() {
    let Some(Token::Tag(tag)) = tokens("<A/HREF = 'x>y'é=/z hidden b=\"open").next() else {
        panic!("no tag")
    };
    assert!(tag.is("a") && !tag.is_end);
    let attributes: Vec<_> = tag.attributes().collect();
    assert_eq!(attributes, [("HREF", "x>y"), ("é", "/z"), ("hidden", ""), ("b", "open")]);
}

#[test]
fn hidden_elements_are_recognized_at_any_depth() {
    for before in [String::new(), "<p>".repeat(1_000)] {
        for (start, expected) in [
            ("<I title='>' hidden>", "ac"),
            ("<i style='MSO-HIDE: all'>", "ac"),
            ("<i style='display:none ! important'>", "ac"),
            ("<i style='font-size:2px'>", "ac"),
            ("<i style='color:#fff'>", "ac"),
            ("<i style='font-size:2vw'>", "abc"),
            ("<i style='color:#fff;background:black'>", "abc"),
            ("<i display=none><img hidden>", "abc"),
        ] {
            assert_eq!(shown(&format!("{before}a{start}b</i>c")), expected, "{start}");
        }
    }
}

#[test]
fn only_own_end_tag_ends_style_or_script() {
    for html in [
        "<div>a<style></div>b</STYLE>c",
        "<p>a<script>write('</p><i hidden>'); b</script>c",
        "a<svg><title/>b</svg>c",
    ] {
        assert_eq!(shown(html), "ac", "{html}");
    }
}

proptest! {
    #[test]
    fn any_markup_is_read(html in "(<|</|<!|<b|<style|>|-|=|'|\"|/|&|;|é| | style=|color:|#){0,30}") {
        shown(&html);
    }
}
