//! Parses the command line. If the user types a command of another mail server, suggests Sterna's equivalent.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, Parser as _};

use super::args::Cli;

/// Commands of other mail servers, each with Sterna's equivalent.
const COMMANDS: [(&str, &str); 7] = [
    ("status", "`sterna cluster status`, `sterna queue counts` and `sterna bodies status`"),
    ("flush", "`sterna queue retry --all`"),
    ("start", "`sterna serve`, or `systemctl start sterna`"),
    ("stop", "`systemctl stop sterna`"),
    ("restart", "`systemctl restart sterna`"),
    ("reload", "`systemctl reload sterna`, which reads certificates again"),
    ("log", "`journalctl -u sterna`"),
];

/// Parses the arguments of this process. Exits with a message if they are not valid.
pub fn parse() -> Cli {
    Cli::try_parse().unwrap_or_else(|mut error| {
        let typed = match (error.kind(), error.get(ContextKind::InvalidSubcommand)) {
            (ErrorKind::InvalidSubcommand, Some(ContextValue::String(typed))) => typed.clone(),
            _ => error.exit(),
        };
        if let Some((_, hint)) = COMMANDS.iter().find(|(name, _)| *name == typed) {
            let hint = format!("Sterna's equivalent is {hint}").into();
            error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![hint]));
            error.remove(ContextKind::SuggestedSubcommand);
        }
        error.with_cmd(&Cli::command()).exit()
    })
}
