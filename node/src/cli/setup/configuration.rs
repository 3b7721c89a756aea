//! Writes the text of a new configuration, or compares an existing one with the flags.

use std::io;
use std::path::Path;

use serde_json::json;
use sterna_node_api::TypedAddress;
use sterna_node_config::{Config, trial};

use super::arguments::SetupArgs;
use super::protection::Protection;
use super::report::Report;
use super::wishes::Wishes;

/// The copy of `--acme-authority`. The service cannot read files in home folders or in `/tmp`.
pub(super) const AUTHORITY_FILE: &str = "/etc/sterna/acme-ca.pem";

/// Returns the settings of a new server. Values are quoted as in JSON, whose strings are valid in TOML.
pub(super) fn new_settings(given: &SetupArgs, wishes: &Wishes, protection: &Protection) -> String {
    let mut text = format!(
        "# Written by `sterna setup`. `sterna check` validates this file. A value here wins over `sterna config set`.\n\n\
         [server]\nhost_name = {}\n\n\
         [public]\nhttps = [\"[::]:443\"]\nhttp = [\"[::]:80\"]\nconsole = true\ndav = true\nwebmail = true\n",
        json!(wishes.host_name.as_str())
    );
    text += &protection.settings();
    if given.no_acme {
        return text;
    }
    text += "\n[acme]\nenabled = true\n";
    if let Some(admin) = &wishes.admin {
        text += &format!("contact = {}\n", json!(TypedAddress::from(admin.clone())));
    }
    if let Some(directory) = &given.acme_directory {
        text += &format!("directory = {}\n", json!(directory));
    }
    if given.acme_authority.is_some() {
        text += &format!("authority = \"{AUTHORITY_FILE}\"\n\n[doctor]\nauthority = \"{AUTHORITY_FILE}\"\n");
    }
    text
}

/// Reports flags that contradict the configuration in `file`, and what it lacks of a new one.
pub(super) fn compare(given: &SetupArgs, kept: &Config, file: &Path, report: &mut Report) -> io::Result<()> {
    let file = file.display();
    let acme = &kept.acme;
    let has_other_host = given.host_name.as_ref().is_some_and(|name| *name != kept.host_name());
    let is_other = |directory: &String| !acme.enabled || *directory != acme.directory;
    for (differs, flag, setting) in [
        (has_other_host, "--host-name", "server.host_name"),
        (given.acme_directory.as_ref().is_some_and(is_other), "--acme-directory", "[acme]"),
        (given.no_acme && acme.enabled, "--no-acme", "acme.enabled"),
        (given.block_lists && kept.policy.dnsbl.is_empty(), "--block-lists", "[[policy.dnsbl]]"),
        (given.rspamd.is_some() && kept.filters.rspamd.is_none(), "--rspamd", "[filters]"),
        (given.clamd.is_some() && kept.filters.clamd.is_none(), "--clamd", "[filters]"),
    ] {
        if differs {
            report.problem(format!(
                "{flag} differs from {setting} in {file}, and setup overwrites nothing: edit the file, or omit the flag"
            ));
        }
    }
    if kept.is_trial {
        report.problem(format!("setup is not available, because {}", trial::NOTICE));
    }
    if kept.public.https.is_empty() || !kept.public.console {
        report.warn(format!(
            "{file} is kept, and does not publish the console: for that, set https = [\"[::]:443\"] and \
             console = true in [public], and restart the server"
        ))?;
    }
    if !acme.enabled && kept.tls.certificate.is_none() && !given.no_acme {
        report.warn(format!(
            "{file} is kept, and has no certificate: to order one, set enabled = true in [acme], and restart the server"
        ))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::{Cli, Command};

    fn configuration(flags: &[&str]) -> Config {
        // A dry run asks for no block list, also if the test runs on a terminal.
        let admin = "o'neil@xn--bcher-kva.example";
        let typed = ["sterna", "setup", "--dry-run", "--domain", "bücher.example", "--admin", admin];
        let Command::Setup(given) = Cli::parse_from([&typed[..], flags].concat()).command else {
            panic!("expected `setup`");
        };
        let wishes = Wishes::complete(&given, None, true).expect("nothing is missing");
        let protection = Protection::choose(&given).expect("nothing is asked");
        Config::parse(&new_settings(&given, &wishes, &protection)).expect("valid")
    }

    #[test]
    fn new_configuration_is_valid_without_warnings() {
        let usual = configuration(&["--no-rspamd", "--no-clamd"]);
        assert_eq!(usual.host_name().as_str(), "mail.xn--bcher-kva.example");
        assert!(usual.acme.enabled && usual.acme.contact.is_some() && usual.public.console);
        assert!(usual.public.has_calendars() && usual.public.serves_webmail());
        assert_eq!([usual.scrub.bodies, usual.scrub.backups], [true; 2]);
        let private =
            configuration(&["--acme-directory", "https://ca.example/\"", "--acme-authority", "ca.pem"]);
        assert_eq!(private.acme.directory, "https://ca.example/\"");
        assert_eq!(private.doctor.authority.as_deref(), Some(Path::new(AUTHORITY_FILE)));
        let without = configuration(&["--no-acme"]);
        assert!(!without.acme.enabled);
        assert!(usual.policy.unknown_sender_tenths() == 40 && usual.policy.dnsbl.is_empty());
        assert!(usual.policy.rules_for_private_networks);
        assert_eq!(usual.filters, Config::default().filters);
        let guarded =
            configuration(&["--block-lists", "--rspamd", "192.0.2.1:11333", "--clamd", "/run/c.ctl"]);
        assert_eq!([guarded.policy.dnsbl.len(), guarded.policy.dbl.len()], [1, 1]);
        assert!(guarded.filters.rspamd.is_some() && guarded.filters.clamd.is_some() && guarded.acme.enabled);
        for config in [usual, private, without, guarded] {
            assert_eq!(config.warnings(), [""; 0]);
        }
    }
}
