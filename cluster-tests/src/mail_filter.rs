//! Real programs that scan mail: a milter, rspamd, clamd, and SpamAssassin's spamd. The last three run with
//! minimal configurations.

use std::fs::{self, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::host::{free_port, wait_for};
use crate::programs;

/// Text that every spam filter recognizes (GTUBE).
pub const SPAM: &str = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X";
/// Text that [`MailFilter::clamd`] recognizes as malware.
pub const MALWARE: &str = "STERNA-TEST-MALWARE";

/// Takes rspamd's action from the subject. `facts` is spam if rspamd has all facts about the client.
const RSPAMD_RULE: &str = r#"
rspamd_config:register_symbol({ name = "SUBJECT", score = 9, callback = function(task)
  local subject, hop = task:get_subject(), task:get_received_headers()[1]
  if subject == "quarantine" or subject == "discard" then task:set_pre_result(subject, "test") end
  return subject == "facts" and task:get_hostname() == "localhost" and hop.flags.ssl == true
end })
"#;

/// A running filter. Dropping it stops it.
#[derive(Debug)]
pub struct MailFilter {
    port: u16,
    child: Child,
    stop: Signal,
    folder: TempDir,
}

impl MailFilter {
    /// Starts rspamd without its modules.
    pub fn rspamd() -> Self {
        Self::start(|folder, port| {
            let domains = folder.join("domains");
            // Replace rspamd's own list of top-level domains, which takes half a minute to load.
            fs::write(&domains, "test\n").expect("a writable folder");
            let rule = folder.join("rule.lua");
            fs::write(&rule, RSPAMD_RULE).expect("a writable folder");
            let settings = format!(
                "lua = {rule:?};\n\
                 options {{ pidfile = {pid:?}; control_socket = \"{control} mode=0600\"; filters = \"\";\n\
                 url_tld = {domains:?}; disable_hyperscan = true;\n\
                 dns {{ nameserver = [\"127.0.0.1:9\"]; timeout = 1s; retransmits = 1; }} }}\n\
                 logging {{ type = \"console\"; level = \"warning\"; }}\n\
                 actions {{ reject = 15; add_header = 6;\n\
                 quarantine {{ flags = [\"no_threshold\"]; }} discard {{ flags = [\"no_threshold\"]; }} }}\n\
                 worker \"normal\" {{ bind_socket = \"127.0.0.1:{port}\"; count = 1; }}\n",
                pid = folder.join("pid"),
                control = folder.join("control").display(),
            );
            let mut command = Command::new("rspamd");
            // rspamd refuses to run as root without --insecure.
            command.args(["--no-fork", "--insecure", "--config"]).arg(written(folder, &settings));
            command
        })
    }

    /// Starts SpamAssassin's spamd without network tests.
    pub fn spamd() -> Self {
        Self::start(|folder, port| {
            // spamd drops root privileges to scan mail, so its folders must be accessible to another user.
            let learned = folder.join("learned");
            fs::create_dir(&learned).expect("a writable folder");
            for (path, mode) in [(folder, 0o755), (&learned, 0o777)] {
                fs::set_permissions(path, Permissions::from_mode(mode)).expect("chmod succeeds");
            }
            let mut command = Command::new("spamd");
            command.args([
                "--local",
                "--nouser-config",
                "--max-children=1",
                "--syslog=stderr",
                "--allow-tell",
            ]);
            command.arg(format!("--cf=bayes_path {}/bayes", learned.display()));
            // The subject `facts` is spam if spamd knows the client's name.
            command.args([
                "--cf=header __FACTS Subject =~ /facts/",
                "--cf=header __NAMED Received =~ /localhost/",
                "--cf=meta FACTS __FACTS && __NAMED",
                "--cf=score FACTS 99",
            ]);
            command.args(["--listen", "127.0.0.1", "--port", &port.to_string()]);
            command
        })
    }

    /// Returns how many messages spamd has learned as spam, and how many as ham.
    pub fn learned(&self) -> (u32, u32) {
        let database = self.folder.path().join("learned/bayes");
        let mut command = Command::new("sa-learn");
        command.args(["--dump", "magic", "--dbpath"]).arg(database);
        let shown = programs::run(&mut command).stdout;
        let number = |name: &str| {
            let line = shown.lines().find(|line| line.ends_with(name));
            line.and_then(|line| line.split_whitespace().nth(2)?.parse().ok()).unwrap_or(0)
        };
        (number("nspam"), number("nham"))
    }

    /// Starts clamd with a single signature. clamd reads messages of up to 1 MiB, and scans up to 100 KiB.
    pub fn clamd() -> Self {
        Self::start(|folder, port| {
            let signature: String = MALWARE.bytes().map(|octet| format!("{octet:02x}")).collect();
            let database = folder.join("database");
            fs::create_dir(&database).expect("a writable folder");
            fs::write(database.join("test.ndb"), format!("Sterna.Test:0:*:{signature}\n")).expect("written");
            let settings = format!(
                "Foreground yes\nDatabaseDirectory {}\nTemporaryDirectory {}\nTCPAddr 127.0.0.1\nTCPSocket {port}\n\
                 StreamMaxLength 1M\nMaxFileSize 100K\nAlertExceedsMax yes\n",
                database.display(),
                folder.display()
            );
            let mut command = Command::new("clamd");
            command.arg("--config-file").arg(written(folder, &settings));
            command
        })
    }

    /// Starts a milter that does what a message's subject says (`clients/test_milter.py`).
    pub fn milter() -> Self {
        Self::milter_at("all")
    }

    /// Starts a milter that takes part in these stages: `all` or `last`.
    pub fn milter_at(stages: &str) -> Self {
        let mut filter = Self::start(|_, port| {
            // The milter module is installed only for the system's Python.
            let mut command = Command::new("/usr/bin/python3");
            let script = concat!(env!("CARGO_MANIFEST_DIR"), "/clients/test_milter.py");
            command.args([script, &port.to_string(), stages]);
            command
        });
        // Stop the milter with SIGKILL, because after SIGTERM it would wait for its open connections.
        filter.stop = Signal::KILL;
        filter
    }

    fn start(command: impl FnOnce(&Path, u16) -> Command) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let port = free_port();
        let mut command = command(folder.path(), port);
        let child = command.stdout(Stdio::null()).stderr(Stdio::inherit()).spawn().expect("the filter runs");
        let mut filter = Self { port, child, stop: Signal::TERM, folder };
        wait_for("the filter", || {
            assert_eq!(filter.child.try_wait().expect("a child"), None, "the filter has ended");
            TcpStream::connect(("127.0.0.1", port)).ok()
        });
        filter
    }

    /// Returns the address at which the filter listens.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }
}

impl Drop for MailFilter {
    fn drop(&mut self) {
        // SIGTERM lets the filter stop its workers too.
        if let Some(pid) = rustix::process::Pid::from_raw(self.child.id() as i32) {
            let _ = rustix::process::kill_process(pid, self.stop);
        }
        let _ = self.child.wait();
    }
}

fn written(folder: &Path, settings: &str) -> std::path::PathBuf {
    let path = folder.join("settings");
    fs::write(&path, settings).expect("a writable folder");
    path
}
