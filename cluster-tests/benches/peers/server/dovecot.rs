//! Writes the configuration of Dovecot 2.3: IMAP and LMTP, for users with plaintext passwords. Durability is
//! the default (`mail_fsync = optimized`): new messages are synced before they are acknowledged, changes of
//! flags are not synced.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use anyhow::Result;

use super::peer::PeerKind;
use super::postfix::Submission;
use super::target::{PASSWORD, Ports};
use crate::client::mixed_mail::SCRIPT;
use sterna_cluster_tests::certificates::Certificates;

/// User id and group id that own the mailboxes. These ids need no entry in `/etc/passwd`.
pub(super) const OWNER: u32 = 5000;

/// The users, and what they do besides reading mail.
pub(crate) struct Users {
    pub(crate) count: usize,
    /// Whether each has a mail filter with [`PeerKind::Indexing`].
    pub(crate) have_filter: bool,
    /// How they send mail, if they do.
    pub(crate) submission: Option<Submission>,
}

/// Writes the configuration `folder/dovecot.conf` and the list of users.
pub(super) fn write(
    folder: &Path,
    kind: PeerKind,
    ports: Ports,
    certificates: &Certificates,
    users: &Users,
) -> Result<()> {
    let mut passwords = String::new();
    for user in 0..users.count {
        writeln!(passwords, "user{user}:{{PLAIN}}{PASSWORD}::::::")?;
    }
    fs::write(folder.join("passwd"), passwords)?;
    let location = match kind {
        PeerKind::Maildir => "maildir:~/Maildir",
        PeerKind::Sdbox | PeerKind::Indexing | PeerKind::Hibernating => "sdbox:~/sdbox",
    };
    let mut text = common(folder, location, ports, certificates);
    text += if kind == PeerKind::Hibernating { HIBERNATING } else { TUNED };
    if let Some(submission) = &users.submission {
        text += &serving_logins(submission.login_port);
    }
    if kind == PeerKind::Indexing {
        text += INDEXING;
    }
    if kind == PeerKind::Indexing && users.have_filter {
        // The owner of the mail can write the compiled script into this folder.
        let script = folder.join("mail/main.sieve");
        fs::write(&script, SCRIPT)?;
        write!(text, "{SIEVE}plugin {{\n  sieve_default = {}\n}}\n", script.display())?;
    }
    fs::write(folder.join("dovecot.conf"), text)?;
    Ok(())
}

/// Returns the settings with which Dovecot checks passwords for Postfix on this port.
fn serving_logins(port: u16) -> String {
    format!("service auth {{\n  inet_listener {{\n    port = {port}\n  }}\n}}\n")
}

fn common(folder: &Path, location: &str, ports: Ports, certificates: &Certificates) -> String {
    let Ports { lmtp, imap, imaps, .. } = ports;
    let folder = folder.display();
    let certificate = certificates.certificate.display();
    let key = certificates.key.display();
    format!(
        "base_dir = {folder}/run
state_dir = {folder}/state
instance_name = sterna-benchmark
log_path = {folder}/log
protocols = imap lmtp
listen = 127.0.0.1
disable_plaintext_auth = no
auth_mechanisms = plain login
auth_username_format = %n
auth_cache_size = 10M
auth_failure_delay = 0
ssl = yes
ssl_cert = <{certificate}
ssl_key = <{key}
mail_location = {location}
first_valid_uid = 100
mail_max_userip_connections = 0
default_process_limit = 4096
default_client_limit = 8192
default_vsz_limit = 2G
passdb {{
  driver = passwd-file
  args = scheme=PLAIN username_format=%n {folder}/passwd
}}
userdb {{
  driver = static
  args = uid={OWNER} gid={OWNER} home={folder}/mail/%n
}}
namespace inbox {{
  inbox = yes
}}
protocol lmtp {{
  postmaster_address = postmaster@example.test
}}
service imap-login {{
  inet_listener imap {{
    port = {imap}
  }}
  inet_listener imaps {{
    port = {imaps}
    ssl = yes
  }}
  # Each process serves many logins, as Dovecot's manual recommends for busy servers.
  service_count = 0
  process_min_avail = 2
  process_limit = 8
  client_limit = 4000
}}
service lmtp {{
  inet_listener lmtp {{
    port = {lmtp}
  }}
  process_min_avail = 4
}}
service imap {{
  process_limit = 4096
}}
service auth {{
  client_limit = 16000
}}
service anvil {{
  client_limit = 9000
}}
service stats {{
  client_limit = 9000
}}
"
    )
}

/// Settings that keep idle IMAP processes ready, and reuse each process for up to 256 sessions.
const TUNED: &str = "service imap {
  service_count = 256
  process_min_avail = 4
}
";

/// Settings that move a connection to a shared process after it has been in IDLE for 3 seconds.
const HIBERNATING: &str = "imap_hibernate_timeout = 3s
service imap {
  unix_listener imap-master {
    user = dovecot
    mode = 0600
  }
}
service imap-hibernate {
  client_limit = 5000
  unix_listener imap-hibernate {
    user = root
    group = dovecot
    mode = 0666
  }
}
";

/// Settings for Sieve, to follow [`INDEXING`].
const SIEVE: &str = "protocol lmtp {
  mail_plugins = fts fts_xapian sieve
}
";

/// Settings for an index of each new message. Like Sterna's, it finds parts of words.
const INDEXING: &str = "mail_plugins = fts fts_xapian
plugin {
  fts = xapian
  fts_xapian = partial=3 full=20
  fts_autoindex = yes
}
";
