//! Postfix maps such as `/etc/postfix/virtual` (`alias targets`), and `/etc/aliases` (`alias: targets`).

use std::collections::HashSet;

use sterna_storage_types::DomainName;

use super::limits::{Exceeded, Limits};

/// Longest text that is taken for an address, in octets. Errors and entries repeat the text for each target.
pub(super) const ADDRESS_TEXT_OCTETS: usize = 320;

pub(super) const TOO_LONG: &str = "the address is too long";

/// An unchecked alias.
pub(super) struct Entry {
    pub(super) number: u64,
    pub(super) alias: String,
    pub(super) targets: String,
}

/// Usual values of a line that only declares a domain.
const FILLERS: [&str; 7] = ["anything", "ok", "domain", "virtual", "whatever", "x", "-"];

/// Reads the entries. A line that begins with white space continues the previous line.
pub(super) fn read(text: &str, domain: Option<&DomainName>, limits: Limits) -> Result<Vec<Entry>, Exceeded> {
    let mut entries: Vec<Entry> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let is_continued = line.starts_with([' ', '\t']);
        let comment = line.match_indices('#').find(|(at, _)| *at == 0 || line[..*at].ends_with([' ', '\t']));
        let line = comment.map_or(line, |(at, _)| &line[..at]).trim();
        match entries.last_mut() {
            _ if line.is_empty() => {}
            Some(entry) if is_continued => entry.targets += &format!(" {line}"),
            _ => {
                let (alias, targets) = line.split_once([' ', '\t', ',', ';', ':']).unwrap_or((line, ""));
                let targets = targets.trim_start().trim_start_matches(": ").to_owned();
                entries.push(Entry { number, alias: alias.trim_matches('"').to_owned(), targets });
                limits.check_entries(entries.len())?;
            }
        }
    }
    let named = entries.iter().filter_map(|entry| Some(entry.alias.rsplit_once('@')?.1.to_lowercase()));
    let domains: HashSet<String> = named.chain(domain.map(ToString::to_string)).collect();
    // `ann.mueller ann` has the same form as `example.org anything`.
    let declares_domain = |Entry { alias, targets, .. }: &Entry| {
        let is_known =
            domains.contains(&alias.to_lowercase()) || FILLERS.contains(&targets.to_lowercase().as_str());
        is_known && alias.contains('.') && !alias.contains('@') && !targets.contains('@')
    };
    entries.retain(|entry| !declares_domain(entry));
    Ok(entries)
}
