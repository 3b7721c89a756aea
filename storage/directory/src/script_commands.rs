//! Finds commands, and the addresses that they name, in the text of a mail filter script. It does not parse the script,
//! and errs towards finding too much.

use std::collections::BTreeSet;

use sterna_storage_types::Address;

/// Maximum addresses in the commands of one mail filter script that stay with their accounts. One transaction indexes
/// all scripts of an account.
///
/// Past the limit: further addresses in the script lead to whichever account has them.
const FOLLOWED_SCRIPT_TARGETS: usize = 64;
/// The commands that name targets. A variable may hold one.
const NAMING: [&str; 3] = ["redirect", "notify", "set"];
/// What ends an address in a string or a `mailto:` URI.
const DELIMITERS: [char; 12] = ['"', '<', '>', ':', ',', '?', '&', '=', ' ', '\t', '\r', '\n'];

/// Returns whether a filter script may send mail, or parts of it, to others than its sender, also by a Reply-To that it
/// adds. It errs towards true.
pub fn may_send_mail_on(script: &str) -> bool {
    first_command(script, &["redirect", "notify", "include", "addheader"]).is_some()
}

/// Returns whether a filter script itself may discard or refuse mail. It errs towards true.
pub fn may_drop_mail(script: &str) -> bool {
    first_command(script, &["discard", "reject", "ereject"]).is_some()
}

/// Returns the position of the first of these commands.
fn first_command(script: &str, commands: &[&str]) -> Option<usize> {
    let text = script.to_ascii_lowercase();
    let found = commands.iter().flat_map(|word| text.match_indices(*word)).map(|(at, _)| at);
    // A command never follows a word or a quote on its line (RFC 5228 §8.2), unlike the name of an extension, or
    // "please notify" in the text of a reply.
    let follows_word = |at: usize| {
        text[..at].trim_end_matches(' ').ends_with(|last: char| last.is_alphanumeric() || last == '"')
    };
    found.filter(|at| !follows_word(*at)).min()
}

/// Returns the addresses to which a script may send mail.
pub(crate) fn targets_in(script: &str) -> Vec<Address> {
    let mut targets = BTreeSet::new();
    rewrite(script, &mut |address, is_target| {
        if is_target && targets.len() < FOLLOWED_SCRIPT_TARGETS {
            targets.insert(address);
        }
        None
    });
    targets.into_iter().collect()
}

/// Replaces each address for which `new` returns a text. It gets the targets of commands with `true`. It gets other
/// strings that are an address with `false`, because editors repeat their rules in comments, and compare the two.
pub(crate) fn rewrite(script: &str, new: &mut dyn FnMut(Address, bool) -> Option<String>) -> String {
    let mut result = String::with_capacity(script.len());
    for statement in script.split_inclusive(';') {
        let command = first_command(statement, &NAMING).unwrap_or(usize::MAX);
        let mut at = 0;
        for piece in statement.split_inclusive(DELIMITERS) {
            let word = piece.trim_end_matches(DELIMITERS);
            let is_target = at > command;
            let is_string = result.ends_with('"') && piece.ends_with('"');
            let address = (is_target || is_string).then(|| word.parse::<Address>().ok()).flatten();
            result.push_str(address.and_then(|address| new(address, is_target)).as_deref().unwrap_or(word));
            result.push_str(&piece[word.len()..]);
            at += piece.len();
        }
    }
    result
}
