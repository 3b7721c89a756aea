//! The confirmation of commands that cannot be undone.
//!
//! A command needs [`Consent`] if it destroys what one further command cannot put back: mail, a key, the members of a
//! group, the text of a script. These need none:
//!
//! - what can be undeleted, or entered again in one line, such as an account or an alias;
//! - the revocation of a credential, which must not fail in a script, and which a new credential makes up for;
//! - a replacement, such as `sieve put`, and an option that names the loss, such as `--accept-loss` or `--prune`.

use std::io::{self, IsTerminal as _};

use anyhow::ensure;
use clap::Args;

use super::password::confirm;

/// The option of each command that cannot be undone.
#[derive(Debug, Args)]
pub struct Consent {
    /// Do not ask, although this cannot be undone. Needed without a terminal, as in a script
    #[arg(long)]
    yes: bool,
}

impl Consent {
    /// Fails unless `--yes` or an answer on the terminal confirms. `effect` continues the sentence "This deletes".
    pub(super) fn require(&self, effect: &str) -> anyhow::Result<()> {
        if self.yes {
            return Ok(());
        }
        ensure!(
            io::stdin().is_terminal(),
            "nothing is deleted: this deletes {effect} for good, so confirm it with --yes"
        );
        ensure!(confirm(&format!("This deletes {effect} for good. Continue? [y/N] "))?, "nothing is deleted");
        Ok(())
    }
}
