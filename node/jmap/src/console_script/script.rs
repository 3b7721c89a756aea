//! Reads and writes the script. Its first line contains the settings as JSON.
//!
//! The script requires neither `variables` nor `encoded-character`, so a user's `${…}` is plain text.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sterna_gateway_sieve::SIEVE_SCRIPT_OCTETS;
use sterna_gateway_sieve::string_literal::quote;
use sterna_storage_stores::directory::{ScriptSet, StoredScript};

use super::note::Note;
use super::rule::{ActionKind, FilterRule, SimpleRule};

/// Name of the Sieve script.
pub const CONSOLE_SCRIPT: &str = "Sterna console";
const HEAD: &str = "# sterna-console ";
const REQUIRE: &str = concat!(
    r#"require ["fileinto", "mailbox", "vacation", "date", "relational", "include", "#,
    r#""body", "copy", "imap4flags", "reject"];"#
);
/// Octets of the script that are kept free for the name of an included script, which it has twice.
const INCLUDE_OCTETS: usize = 1100;

/// The forwarding that a user has set for all its mail.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Forwarding {
    /// Addresses that get the mail; empty if it is not forwarded.
    pub to: Vec<String>,
    /// Whether INBOX gets the mail too.
    pub keep_copy: bool,
}

/// The settings from which the script is written.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ConsoleScript {
    /// The absence note.
    pub note: Note,
    /// The forwarding, which precedes the rules.
    pub forwarding: Forwarding,
    /// The rules, in the order in which they apply.
    pub rules: Vec<FilterRule>,
    /// Name of another script that runs after the rules.
    pub include: Option<String>,
}

/// The first line.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Head {
    note: Note,
    /// The rules, if all are simple. Earlier releases read only these.
    rules: Vec<SimpleRule>,
    include: Option<String>,
    /// The rules otherwise.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    filters: Vec<FilterRule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarding: Option<Forwarding>,
}

impl ConsoleScript {
    /// Reads a script. Returns `None` if it was written by another program.
    fn read(script: &str) -> Option<Self> {
        let mut lines = script.strip_prefix(HEAD)?.lines();
        let Head { mut note, rules, include, filters, forwarding } =
            serde_json::from_str(lines.next()?).ok()?;
        note.read_zones(lines.nth(1).filter(|line| line.starts_with("if allof (true, ")).unwrap_or_default());
        let rules = rules.into_iter().map(FilterRule::from).chain(filters).collect();
        Some(Self { note, forwarding: forwarding.unwrap_or_default(), rules, include })
    }

    /// Returns the stored settings, if the account has the script.
    pub(crate) fn stored(set: &ScriptSet) -> Option<Self> {
        Self::read(&set.scripts.get(CONSOLE_SCRIPT)?.text)
    }

    /// Returns the settings as they apply now. When they are saved, the active filter goes on working. If the script
    /// is not active, the note, the forwarding and the rules that forward, discard or reject stay off.
    pub fn current(set: &ScriptSet) -> Self {
        let mut script = Self::stored(set).unwrap_or_default();
        if set.active.as_deref() != Some(CONSOLE_SCRIPT) {
            script.note.active = false;
            script.forwarding = Forwarding::default();
            for rule in &mut script.rules {
                let kinds = [ActionKind::Forward, ActionKind::Discard, ActionKind::Reject];
                rule.enabled &= kinds.into_iter().all(|kind| rule.action(kind).is_none());
            }
            script.include.clone_from(&set.active);
        }
        script.include =
            script.include.filter(|name| name != CONSOLE_SCRIPT && set.scripts.contains_key(name));
        script
    }

    /// Writes the script into the set, and makes it the active one.
    pub fn activate(&self, set: &mut ScriptSet) {
        let id = set.scripts.get(CONSOLE_SCRIPT).map_or_else(rand::random, |script| script.id);
        set.scripts.insert(CONSOLE_SCRIPT.to_owned(), StoredScript { id, text: self.write() });
        set.active = Some(CONSOLE_SCRIPT.to_owned());
    }

    /// Returns whether the script does nothing besides including another one.
    pub(crate) fn is_idle(&self) -> bool {
        !self.note.active && self.rules.is_empty() && self.forwarding.to.is_empty()
    }

    /// Returns whether earlier releases keep all settings when they write the script anew.
    pub fn is_simple(&self) -> bool {
        self.forwarding.to.is_empty() && self.rules.iter().all(|rule| rule.as_simple().is_some())
    }

    /// Returns the text of the script, or `None` if it is too long.
    pub fn write_within_limit(&self) -> Option<String> {
        Some(self.write()).filter(|text| text.len() + INCLUDE_OCTETS <= SIEVE_SCRIPT_OCTETS)
    }

    fn write(&self) -> String {
        let simple: Option<Vec<SimpleRule>> = self.rules.iter().map(FilterRule::as_simple).collect();
        let head = Head {
            note: self.note.clone(),
            filters: if simple.is_some() { Vec::new() } else { self.rules.clone() },
            rules: simple.unwrap_or_default(),
            include: self.include.clone(),
            forwarding: Some(self.forwarding.clone()).filter(|forwarding| !forwarding.to.is_empty()),
        };
        let head = serde_json::to_string(&head).expect("strings, numbers and booleans always serialize");
        let rules: Vec<&FilterRule> = self.rules.iter().filter(|rule| rule.enabled).collect();
        let mut lines = vec![format!("{HEAD}{head}"), REQUIRE.to_owned()];
        lines.extend(rejections(&rules));
        lines.extend(self.note.lines());
        let copy = if self.forwarding.keep_copy { ":copy " } else { "" };
        lines.extend(self.forwarding.to.iter().map(|to| format!("redirect {copy}{};", quote(to))));
        for rule in rules.iter().filter(|rule| rule.action(ActionKind::Reject).is_none()) {
            lines.extend(rule.lines());
        }
        // Without `:optional`, deleting the included script would make this one fail.
        lines.extend(
            self.include.as_ref().map(|name| format!("include :personal :optional {};", quote(name))),
        );
        lines.join("\r\n") + "\r\n"
    }
}

/// Returns the lines for the rules that reject. They come first, because a script fails if it rejects a message
/// that it also files, forwards or answers (RFC 5429 §2.4). An earlier rule that stops still takes precedence.
fn rejections(rules: &[&FilterRule]) -> Vec<String> {
    let count =
        rules.iter().rposition(|rule| rule.action(ActionKind::Reject).is_some()).map_or(0, |last| last + 1);
    let mut lines = Vec::new();
    for rule in &rules[..count] {
        let commands = match (rule.action(ActionKind::Reject), rule.action(ActionKind::Stop)) {
            (Some(reject), _) => format!(" {}; stop; ", reject.command()),
            (None, Some(_)) => String::new(),
            (None, None) => continue,
        };
        let keyword = if lines.is_empty() { "if" } else { "elsif" };
        lines.push(format!("{keyword} {} {{{commands}}}", rule.test()));
    }
    lines
}

#[cfg(test)]
mod tests {
    use sterna_gateway_sieve::Script;

    use super::*;
    use crate::protocol::dates;

    #[test]
    fn note_of_console_is_read_and_written() {
        let line = r#"{"note":{"active":true,"from":"2026-07-01","until":"2026-07-14","subject":"Away","text":"Back \"soon\""},"rules":[{"field":"from","contains":"a","folder":"b"}],"include":"other"}"#;
        let stored = ConsoleScript::read(&format!("{HEAD}{line}\r\nrequire [];\r\n")).expect("parses");
        assert_eq!(stored.note.begins(), dates::parse("2026-07-01T00:00:00Z"));
        assert_eq!(stored.note.ends(), dates::parse("2026-07-15T00:00:00Z"));
        let written = stored.write();
        Script::parse(&written).expect("valid");
        assert!(written.contains(r#""rules":[{"field":"from","contains":"a","folder":"b"}]"#), "{written}");
        assert_eq!(ConsoleScript::read(&written), Some(stored));
        assert_eq!(ConsoleScript::read("keep;"), None);
    }
}
