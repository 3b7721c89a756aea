//! `sterna setup`, on a scratch machine with a network of its own.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use serde_json::Value;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::pebble::{Pebble, PebbleOptions};
use sterna_cluster_tests::programs::{Run, run_with};
use sterna_cluster_tests::scratch_machine::{DOWNLOADED, ScratchMachine};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::virtual_network::{Host, Router};
use sterna_cluster_tests::{binary, needs, require};

const README: &str = include_str!("../../../README.md");

/// Addresses from the range that is reserved for benchmarks (RFC 2544).
pub(super) const ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 7, 1);
const FAR_ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 7, 2);

/// The records that exist before the set-up: those of the machine, and of another mail system.
pub(super) const RECORDS: &str = "\
mail.example.org. 60 A 198.18.7.1
1.7.18.198.in-addr.arpa. 60 PTR mail.example.org.
far.test. 60 MX 10 mx.far.test.
far.test. 60 TXT \"v=spf1 mx -all\"
mx.far.test. 60 A 198.18.7.2
2.7.18.198.in-addr.arpa. 60 PTR mx.far.test.
";
const PASSWORD: &str = "correct-horse-battery";
const ALL: &str = "etc usr var";

pub(super) fn publish(records: &str) -> Knot {
    Knot::start_at((Ipv4Addr::LOCALHOST, 53).into(), ".", records)
}

/// Returns the `sterna` commands of the README's section "Run it". Setup runs without the Debian package here, and
/// installs the program itself; `.ci/check-package` runs it after the package.
fn readme_commands() -> Vec<String> {
    let section = README.split("\n## ").find(|section| section.starts_with("Run it")).expect("the section");
    let commands = section.lines().filter_map(|line| line.strip_prefix("sudo sterna "));
    commands.map(|arguments| format!("{DOWNLOADED} {arguments}")).collect()
}

/// Starts a certificate authority, and puts its CA certificates on the machine. Returns it with the flags for it.
pub(super) fn authority(machine: &ScratchMachine) -> (Pebble, String) {
    let pebble = Pebble::start(&PebbleOptions {
        http_port: 80,
        tls_port: 443,
        name_server: (Ipv4Addr::LOCALHOST, 53).into(),
        lifetime_seconds: 24 * 60 * 60,
        needs_account: false,
    });
    let certificates =
        [pebble.authority(), pebble.root()].map(|file| fs::read_to_string(file).expect("readable"));
    machine.run_with("cat > /run/ca.pem", &certificates.concat()).succeeded();
    let flags = format!("--acme-directory {} --acme-authority /run/ca.pem", pebble.directory());
    (pebble, flags)
}

fn document(machine: &ScratchMachine, line: &str) -> Value {
    serde_json::from_str(&machine.run(&format!("{line} --json")).succeeded().stdout)
        .expect("one JSON document")
}

#[test]
fn readme_leads_to_signed_mail_and_reply() {
    require!(needs::scratch_machine(), needs::knot(), needs::pebble(), needs::program("smtp-sink"));
    let router = Router::start(&[ADDRESS, FAR_ADDRESS]).expect("a virtual network");
    let commands = readme_commands();
    let [setup, doctor] = &commands[..] else { panic!("{commands:?}") };
    let program = binary::sterna();
    let far = &router.hosts()[1];
    router.hosts()[0].run(|| {
        let machine = ScratchMachine::start(program);
        let before = publish(RECORDS);
        let (_pebble, flags) = authority(&machine);
        let setup = format!("{setup} {flags} --accept-terms");
        let Run { stdout: shown, stderr: warnings, .. } =
            machine.run_with(&format!("umask 077; {setup} --password-stdin"), PASSWORD).succeeded();
        assert!(
            warnings.contains("ClamAV will not scan") && warnings.contains("rspamd will not"),
            "{warnings}"
        );
        for part in ["terms of service: ", "problem   MX", "console: https://mail.example.org/", "setpriv"] {
            assert!(shown.contains(part), "{part}: {shown}");
        }
        machine.run("curl -fsS --cacert /run/ca.pem https://mail.example.org/").succeeded();
        assert_eq!(machine.run("stat -c %U /var/lib/sterna/admin.token").stdout, "sterna\n");

        confirm_key(&machine, &shown);

        let records = shown.lines().filter(|line| line.contains(". 3600 IN "));
        let records = RECORDS.lines().chain(records).collect::<Vec<_>>().join("\n") + "\n";
        drop(before);
        let _after = publish(&records);
        // The signal only spares the test the wait for the server's next look at DNS.
        let process = shown.split("`kill ").nth(1).and_then(|rest| rest.split('`').next()).expect("an id");
        machine.run(&format!("grep -q 'Umask:.0077' /proc/{process}/status")).succeeded();
        machine.run(&format!("kill -HUP {process}")).succeeded();
        wait_for("a doctor without problems", || machine.run(doctor).status.success().then_some(()));
        let has_pages = || machine.run(doctor).stdout.matches("ok        https://auto").count() == 2;
        wait_for("the certificates of the pages", || has_pages().then_some(()));
        let error = machine.run("setpriv --reuid=65534 sterna doctor").failed().stderr;
        assert!(error.contains("with sudo"), "{error}");
        exchange_mail(&machine, far);
        repeat(&machine, &setup, process);
        repeat_after_removal(&machine);
    });
}

/// Checks that the key is outside the data folder, also after a rotation, and answers the doctor's questions.
fn confirm_key(machine: &ScratchMachine, shown: &str) {
    let key = || machine.run("cat /etc/sterna/key/cluster.key").succeeded().stdout;
    assert!(shown.contains(&key()) && shown.contains("backup.saved_key key-"), "{shown}");
    machine.run("sterna cluster key rotate").succeeded();
    assert!(!shown.contains(&key()));
    assert_eq!(machine.run("find /var/lib/sterna -type f -name 'cluster*key*'").succeeded().stdout, "");
    let hint = machine.run("sterna cluster key").succeeded().stderr;
    machine.run(hint.lines().last().expect("a command")).succeeded();
    machine.run("sterna config set backup.second_place no").succeeded();
}

fn exchange_mail(machine: &ScratchMachine, far: &Host) {
    let message = |from: &str, to: &str| {
        format!(
            "From: {from}\r\nTo: {to}\r\nSubject: hello\r\nDate: Mon, 4 Jan 2027 10:00:00 +0000\r\n\
             Message-ID: <1.{from}>\r\n\r\nIt works.\r\n"
        )
    };
    let sink = far.run(|| Sink::accepting(FAR_ADDRESS, 25));
    let curl = format!("curl -sS --cacert /run/ca.pem --user ann@example.org:{PASSWORD}");
    let send =
        format!("{curl} smtps://mail.example.org --mail-from ann@example.org --mail-rcpt eve@far.test -T -");
    machine.run_with(&send, &message("ann@example.org", "eve@far.test")).succeeded();
    let sent = sink.wait_for(1).remove(0);
    assert!(sent.contains("DKIM-Signature:") && sent.contains("d=example.org"), "{sent}");

    let mut reply = Command::new("curl");
    reply.args(["-sS", "--noproxy", "*", "--mail-from", "eve@far.test", "--mail-rcpt", "ann@example.org"]);
    reply.args(["-T", "-"]).arg(format!("smtp://{ADDRESS}/mx.far.test"));
    far.run(|| run_with(&mut reply, message("eve@far.test", "ann@example.org").as_bytes()).succeeded());
    let read = format!("{curl} 'imaps://mail.example.org/INBOX;MAILINDEX=1'");
    wait_for("the reply", || machine.run(&read).stdout.contains("From: eve@far.test").then_some(()));
}

/// Repeats the set-up: as it was, for a second domain, and after the server has stopped.
fn repeat(machine: &ScratchMachine, setup: &str, process: &str) {
    let installed = machine.changes("etc usr");
    let again = document(machine, setup);
    assert!(again["steps"].as_array().expect("steps").iter().all(|step| step["action"] == "keep"), "{again}");
    assert!(again["password_link"].is_null() && again["records"][0]["type"] == "MX", "{again}");
    let error = machine.run(&format!("{setup} --host-name mx.example.org")).failed().stderr;
    assert!(error.contains("overwrites nothing"), "{error}");

    // The mail of this domain is on the other machine.
    let in_use = machine.run("sterna setup --domain far.test --admin ida@far.test").succeeded().stdout;
    assert!(in_use.contains("1. Change no MX record yet") && !in_use.contains(" IN MX "), "{in_use}");
    machine.run("sterna domain delete far.test --with-accounts --yes").succeeded();
    machine.run("sterna domain purge far.test --yes").succeeded();

    let second = document(machine, "sterna setup --domain example.net --admin bob@example.net");
    let link = second["password_link"].as_str().expect("a link");
    assert!(link.starts_with("https://mail.example.org/"), "{link}");
    assert_eq!(document(machine, "sterna account role ann@example.org")["server"], true);
    let role = document(machine, "sterna account role bob@example.net");
    assert!(role["server"] == false && role["domains"][0] == "example.net", "{role}");

    machine.run(&format!("kill -KILL {process}")).succeeded();
    let is_free = || machine.run(&format!("{setup} --dry-run")).stdout.contains("server, in the background");
    wait_for("the end of the server", || is_free().then_some(()));
    assert!(document(machine, setup)["process"].is_u64());
    assert_eq!(machine.changes("etc usr"), installed);
}

/// Repeats the set-up of the second domain after its role, its account and the domain itself were taken away.
fn repeat_after_removal(machine: &ScratchMachine) {
    let setup = "sterna setup --domain example.net --admin bob@example.net";
    let administers = || machine.run("sterna account role").succeeded().stdout.contains("bob@example.net");
    for (removal, warning) in [
        ("account role bob@example.net --none", "revoked on purpose"),
        ("account delete bob@example.net --yes", "deleted on purpose"),
        ("domain delete example.net --with-accounts --yes", "deleted on purpose"),
    ] {
        machine.run(&format!("sterna {removal}")).succeeded();
        if removal.starts_with("domain") {
            machine.run("sterna domain purge example.net --yes").succeeded();
        }
        let error = machine.run_with(setup, "").failed().stderr;
        assert!(error.contains(warning) && error.contains("--grant-admin"), "{removal}: {error}");
        assert!(!administers(), "{removal}");
        machine.run(&format!("{setup} --grant-admin")).succeeded();
        assert!(administers(), "{removal}");
    }
}

#[test]
fn failed_order_is_shown_with_cause_and_next_try() {
    require!(needs::scratch_machine(), needs::knot(), needs::pebble());
    let router = Router::start(&[ADDRESS, FAR_ADDRESS]).expect("a virtual network");
    let program = binary::sterna();
    router.hosts()[0].run(|| {
        let machine = ScratchMachine::start(program);
        let _names = publish(RECORDS);
        let (_pebble, flags) = authority(&machine);
        // The name leads to the other machine, where nothing listens.
        let setup = format!(
            "{DOWNLOADED} setup --domain far.test --admin eve@far.test --host-name mx.far.test {flags} --accept-terms"
        );
        for _ in 0..2 {
            let warnings = document(&machine, &setup)["warnings"].to_string();
            assert!(warnings.contains("(connection)") && warnings.contains("The next try is on"), "{warnings}");
        }
        let shown = machine.run("sterna doctor").failed().stdout;
        assert!(shown.contains("certificate order for mx.far.test: failed"), "{shown}");
        assert!(!shown.contains("set [acme]"), "{shown}");
    });
}

#[test]
fn refused_setup_names_cause_and_changes_nothing() {
    require!(needs::scratch_machine(), needs::knot(), needs::pebble(), needs::program("smtp-sink"));
    let router = Router::start(&[ADDRESS]).expect("a virtual network");
    let program = binary::sterna();
    router.hosts()[0].run(|| {
        let machine = ScratchMachine::start(program);
        let untouched = machine.changes(ALL);
        let refused = |line: &str, cause: &str| {
            let error = machine.run_with(line, "short\n").failed().stderr;
            assert!(error.contains(cause), "{line}: {error}");
            assert_eq!(machine.changes(ALL), untouched, "{line}");
        };
        let setup = format!("{DOWNLOADED} setup --domain example.org --admin ann@example.org");
        refused(&format!("setpriv --reuid=65534 {setup}"), "needs root");
        refused(&format!("{DOWNLOADED} setup --domain example.org"), "add --admin");
        refused(&setup, "DNS does not work");

        let _names = publish(RECORDS);
        let (pebble, flags) = authority(&machine);
        refused(&format!("{setup} {flags} --host-name mx.example.org"), "`mx.example.org. IN A ");
        refused(&format!("{setup} --acme-directory {}", pebble.directory()), "cannot reach the certificate");
        refused(&format!("{setup} {flags}"), "--accept-terms");
        refused(&format!("{setup} --no-acme --password-stdin"), "at least 12 characters");
        let outsider = format!("{DOWNLOADED} setup --domain example.org --admin eve@far.test --no-acme");
        refused(&outsider, "not an address in example.org");

        let planned = document(&machine, &format!("{setup} {flags} --dry-run"));
        assert!(
            planned["terms_of_service"].is_string() && planned["steps"][0]["action"] == "create",
            "{planned}"
        );
        assert_eq!(machine.changes(ALL), untouched);

        machine.run("smtp-sink -u root 127.0.0.1:25 10 >/dev/null 2>&1 &").succeeded();
        wait_for("the other server", || std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, 25)).ok());
        refused(&format!("{setup} --no-acme"), "smtp-sink");
    });
}

/// Stands in for systemd and apt, which a scratch machine lacks. Only ClamAV can be installed; it has one signature.
const SYSTEM: &str = r#"set -e
mkdir -p /run/systemd/system /run/clamav /usr/local/sbin
chown clamav /run/clamav
echo 'Sterna.Test:0:*:6d616c776172652d6d61726b' > /var/lib/clamav/test.ndb
echo 'MemTotal: 8000000 kB' > /run/meminfo
mount --bind /run/meminfo /proc/meminfo
cd /usr/local/sbin
printf '#!/bin/sh\necho "$*" >> /run/apt.log\ncase "$*" in *rspamd) echo no such package >&2; exit 100; esac\n' > apt-get
cat > systemctl <<'END'
#!/bin/sh
case "$*" in
restart*clamav-daemon) clamd >/dev/null 2>&1 ;;
'start sterna') setpriv --reuid=sterna --regid=sterna --init-groups --inh-caps=+net_bind_service \
    --ambient-caps=+net_bind_service sterna serve >/run/sterna.log 2>&1 & ;;
esac
END
chmod +x apt-get systemctl"#;

#[test]
fn setup_brings_filters_that_can_be_installed() {
    require!(needs::scratch_machine(), needs::knot(), needs::program("clamd"));
    let router = Router::start(&[ADDRESS]).expect("a virtual network");
    let program = binary::sterna();
    router.hosts()[0].run(|| {
        let machine = ScratchMachine::start(program);
        let _names = publish(RECORDS);
        machine.run(SYSTEM).succeeded();
        let setup = format!("{DOWNLOADED} setup --domain example.org --admin ann@example.org --no-acme");
        let installs = |flags: &str| {
            machine.run(&format!("{setup} {flags}")).succeeded().stdout.matches("  install ").count()
        };
        assert_eq!([installs("--dry-run"), installs("--dry-run --no-rspamd --no-clamd")], [2, 0]);
        machine.run("test ! -e /run/apt.log").succeeded();

        let warnings = machine.run_with(&format!("{setup} --password-stdin"), PASSWORD).succeeded().stderr;
        assert!(warnings.contains("rspamd will not") && warnings.contains("no such package"), "{warnings}");
        assert_eq!(
            machine.run("grep ^StreamMaxLength /etc/clamav/clamd.conf").stdout,
            "StreamMaxLength 51M\n"
        );
        let send = format!(
            "curl -sSk --user ann@example.org:{PASSWORD} smtps://127.0.0.1 --mail-from ann@example.org \
             --mail-rcpt ann@example.org -T -"
        );
        machine.run_with(&send, "From: ann@example.org\r\n\r\nIt works.\r\n").succeeded();
        machine.run_with(&send, "From: ann@example.org\r\n\r\nmalware-mark\r\n").failed();
        assert_eq!(installs(""), 0, "a server that has a configuration gets no further filter");
    });
}
