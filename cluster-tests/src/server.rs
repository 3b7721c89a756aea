//! One server: the real binary in its own process, with its configuration, certificates and folder.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use sterna_fdb_server::TestDatabase;
use tempfile::TempDir;

use crate::certificates::{self, Certificates};
use crate::host::{TIMEOUT, free_port, wait_for};
use crate::programs::{Run, run_with};
use crate::{binary, programs, test_env};

/// Host name in the server's greetings.
pub const HOST_NAME: &str = "mx.example.test";
/// The domain that [`TestServer::start`] creates.
pub const DOMAIN: &str = "example.test";
/// Password of every test account.
pub const PASSWORD: &str = "correct horse battery";
/// Environment variable that limits the pauses of the named workers, in seconds: `purges=1,packing=5`.
pub const INTERVALS: &str = "STERNA_TEST_INTERVALS";

/// Begins each configuration without a section `[backup]`. The default would add writes, requests and findings.
const NO_BACKUPS: &str = "[backup]\nstore = \"none\"\n";

/// A service with its own port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    /// SMTP, port 25.
    Mx,
    /// SMTP with STARTTLS, port 587.
    Submission,
    /// SMTP with implicit TLS, port 465.
    Submissions,
    /// LMTP.
    Lmtp,
    /// IMAP with STARTTLS, port 143.
    Imap,
    /// IMAP with implicit TLS, port 993.
    Imaps,
    /// POP3 with STLS, port 110.
    Pop3,
    /// POP3 with implicit TLS, port 995.
    Pop3s,
    /// ManageSieve, port 4190.
    ManageSieve,
    /// The admin API and health checks.
    Http,
    /// Health checks, without the admin API.
    Monitoring,
}

const SERVICES: [Service; 11] = [
    Service::Mx,
    Service::Submission,
    Service::Submissions,
    Service::Lmtp,
    Service::Imap,
    Service::Imaps,
    Service::Pop3,
    Service::Pop3s,
    Service::ManageSieve,
    Service::Http,
    Service::Monitoring,
];

/// Options of a test server.
#[derive(Debug, Clone, Default)]
pub struct Options {
    /// Name server to query.
    pub name_server: Option<std::net::SocketAddr>,
    /// Port of remote mail servers.
    pub outbound_port: Option<u16>,
    /// Additional lines of the section `[server]`.
    pub server: String,
    /// Additional lines of the section `[smtp]`.
    pub smtp: String,
    /// Additional lines of the section `[imap]`.
    pub imap: String,
    /// Additional lines of the section `[log]`.
    pub log: String,
    /// Log filter, as in `RUST_LOG`. Verbose by default, because the log is printed when a test fails.
    pub log_filter: Option<String>,
    /// Additional lines of the section `[cluster]`, for nodes of a cluster.
    pub cluster: String,
    /// Additional sections of the configuration.
    pub settings: String,
    /// Whether the configuration omits the server certificate that the test CA has issued.
    pub without_certificate: bool,
    /// Whether password hashes have their default cost in all runs. Otherwise they have the lowest one in CI, unless
    /// `settings` chooses a cost.
    pub has_costly_hashes: bool,
    /// Data folder; a temporary one by default.
    pub data: Option<PathBuf>,
    /// Additional environment variables of the server.
    pub environment: Vec<(&'static str, &'static str)>,
    /// Soft and hard limit of open files.
    pub open_files: Option<(u32, u32)>,
    /// Path of the `sterna` binary. Defaults to this workspace's binary.
    pub binary: Option<PathBuf>,
    /// Address of the [`Host`](crate::virtual_network::Host) that the server runs on. Other hosts reach the
    /// server at this address, on port 25 for SMTP and 993 for IMAP.
    pub address: Option<Ipv4Addr>,
}

/// A running server. Dropping this value kills the server, and prints its log if the test failed.
#[derive(Debug)]
pub struct TestServer {
    folder: TempDir,
    certificates: Certificates,
    ports: BTreeMap<Service, u16>,
    data: PathBuf,
    log_filter: String,
    environment: Vec<(&'static str, &'static str)>,
    open_files: Option<(u32, u32)>,
    binary: PathBuf,
    child: Option<Child>,
}

impl TestServer {
    /// Starts a server with [`DOMAIN`] and these accounts.
    pub fn start(accounts: &[&str]) -> Self {
        Self::start_with(accounts, &Options::default())
    }

    /// Starts a server with [`DOMAIN`], these accounts and options.
    pub fn start_with(accounts: &[&str], options: &Options) -> Self {
        let mut server = Self::prepare(options);
        server.run();
        server.cli(&["domain", "add", DOMAIN]);
        accounts.iter().for_each(|account| server.add_account(account));
        server
    }

    /// Prepares a server with these options and does not start it.
    pub fn prepare(options: &Options) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let certificates = certificates::generate(folder.path(), &["localhost", "127.0.0.1", HOST_NAME]);
        let ports = SERVICES.into_iter().map(|service| (service, free_port())).collect();
        let log_filter = options.log_filter.clone().unwrap_or_else(|| "info,sterna=debug".to_owned());
        let environment = options.environment.clone();
        let open_files = options.open_files;
        let data = options.data.clone().unwrap_or_else(|| folder.path().join("data"));
        let binary = options.binary.clone().unwrap_or_else(|| binary::sterna().to_owned());
        let child = None;
        let server =
            Self { folder, certificates, ports, data, log_filter, environment, open_files, binary, child };
        server.write_configuration(options);
        server
    }

    /// Returns the port of a service on 127.0.0.1.
    pub fn port(&self, service: Service) -> u16 {
        self.ports[&service]
    }

    /// Returns the path of the CA certificate that clients must trust.
    pub fn authority(&self) -> &Path {
        &self.certificates.authority
    }

    /// Returns the path of the server's certificate.
    pub fn certificate(&self) -> &Path {
        &self.certificates.certificate
    }

    /// Creates the account `name` in [`DOMAIN`].
    pub fn add_account(&self, name: &str) {
        let address = address(name);
        let arguments = ["account", "add", &address, "--password-stdin"];
        run_with(&mut self.command(&arguments), format!("{PASSWORD}\n").as_bytes()).succeeded();
    }

    /// Runs a `sterna` command for this server. Panics unless the command succeeds.
    #[track_caller]
    pub fn cli(&self, arguments: &[&str]) -> Run {
        programs::run(&mut self.command(arguments)).succeeded()
    }

    /// Lets anyone write to a group.
    #[track_caller]
    pub fn open_group(&self, address: &str) {
        self.cli(&["group", "set", address, "--senders", "anyone"]);
    }

    /// Returns a `sterna` command for this server without running it.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command.args(arguments).arg("--config").arg(self.configuration()).env_remove("RUST_LOG");
        command
    }

    /// Returns the path of the binary.
    pub fn binary(&self) -> &Path {
        &self.binary
    }

    /// Sets the binary that the next start and all further commands use.
    pub fn install(&mut self, binary: &Path) {
        // Without its section, ManageSieve would take the well-known port, which only one server can have.
        if !has_managesieve(&self.binary) && has_managesieve(binary) {
            self.reconfigure("[dns]\n", &(self.managesieve_section() + "[dns]\n"));
        }
        self.binary = binary.to_owned();
    }

    /// Sets [`INTERVALS`] from the next start on.
    pub fn shorten_intervals(&mut self, intervals: &'static str) {
        self.environment.push((INTERVALS, intervals));
    }

    /// Loads a shared library into the server from the next start on.
    pub(crate) fn preload(&mut self, library: &'static str) {
        self.environment.push(("LD_PRELOAD", library));
    }

    /// Kills the process with SIGKILL.
    pub fn kill(&mut self) {
        let mut child = self.child.take().expect("a running server");
        child.kill().expect("a child");
        child.wait().expect("a child");
    }

    /// Asks the server to stop, with SIGTERM.
    pub fn terminate(&self) {
        self.signal(Signal::TERM);
    }

    /// Makes the server load its certificates again, with SIGHUP.
    pub fn reload(&self) {
        self.signal(Signal::HUP);
    }

    /// Suspends the process until [`Self::resume`] (SIGSTOP). Meanwhile only SIGKILL can end it.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Continues a suspended process (SIGCONT).
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    fn signal(&self, signal: Signal) {
        let child = self.child.as_ref().expect("a running server");
        kill_process(Pid::from_child(child), signal).expect("a child");
    }

    /// Waits until the process has exited.
    pub fn wait(&mut self) -> ExitStatus {
        let mut child = self.child.take().expect("a running server");
        wait_for("the server to exit", || child.try_wait().expect("a child"))
    }

    /// Starts the server on the same folder and ports, and waits until it is ready.
    pub fn run(&mut self) {
        self.launch();
        self.await_ready();
    }

    /// Starts the server's process, and does not wait until it is ready.
    pub fn launch(&mut self) {
        assert!(self.child.is_none(), "the server is already running");
        let log = OpenOptions::new().create(true).append(true).open(self.log_path()).expect("a log");
        let errors = log.try_clone().expect("a log");
        let mut command = self.command(&["serve"]);
        if let Some((soft, hard)) = self.open_files {
            let script = format!("ulimit -Sn {soft} && ulimit -Hn {hard} && exec \"$0\" \"$@\"");
            let mut shell = Command::new("sh");
            shell.args(["-c", &script]).arg(command.get_program()).args(command.get_args());
            command = shell;
        }
        // Without a system's file, the server has the same time zones on each machine.
        command.env("TZDIR", "/nonexistent");
        command.env("RUST_LOG", &self.log_filter).envs(self.environment.iter().copied());
        command.stdin(Stdio::null()).stdout(log).stderr(errors);
        self.child = Some(command.spawn().expect("the binary runs"));
    }

    /// Starts the server, and waits until it is ready or has exited. In that case, returns what it has logged.
    pub fn try_run(&mut self) -> Result<(), String> {
        let logged = self.log().len();
        self.launch();
        wait_for("the server to be ready or to exit", || {
            match self.child.take_if(|child| child.try_wait().expect("a child").is_some()) {
                Some(_) => Some(Err(self.log().split_off(logged))),
                None => self.is_ready().then_some(Ok(())),
            }
        })
    }

    /// Waits until the server is ready.
    pub fn await_ready(&mut self) {
        wait_for("the server", || {
            let child = self.child.as_mut().expect("just started");
            if let Some(status) = child.try_wait().expect("a child") {
                panic!("the server ended: {status}\n{}", self.log());
            }
            self.is_ready().then_some(())
        });
    }

    /// Returns whether `/health/ready` reports that the server is ready.
    pub fn is_ready(&self) -> bool {
        self.get(Service::Http, "/health/ready").is_some_and(|(status, _)| status == 200)
    }

    /// Requests a path without a token. Returns status and body, or `None` if the port is closed.
    pub fn get(&self, service: Service, path: &str) -> Option<(u16, String)> {
        let answer = || -> std::io::Result<String> {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port(service)))?;
            stream.set_read_timeout(Some(TIMEOUT))?;
            let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
            stream.write_all(request.as_bytes())?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer)?;
            Ok(answer)
        };
        let answer = answer().ok()?;
        let (header, body) = answer.split_once("\r\n\r\n")?;
        let status = header.strip_prefix("HTTP/1.1 ")?.get(..3)?.parse().ok()?;
        Some((status, body.to_owned()))
    }

    /// Changes the configuration so that `sterna doctor` connects to this server's ports and trusts its
    /// certificate. The configuration must not have a section `[public]` yet.
    pub fn direct_doctor_here(&self) {
        let text = fs::read_to_string(self.configuration()).expect("a configuration");
        let text = text
            .replace("[outbound]\nport = 25\n", &format!("[outbound]\nport = {}\n", self.port(Service::Mx)))
            .replace("[doctor]\n", &format!("[doctor]\nauthority = {:?}\n", self.certificates.authority));
        let imaps = self.port(Service::Imaps);
        let submissions = self.port(Service::Submissions);
        let ports = format!("[public]\nimaps_port = {imaps}\nsubmissions_port = {submissions}\n");
        fs::write(self.configuration(), text + &ports).expect("a writable folder");
    }

    /// Returns the process id.
    pub fn pid(&self) -> u32 {
        self.child.as_ref().expect("a running server").id()
    }

    /// Returns the whole log.
    pub fn log(&self) -> String {
        fs::read(self.log_path()).map_or(String::new(), |log| String::from_utf8_lossy(&log).into_owned())
    }

    /// Returns the path of the configuration.
    pub fn configuration(&self) -> PathBuf {
        self.folder.path().join("sterna.toml")
    }

    /// Returns the path of the data folder.
    pub fn data(&self) -> PathBuf {
        self.data.clone()
    }

    /// Replaces a text in the configuration, for the next start.
    #[track_caller]
    pub fn reconfigure(&self, from: &str, to: &str) {
        let mut text = fs::read_to_string(self.configuration()).expect("a configuration");
        if to.contains("[backup]") && !from.contains("[backup]") {
            text = text.replace(NO_BACKUPS, "");
        }
        assert!(text.contains(from), "{from} is not in {text}");
        fs::write(self.configuration(), text.replacen(from, to, 1)).expect("a writable folder");
    }

    /// Stops the server, which must exit with 0.
    pub fn stop(&mut self) {
        self.terminate();
        assert_eq!(self.wait().code(), Some(0), "the server did not exit cleanly");
    }

    /// Stops the server, replaces a text in its configuration, and starts it again.
    #[track_caller]
    pub fn restart_with(&mut self, from: &str, to: &str) {
        self.stop();
        self.reconfigure(from, to);
        self.run();
    }

    /// Stops the server, and starts it with these environment variables in place of [`Options::environment`].
    #[track_caller]
    pub fn restart_in(&mut self, environment: Vec<(&'static str, &'static str)>) {
        self.stop();
        self.environment = environment;
        self.run();
    }

    /// Returns the additional sections. With `FDB_CLUSTER_FILE`, a server uses that cluster, unless the test has
    /// chosen its engine or its data folder.
    fn with_engine(&self, options: &Options) -> String {
        let mut text = options.settings.clone();
        if !TestDatabase::is_real() || text.contains("[metadata]") || options.data.is_some() {
            return text;
        }
        let folder = format!("[bodies]\nfolder = {:?}\n", self.data.join("bodies"));
        match text.split_once("[bodies]\n").and_then(|(_, rest)| rest.split("\n[").next()) {
            Some(section) if section.contains("folder =") || section.contains("store =") => {}
            Some(_) => text = text.replace("[bodies]\n", &folder),
            None => text += &folder,
        }
        text + "[metadata]\nengine = \"foundationdb\"\n" + &TestDatabase::any().settings()
    }

    fn log_path(&self) -> PathBuf {
        self.folder.path().join("log")
    }

    fn managesieve_section(&self) -> String {
        format!("[managesieve]\nlisten = [\"127.0.0.1:{}\"]\n", self.port(Service::ManageSieve))
    }

    fn write_configuration(&self, options: &Options) {
        let listen = |key, service| {
            let well_known = match service {
                Service::Mx => Some(25),
                Service::Imaps => Some(993),
                _ => None,
            };
            let outside = options.address.zip(well_known);
            let outside =
                outside.map(|(address, port)| format!(", \"{address}:{port}\"")).unwrap_or_default();
            format!("{key} = [\"127.0.0.1:{}\"{outside}]\n", self.port(service))
        };
        let mut text = format!("[server]\nhost_name = \"{HOST_NAME}\"\ndata = {:?}\n", self.data);
        text += &options.server;
        text += &format!("[log]\nlevel = \"info,sterna_node=debug,sterna_gateway=debug\"\n{}", options.log);
        if !options.without_certificate {
            let Certificates { certificate, key, .. } = &self.certificates;
            text += &format!("[tls]\ncertificate = {certificate:?}\nkey = {key:?}\n");
        }
        text += "[smtp]\n";
        text += &listen("mx", Service::Mx);
        text += &listen("submission", Service::Submission);
        text += &listen("submissions", Service::Submissions);
        text += &listen("lmtp", Service::Lmtp);
        text += &format!("{}[imap]\n", options.smtp);
        text += &(listen("imap", Service::Imap) + &listen("imaps", Service::Imaps));
        text += &options.imap;
        text += "[pop3]\n";
        text += &(listen("pop3", Service::Pop3) + &listen("pop3s", Service::Pop3s));
        text += &format!("[http]\n{}", listen("listen", Service::Http));
        if has_managesieve(&self.binary) {
            text += &self.managesieve_section();
            text += &format!("[monitoring]\n{}", listen("listen", Service::Monitoring));
            // The daily `doctor` checks would disturb tests that run at 02:00, or that set the clock.
            if !options.settings.contains("[doctor]") {
                text += "[doctor]\ndaily = false\n";
            }
        }
        // Tests must not query real name servers, so the default is an address that does not answer.
        let name_server = options.name_server.unwrap_or_else(|| (Ipv4Addr::LOCALHOST, 9).into());
        text += &format!("[dns]\nservers = [\"{name_server}\"]\n");
        text += &format!("[outbound]\nport = {}\nloopback = true\n", options.outbound_port.unwrap_or(25));
        text += &self.with_engine(options);
        if !text.contains("[backup]") {
            text.insert_str(0, NO_BACKUPS);
        }
        // Benchmarks are optimized builds, and measure the default.
        let is_brief = cfg!(debug_assertions) && !test_env::is_thorough();
        if is_brief && !options.has_costly_hashes && options.binary.is_none() {
            text = with_cheap_hashes(text);
        }
        fs::write(self.configuration(), text).expect("a writable folder");
    }
}

impl Drop for TestServer {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // The server may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
        if std::thread::panicking() {
            let log = self.log();
            let tail: Vec<&str> = log.lines().rev().take(60).collect();
            let tail: Vec<&str> = tail.into_iter().rev().collect();
            // Cargo shows the output of tests that failed.
            let _ = writeln!(std::io::stderr(), "--- the server's log ends with\n{}", tail.join("\n"));
        }
    }
}

/// Returns whether a binary knows the sections `[managesieve]`, `[monitoring]` and `[doctor]`, as all do since 0.3.
fn has_managesieve(binary: &Path) -> bool {
    ![binary::first_release(), binary::earlier_release()].into_iter().flatten().any(|old| old == binary)
}

/// Gives a configuration the lowest cost of password hashes, unless it has chosen a cost.
fn with_cheap_hashes(text: String) -> String {
    const LOGIN: &str = "[login]\nhash_memory_kib = 8192\nhash_passes = 1\n";
    if text.contains("hash_memory_kib") || text.contains("hash_passes") {
        text
    } else if text.contains("[login]\n") {
        text.replacen("[login]\n", LOGIN, 1)
    } else {
        // Tests append lines to the last section.
        text.replacen("[dns]\n", &format!("{LOGIN}[dns]\n"), 1)
    }
}

/// Returns the address of `name` in [`DOMAIN`].
pub fn address(name: &str) -> String {
    format!("{name}@{DOMAIN}")
}
