//! What an administrator must know about the valid lines of `sterna account import`.

use std::collections::HashSet;
use std::io;

use serde_json::Value;

use crate::cli::directory_files::account_line::FileAccount;
use crate::cli::output::Output;

/// Number of lines that a remark names.
const NAMED_LINES: usize = 20;

/// The lines to which a remark applies.
#[derive(Default)]
struct Lines {
    count: u64,
    first: Vec<String>,
}

/// The remarks about a file.
#[derive(Default)]
pub(super) struct Remarks {
    /// The setting `login.password_characters`.
    least_characters: usize,
    suspended: Lines,
    placeholders: Lines,
    short: Lines,
    /// Lines whose plaintext password an earlier line has too. It may be a placeholder of an unknown kind.
    repeated: Lines,
    /// Lines whose address an earlier line has too.
    duplicates: Lines,
    addresses: HashSet<String>,
    /// Digests of the plaintext passwords so far.
    seen: HashSet<blake3::Hash>,
}

impl Remarks {
    pub(super) fn new(least_characters: usize) -> Self {
        Self { least_characters, ..Self::default() }
    }

    pub(super) fn has_short_password(&self, account: &FileAccount) -> bool {
        account
            .password
            .as_ref()
            .is_some_and(|password| password.expose().chars().count() < self.least_characters)
    }

    pub(super) fn add(&mut self, number: u64, account: &FileAccount) {
        let is_short = self.has_short_password(account);
        let digest = account.password.as_ref().map(|password| blake3::hash(password.expose().as_bytes()));
        let is_repeated = digest.is_some_and(|digest| !self.seen.insert(digest));
        let is_duplicate = !self.addresses.insert(account.view.address.lookup_key());
        for (lines, applies) in [
            (&mut self.suspended, !account.view.enabled),
            (&mut self.placeholders, account.has_placeholder),
            (&mut self.short, is_short),
            (&mut self.repeated, is_repeated),
            (&mut self.duplicates, is_duplicate),
        ] {
            lines.count += u64::from(applies);
            if applies && lines.first.len() < NAMED_LINES {
                lines.first.push(number.to_string());
            }
        }
    }

    /// Prints each remark that applies to any line as a warning, and adds its count to the JSON `totals`.
    pub(super) fn report(&self, output: &Output, totals: &mut Value) -> io::Result<()> {
        let short = format!(
            "Passwords that are too short (fewer than {} characters), but are kept",
            self.least_characters
        );
        for (field, text, lines) in [
            ("suspended", "Disabled or locked in the file, and so suspended", &self.suspended),
            ("placeholders", "No password, because the file has a mask or placeholder", &self.placeholders),
            ("short_passwords", &short, &self.short),
            ("repeated_passwords", "Passwords that an earlier line has too", &self.repeated),
            ("repeated_addresses", "Skipped, because an earlier line has the address", &self.duplicates),
        ] {
            if lines.count > 0 {
                totals[field] = lines.count.into();
                let word = if lines.count == 1 { "line" } else { "lines" };
                let more = if lines.count > lines.first.len() as u64 { " and more" } else { "" };
                output.warn(format!("{text}: {} ({word} {}{more}).", lines.count, lines.first.join(", ")))?;
            }
        }
        Ok(())
    }
}
