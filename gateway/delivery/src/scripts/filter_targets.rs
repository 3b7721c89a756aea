//! Tells administrators where the mail filter of an account can send its mail.

use std::collections::HashSet;

use sterna_gateway_sieve::Forwards;
use sterna_storage_directory::{Account, Directory};
use sterna_storage_types::{Result, boxed};

use super::compiling::parse_within_budget;

/// Most targets of an account's mail filter that are shown, and most included scripts that are read for them.
///
/// Past the limit: the list of targets ends with `…`.
const SHOWN_FILTER_TARGETS: usize = 32;
/// Characters of a target that are shown: those of the longest address (RFC 5321 §4.5.3.1.3).
const TARGET_CHARACTERS: usize = 254;

/// Returns the addresses of `redirect` and `notify` in the account's active script and in those that it includes,
/// whatever their conditions, and also if they are paused or forbidden. They may contain variables.
#[boxed]
pub async fn filter_targets(directory: &Directory, account: &Account) -> Result<Vec<String>> {
    let mut targets = Vec::new();
    let mut included = HashSet::new();
    let mut scripts =
        Vec::from_iter(directory.active_script(account.id).await?.map(|script| script.text.clone()));
    while let Some(text) = scripts.pop() {
        let mut found = parse_within_budget(&text, || Forwards::of(&text)).await?;
        for target in found.targets {
            let target: String =
                target.chars().filter(|one| !one.is_control()).take(TARGET_CHARACTERS).collect();
            if targets.len() <= SHOWN_FILTER_TARGETS && !targets.contains(&target) {
                targets.push(target);
            }
        }
        found.includes.retain(|include| included.insert(include.clone()));
        if targets.len().max(included.len()) > SHOWN_FILTER_TARGETS {
            targets.truncate(SHOWN_FILTER_TARGETS);
            targets.push("…".to_owned());
            break;
        }
        for (is_global, name) in found.includes {
            let script = match is_global {
                true => directory.script(account.domain, &name).await?,
                false => directory.included_script(account.id, &name).await?,
            };
            scripts.extend(script);
        }
    }
    Ok(targets)
}
