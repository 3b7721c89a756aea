//! Generates the reference page for replies to mail servers and mail programs, by extracting them from the
//! source code.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex::Regex;

use super::page::{compare, row, workspace};

/// Pattern that matches a string literal.
const TEXT: &str = r#""((?:[^"\\]|\\.)*)""#;

/// Returns the concatenated source files of a folder, without the tests.
fn sources(folder: &Path) -> String {
    let mut entries: Vec<_> =
        fs::read_dir(folder).expect("a folder").map(|one| one.expect("an entry").path()).collect();
    entries.sort();
    let read = |path: &std::path::PathBuf| match path.file_name().and_then(|name| name.to_str()) {
        Some("tests" | "tests.rs" | "client") => String::new(),
        _ if path.is_dir() => sources(path),
        Some(name) if !name.ends_with(".rs") => String::new(),
        _ => {
            let text = fs::read_to_string(path).expect("a source file");
            text.split("#[cfg(test)]").next().unwrap_or_default().to_owned()
        }
    };
    entries.iter().map(read).collect()
}

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// Returns a reply text as the page shows it, with `…` in place of the parts that are computed at run time.
fn shown(text: &str) -> String {
    let text = if text.starts_with([',', ' ']) { format!("…{text}") } else { text.to_owned() };
    pattern(r"\{[^}]*\}").replace_all(&text, "…").replace("\\\"", "\"")
}

/// Returns the replies of SMTP and LMTP: codes and texts.
fn smtp() -> BTreeMap<String, BTreeSet<String>> {
    let source = sources(&workspace().join("gateway"));
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut add = |codes: [&str; 4], text: &str| {
        let [code, class, subject, detail] = codes;
        let texts = found.entry(format!("{code} {class}.{subject}.{detail}")).or_default();
        texts.insert(if text.is_empty() { "…".to_owned() } else { shown(text) });
    };
    let listed = pattern(&format!(r"= (\d{{3}}) \((\d), (\d+), (\d+)\) {TEXT};"));
    for (_, [code, class, subject, detail, text]) in
        listed.captures_iter(&source).map(|found| found.extract())
    {
        add([code, class, subject, detail], text);
    }
    let created = pattern(
        r"Reply::(?:new|with_text)\(\s*(\d{3}),\s*(?:\w+::)*(?:EnhancedCode|E)\((\d), (\d+), (\d+)\),\s*",
    );
    let literal = pattern(&format!("^(?:format!\\()?{TEXT}"));
    let computed = pattern(&format!("format!\\(\\s*{TEXT}"));
    for reply in created.captures_iter(&source) {
        let all = reply.get(0).expect("the whole match");
        // The text may be computed earlier in the function.
        let function = source[..all.start()].rfind("fn ").unwrap_or_default();
        let text = literal.captures(&source[all.end()..]);
        let text = text.or_else(|| computed.captures_iter(&source[function..all.start()]).last());
        add([1, 2, 3, 4].map(|group| &reply[group]), text.as_ref().map_or("", |text| &text[1]));
    }
    found
}

/// Returns the response codes of IMAP with the texts that follow them.
fn imap() -> BTreeMap<String, BTreeSet<String>> {
    let source = sources(&workspace().join("node/imap/src"));
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let response = pattern(&format!(r#"StatusResponse::no\(\s*"([A-Z-]+)",\s*(?:format!\(\s*)?{TEXT}"#));
    for (_, [code, text]) in response.captures_iter(&source).map(|found| found.extract()) {
        found.entry(format!("NO [{code}]")).or_default().insert(shown(text));
    }
    found
}

/// Returns the variants of a protocol's `enum ResponseCode`, each with the text of its doc comment.
fn documented(protocol: &str, reply: &str) -> BTreeMap<String, BTreeSet<String>> {
    let source = fs::read_to_string(workspace().join("node").join(protocol).join("src/codec/reply.rs"));
    let source = source.expect("a source file");
    let names = pattern(r#"Self::(\w+) => "\[?([A-Z/-]+)\]? ?""#);
    let meanings = pattern(r"/// (.+)\n    (\w+),");
    let meanings: BTreeMap<&str, &str> = meanings
        .captures_iter(&source)
        .map(|found| found.extract())
        .map(|(_, [text, name])| (name, text))
        .collect();
    let codes = names.captures_iter(&source).map(|found| found.extract());
    codes
        .map(|(_, [name, code])| {
            (format!("{reply} [{code}]"), [meanings[name].trim_end_matches('.').to_owned()].into())
        })
        .collect()
}

#[test]
fn reference_page_of_replies_is_current() {
    let mut page = "# Reply codes\n\nThe negative and positive replies to mail servers and mail programs. [Limits](limits.md) says which \
                    limit leads to which reply, [the message trace](../admin/trace.md) which one a message got.\n"
        .to_owned();
    for (heading, replies) in [
        ("SMTP and LMTP", smtp()),
        ("IMAP", imap()),
        ("POP3", documented("pop3", "-ERR")),
        ("ManageSieve", documented("managesieve", "NO")),
    ] {
        assert!(replies.len() > 3, "{heading}: the patterns match too few replies: {replies:?}");
        page += &format!("\n## {heading}\n\n{}{}", row(&["reply", "text"]), row(&["---"; 2]));
        for (code, texts) in replies {
            page += &row(&[&format!("`{code}`"), &texts.into_iter().collect::<Vec<_>>().join("; ")]);
        }
    }
    compare("replies.md", &page);
}
