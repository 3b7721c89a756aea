//! Runs Exim as the mail hosts of other domains. Debian allows only one mail server to be installed, and that
//! is Postfix here. So `.ci/install` only unpacks Exim's package, into `~/.cache/sterna/exim`.

use std::env;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::background::Background;
use crate::mail_host::MailHost;
use crate::programs::run;

/// The user that Debian's Exim runs as.
const USER: &str = "Debian-exim";

/// A running Exim. Dropping it stops it.
#[derive(Debug)]
pub struct Exim {
    _program: Background,
    _folder: TempDir,
}

impl Exim {
    /// Starts Exim as these mail hosts, which listen at `port` and forward all mail to `next_port` on
    /// 127.0.0.1. Needs root.
    pub fn start_hosts(port: u16, hosts: &[MailHost], next_port: u16) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path();
        // Copy the program out of the home folder. The processes that receive and forward mail run as another
        // user, which is not allowed to enter that folder.
        let program = path.join("exim");
        fs::copy(unpacked(), &program).expect("a writable folder");
        for own in [path, &program] {
            fs::set_permissions(own, fs::Permissions::from_mode(0o755)).expect("chmod succeeds");
        }
        fs::create_dir(path.join("spool")).expect("a writable folder");
        run(Command::new("chown").arg(USER).arg(path.join("spool"))).succeeded();
        let mut interfaces = Vec::new();
        let mut with_tls = String::new();
        let mut certificates = String::new();
        let mut keys = String::new();
        for host in hosts {
            interfaces.push(format!("{}.{port}", host.address));
            if let Some(files) = &host.tls {
                with_tls += &format!("{} : ", host.address);
                certificates += &format!("{}={} ", host.address, files.certificate.display());
                keys += &format!("{}={} ", host.address, files.key.display());
            }
        }
        let configuration = CONFIGURATION
            .replace("PROGRAM", &program.display().to_string())
            .replace("FOLDER", &path.display().to_string())
            .replace("INTERFACES", &interfaces.join(" ; "))
            .replace("WITH_TLS", &with_tls)
            .replace("CERTIFICATES", &certificates)
            .replace("KEYS", &keys)
            .replace("NEXT", &next_port.to_string());
        fs::write(path.join("configure"), configuration).expect("a writable folder");
        let mut command = Command::new(&program);
        let program = Background::start(command.arg("-C").arg(path.join("configure")).arg("-bdf"), path);
        hosts.iter().for_each(|host| host.wait_for(port));
        Self { _program: program, _folder: folder }
    }
}

/// Returns the path at which `.ci/install` puts the program.
pub(crate) fn unpacked() -> PathBuf {
    let cache = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let cache = cache.unwrap_or_else(|| Path::new(&env::var_os("HOME").unwrap_or_default()).join(".cache"));
    cache.join("sterna/exim/usr/sbin/exim4")
}

const CONFIGURATION: &str = "\
exim_path = PROGRAM
spool_directory = FOLDER/spool
log_file_path = FOLDER/spool/%slog
pid_file_path = FOLDER/pid
primary_hostname = exim.test
local_interfaces = <; INTERFACES
tls_advertise_hosts = ${if inlist{$received_ip_address}{WITH_TLS}{*}{}}
tls_certificate = ${extract{$received_ip_address}{CERTIFICATES}}
tls_privatekey = ${extract{$received_ip_address}{KEYS}}
host_lookup =
keep_environment =
deliver_drop_privilege = true
acl_smtp_rcpt = all
begin acl
all:
  accept
begin routers
next:
  driver = manualroute
  route_list = * 127.0.0.1
  self = send
  transport = next
begin transports
next:
  driver = smtp
  port = NEXT
  allow_localhost = true
  hosts_avoid_tls = *
";
