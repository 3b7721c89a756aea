//! Parses the command line. Accepts the usual synonyms of commands. If the user types a command of another mail
//! server, suggests Sterna's equivalent.

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, CommandFactory as _, FromArgMatches as _};

use super::command_line::Cli;
use super::help;

/// Commands of other mail servers, each with Sterna's equivalent.
const COMMANDS: [(&str, &str); 7] = [
    ("status", "`sterna cluster status`, `sterna queue counts` and `sterna bodies status`"),
    ("flush", "`sterna queue retry --all`"),
    ("start", "`sterna serve`, or `systemctl start sterna`"),
    ("stop", "`systemctl stop sterna`"),
    ("restart", "`systemctl restart sterna`"),
    ("reload", "`systemctl reload sterna`, which reads the configuration file and certificates again"),
    ("log", "`journalctl -u sterna`"),
];

/// Names of commands on any level, each with the other names that people try.
const SYNONYMS: [(&str, &[&str]); 16] = [
    ("add", &["create", "new"]),
    ("delete", &["remove", "rm", "del"]),
    ("remove", &["delete", "rm"]),
    ("list", &["ls"]),
    ("show", &["get", "info"]),
    ("get", &["show", "list"]),
    ("set", &["update", "edit", "modify", "change"]),
    ("password", &["passwd", "set-password"]),
    ("delete-name", &["remove-name"]),
    ("delete-key", &["remove-key"]),
    ("delete-recipient", &["remove-recipient"]),
    ("account", &["accounts", "users", "mailbox"]),
    ("domain", &["domains"]),
    ("alias", &["aliases"]),
    ("group", &["groups"]),
    ("statistics", &["stats"]),
];

/// Adds the synonyms that no command beside it has as a name.
fn with_synonyms(command: Command) -> Command {
    let names = command.get_subcommands().flat_map(|one| one.get_all_aliases().chain([one.get_name()]));
    let taken: Vec<String> = names.map(str::to_owned).collect();
    command.mut_subcommands(|one| {
        let synonyms = SYNONYMS.iter().filter(|(name, _)| *name == one.get_name()).flat_map(|(_, all)| *all);
        let free: Vec<&'static str> =
            synonyms.copied().filter(|name| !taken.iter().any(|known| known == name)).collect();
        with_synonyms(one.aliases(free))
    })
}

/// Parses the arguments of this process. Exits with a message if they are not valid.
pub fn parse() -> Cli {
    let matches = help::with_headings(with_synonyms(Cli::command())).try_get_matches();
    matches.and_then(|mut matches| Cli::from_arg_matches_mut(&mut matches)).unwrap_or_else(|mut error| {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn synonyms_are_unambiguous() {
        let cli = with_synonyms(Cli::command());
        cli.clone().debug_assert();
        let matches = cli.try_get_matches_from(["sterna", "groups", "ls"]).expect("valid");
        let (name, below) = matches.subcommand().expect("a command");
        assert_eq!((name, below.subcommand_name()), ("group", Some("list")));
    }
}
