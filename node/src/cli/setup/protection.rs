//! Offers block lists for a new configuration, and brings rspamd and ClamAV. A filter gets into the configuration by
//! default only once it answers, because mail waits while ClamAV does not.

use std::fs;
use std::io::{self, IsTerminal as _, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::json;
use sterna_node_config::Config;
use tokio::time::Instant;

use super::arguments::SetupArgs;
use super::report::Report;
use super::service::{Supervisor, find_program, run_program};
use crate::cli::password::confirm;

/// Timeout for a connection to a filter on this machine, and for its answer.
const FILTER_PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long `sterna setup` waits for a filter that it has installed. ClamAV first downloads its signatures.
///
/// Past the limit: the server is set up without that filter, with a warning.
const FILTER_START_TIMEOUT: Duration = Duration::from_secs(300);
/// Least memory of a machine on which ClamAV is installed, in KiB. It holds its signatures twice while it loads new ones.
const CLAMD_MEMORY_KIB: u64 = 7 << 19;
const CLAMD_SETTINGS: &str = "/etc/clamav/clamd.conf";

const LISTS_QUESTION: &str = "\
Spamhaus lists the addresses and domains of spammers. Its lists are free only for small, non-commercial use, and
refuse queries through public name servers. Its terms: https://www.spamhaus.org/blocklists/dnsbl-fair-use-policy/
Do you meet these terms, and want to use the lists? [y/N] ";

const LISTS: &str = "
# The lists' terms of use: https://www.spamhaus.org/blocklists/dnsbl-fair-use-policy/
[[policy.dnsbl]]
zone = \"zen.spamhaus.org\"
listed = [\"127.0.0.2-127.0.0.11\"]
score = 4

[[policy.dbl]]
zone = \"dbl.spamhaus.org\"
name = \"spamhaus-domains\"
listed = [\"127.0.1.2-127.0.1.99\"]
score = 4
";

/// A program that scans mail.
struct Program {
    name: &'static str,
    /// The name of its table in `[filters]`, and of its flag.
    setting: &'static str,
    purpose: &'static str,
    /// Where the packages of common distributions let it listen, Debian's first.
    addresses: &'static [&'static str],
    /// Debian's packages, each with a service of the same name.
    packages: &'static [&'static str],
}

const RSPAMD: Program = Program {
    name: "rspamd",
    setting: "rspamd",
    purpose: "judge the content of mail",
    addresses: &["127.0.0.1:11333"],
    packages: &["rspamd"],
};
const CLAMD: Program = Program {
    name: "ClamAV",
    setting: "clamd",
    purpose: "scan mail for viruses",
    addresses: &["/run/clamav/clamd.ctl", "/run/clamd.scan/clamd.sock", "127.0.0.1:3310"],
    packages: &["clamav-freshclam", "clamav-daemon"],
};

/// What becomes of a program that the user has not declined.
enum Choice {
    Use(String),
    Install,
    /// It cannot be had, for this reason.
    Lack(&'static str),
}

/// What the user has chosen.
#[derive(Default)]
pub(super) struct Protection {
    block_lists: bool,
    filters: Vec<(&'static Program, Choice)>,
}

impl Protection {
    /// Asks for the block lists, but only in a run that has other questions too. So a script that runs on a terminal
    /// does not stop.
    pub(super) fn choose(given: &SetupArgs) -> anyhow::Result<Self> {
        let is_complete =
            given.domain.is_some() && given.admin.is_some() && (given.accept_terms || given.no_acme);
        let may_ask = !is_complete && !given.dry_run && io::stdin().is_terminal();
        let mut filters = Vec::new();
        for (program, flag, is_declined) in
            [(&RSPAMD, &given.rspamd, given.no_rspamd), (&CLAMD, &given.clamd, given.no_clamd)]
        {
            if !is_declined {
                filters.push((program, program.choose(flag.as_ref().map(Option::as_deref))?));
            }
        }
        Ok(Self { block_lists: given.block_lists || (may_ask && confirm(LISTS_QUESTION)?), filters })
    }

    /// Returns the chosen block lists and the filters that run already, for a new configuration.
    pub(super) fn settings(&self) -> String {
        let mut text = if self.block_lists { LISTS } else { "" }.to_owned();
        for (program, choice) in &self.filters {
            if let Choice::Use(address) = choice {
                text += &program.table(address);
            }
        }
        text
    }

    pub(super) fn announce(&self, report: &mut Report) -> io::Result<()> {
        for (Program { name, setting, .. }, choice) in &self.filters {
            match choice {
                Choice::Use(address) => report.step(setting, "use", &format!("{name} at {address}"))?,
                Choice::Install => {
                    report.step(setting, "install", &format!("{name}, unless you add --no-{setting}"))?
                }
                Choice::Lack(_) => {}
            }
        }
        Ok(())
    }

    /// Warns of the programs that cannot be had.
    pub(super) fn warn(&self, report: &mut Report) -> io::Result<()> {
        self.filters.iter().try_for_each(|(program, choice)| match choice {
            Choice::Lack(reason) => program.warn(reason, report),
            _ => Ok(()),
        })
    }

    /// Installs and starts the missing programs. Returns the settings for those that answer, and warns of the others.
    pub(super) async fn install(&self, config: &Config, report: &mut Report) -> io::Result<String> {
        let mut text = String::new();
        for (program, _) in self.filters.iter().filter(|(_, choice)| matches!(choice, Choice::Install)) {
            report.output.say(format!("Installing {}. This can take some minutes.", program.name))?;
            match program.install(config).await {
                Ok(()) => text += &program.table(program.addresses[0]),
                Err(error) => program.warn(&format!("{error:#}"), report)?,
            }
        }
        Ok(text)
    }
}

impl Program {
    /// `given` is `Some(None)` for the flag without an address.
    fn choose(&self, given: Option<Option<&str>>) -> anyhow::Result<Choice> {
        let Self { name, setting, addresses, .. } = self;
        let running = || addresses.iter().copied().find(|address| answers(address));
        if let Some(address) = given {
            let places = addresses.join(" or ");
            let missing =
                || format!("{name} does not listen at {places}: start it, or use --{setting} ADDRESS");
            return Ok(Choice::Use(address.or_else(running).with_context(missing)?.to_owned()));
        }
        Ok(match running() {
            Some(address) if is_open_to_all(address) => Choice::Use(address.to_owned()),
            Some(_) => Choice::Lack("its socket is not open to all users"),
            None if Supervisor::detect() == Supervisor::Absent || find_program("apt-get").is_err() => {
                Choice::Lack("it does not run here, and installing it needs systemd and apt-get")
            }
            None if self.is_clamd() && memory_kib().is_some_and(|memory| memory < CLAMD_MEMORY_KIB) => {
                Choice::Lack("it needs a machine with 4 GB of memory")
            }
            None => Choice::Install,
        })
    }

    fn is_clamd(&self) -> bool {
        self.setting == CLAMD.setting
    }

    fn table(&self, address: &str) -> String {
        format!("\n[filters.{}]\naddress = {}\n", self.setting, json!(address))
    }

    fn warn(&self, reason: &str, report: &mut Report) -> io::Result<()> {
        let Self { name, purpose, .. } = self;
        report.warn(format!(
            "{name} will not {purpose}: {reason}. The server accepts mail without it. To add it later, see \
             docs/admin/filters.md#external-filters"
        ))
    }

    async fn install(&self, config: &Config) -> anyhow::Result<()> {
        // The present lists of packages may do. A recommended package could be another mail server.
        let _ = run_program("apt-get", &["update"]);
        let apt = [
            "DEBIAN_FRONTEND=noninteractive",
            "apt-get",
            "install",
            "--yes",
            "--no-install-recommends",
            "--no-remove",
        ];
        run_program("env", &[&apt[..], &["--option=DPkg::Lock::Timeout=120"], self.packages].concat())?;
        if self.is_clamd() {
            raise_limits(config.smtp.message_octets).with_context(|| format!("changing {CLAMD_SETTINGS}"))?;
        }
        let systemctl = |action: &str| run_program("systemctl", &[&[action][..], self.packages].concat());
        systemctl("enable")?;
        systemctl("restart")?;
        let deadline = Instant::now() + FILTER_START_TIMEOUT;
        while !answers(self.addresses[0]) {
            ensure!(Instant::now() < deadline, "it is installed, but does not answer");
            tokio::time::sleep(FILTER_PROBE_TIMEOUT).await;
            // systemd skips the start of clamd until the signatures have arrived.
            systemctl("start")?;
        }
        Ok(())
    }
}

/// Lets clamd scan every message that the server accepts, and report what it cannot unpack.
fn raise_limits(message_octets: u64) -> io::Result<()> {
    let mib = (message_octets >> 20) + 1;
    let limits = format!(
        "StreamMaxLength {mib}M\nMaxFileSize {mib}M\nMaxScanSize {}M\nAlertExceedsMax yes\n",
        8 * mib
    );
    let is_replaced =
        |line: &str| limits.lines().any(|limit| limit.split(' ').next() == line.split(' ').next());
    let present = fs::read_to_string(CLAMD_SETTINGS)?;
    let kept: Vec<&str> = present.lines().filter(|line| !is_replaced(line)).collect();
    fs::write(CLAMD_SETTINGS, format!("{}\n{limits}", kept.join("\n")))
}

fn memory_kib() -> Option<u64> {
    fs::read_to_string("/proc/meminfo")
        .ok()?
        .strip_prefix("MemTotal:")?
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}

/// Only clamd has a Unix socket. systemd accepts connections to it before clamd is ready.
fn answers(address: &str) -> bool {
    let ping = || {
        let mut socket = UnixStream::connect(address)?;
        socket.set_read_timeout(Some(FILTER_PROBE_TIMEOUT))?;
        socket.write_all(b"nPING\n")?;
        socket.read_exact(&mut [0; 4])
    };
    match address.parse::<SocketAddr>() {
        Ok(address) => TcpStream::connect_timeout(&address, FILTER_PROBE_TIMEOUT).is_ok(),
        Err(_) => ping().is_ok(),
    }
}

/// Returns whether the server's user can connect too, and not only root.
fn is_open_to_all(address: &str) -> bool {
    let allows = |path: &Path| {
        fs::metadata(path).is_ok_and(|found| found.mode() & if found.is_dir() { 0o1 } else { 0o2 } != 0)
    };
    !address.starts_with('/') || Path::new(address).ancestors().all(allows)
}
