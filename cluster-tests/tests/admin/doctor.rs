//! Tests `sterna doctor` (its schedule, block lists and accepted findings), and `sterna domain publish` with
//! Knot DNS.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use serde_json::Value;
use sterna_cluster_tests::cluster::{TestCluster, refused};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, Service, TestServer};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// Runs a command with `--json`, and returns its output whatever its exit status is.
fn json(server: &TestServer, arguments: &[&str]) -> Value {
    let output = run(server.command(arguments).arg("--json"));
    serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{}", output.all()))
}

/// Returns the finding of a check.
fn finding(findings: &Value, check: &str) -> Value {
    let found = findings.as_array().into_iter().flatten().find(|one| one["check"] == check);
    found.unwrap_or_else(|| panic!("{check} in {findings:#}")).clone()
}

#[test]
fn doctor_checks_host_once_for_all_domains() {
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    server.cli(&["domain", "add", "second.test"]);
    let findings = json(&server, &["doctor"]);
    let of_host = |one: &&Value| one["subject"] == HOST_NAME && one["check"] == "SPF";
    assert_eq!(findings.as_array().into_iter().flatten().filter(of_host).count(), 1, "{findings:#}");
}

#[test]
fn spf_advice_follows_addresses_of_outgoing_mail() {
    let names = NameServer::start();
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    names.add_mx(DOMAIN, 10, HOST_NAME);
    let settings = "[proxy_protocol]\nnetworks = [\"10.0.0.9\"]\n".to_owned();
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let mut server = TestServer::start_with(&[], &options);
    let advice = server.cli(&["domain", "dns", DOMAIN]).all();
    assert!(advice.contains("outbound.public_addresses") && !advice.contains("\"v=spf1 mx -all"), "{advice}");
    names.add_text(DOMAIN, "v=spf1 mx -all");
    assert_eq!(finding(&json(&server, &["doctor"]), "sending addresses")["state"], "problem");

    let route = "[[outbound.route]]\ndomain = \"*\"\nsource_addresses = [\"192.0.2.11\"]\n[proxy_protocol]";
    server.restart_with("[proxy_protocol]", route);
    let advice = server.cli(&["domain", "dns", DOMAIN]).stdout;
    assert!(advice.contains("v=spf1 mx ip4:192.0.2.11 -all"), "{advice}");
    let findings = json(&server, &["doctor"]).to_string();
    assert!(findings.contains("does not allow 192.0.2.11, from which mail leaves"), "{findings}");
    assert!(!findings.contains("sending addresses"), "{findings}");
}

#[test]
fn doctor_alerts_weeks_before_token_expires() {
    require!(needs::faketime());
    let names = NameServer::start();
    let clock = FakeClock::default();
    let options = Options {
        name_server: Some(names.address()),
        environment: clock.environment(),
        ..Options::default()
    };
    let server = TestServer::start_with(&["ann"], &options);
    let ann = format!("ann@{DOMAIN}");
    server.cli(&["account", "role", &ann, "--domains", DOMAIN, "--mail-access"]);
    let add =
        |name: &str, days: &str| json(&server, &["account", "token", &ann, "--add", name, "--days", days]);
    let old = add("Entra", "90");
    let id = old["id"].as_str().expect("text");
    add("one task", "7");
    let on_day = |day: i64| {
        clock.set(day * 86_400);
        finding(&json(&server, &["doctor", "--store"])["findings"], "API tokens")
    };
    for day in [6, 59] {
        assert_eq!(on_day(day)["state"], "ok", "day {day}");
    }
    for (day, text, is_alert) in [
        (61, "days left: 29", false),
        (62, "`Entra` of ann@", false),
        (63, "days left: 27", true),
        (91, "has expired", true),
    ] {
        let found = on_day(day);
        assert!(found["text"].to_string().contains(text) && found["alert"] == is_alert, "{found:#}");
        assert!(found["cure"].to_string().contains(id), "{found:#}");
        assert_eq!(found["subject"], "server", "customers read the findings of domains");
    }
    add("Entra", "30");
    assert_eq!(on_day(92)["state"], "ok");
    assert_eq!(on_day(107)["state"], "problem");
    assert_eq!(on_day(152)["state"], "ok");
}

#[test]
fn administrators_get_lasting_problems_once_by_mail() {
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let mut server = TestServer::start_with(&["root", "ann", "bob"], &options);
    server.cli(&["domain", "add", "other.test"]);
    server.cli(&["account", "role", &format!("root@{DOMAIN}"), "--whole-server"]);
    server.cli(&["account", "role", &format!("ann@{DOMAIN}"), "--domains", DOMAIN]);
    let after_runs = |server: &TestServer, runs: usize| {
        for _ in 0..runs {
            assert!(json(server, &["doctor", "--store"])["started"].is_i64());
        }
        mail::wait_for_empty_queue(server);
        ["root", "ann", "bob"].map(|account| mail::count(server, account))
    };
    assert_eq!(after_runs(&server, 2), [0, 0, 0]);
    assert_eq!(after_runs(&server, 1), [1, 1, 0]);
    let all = mail::messages(&server, "root").remove(0);
    let own = mail::messages(&server, "ann").remove(0);
    for part in ["\nexample.test, MX: ", "\nexample.test, DMARC: "] {
        assert!(all.contains(part) && own.contains(part), "{part}: {all}{own}");
    }
    for part in ["other.test", "\nmx.example.test, "] {
        assert!(all.contains(part) && !own.contains(part), "{part}: {all}{own}");
    }

    server.kill();
    server.run();
    names.add_mx("other.test", 10, "elsewhere.test");
    assert_eq!(after_runs(&server, 3), [1, 1, 0], "a changed problem is not new");
    // The record comes and goes, and only its first return is reported.
    for _ in 0..2 {
        names.add_text("_dmarc.other.test", "v=DMARC1; p=reject");
        assert_eq!(after_runs(&server, 1), [2, 1, 0]);
        names.remove("_dmarc.other.test", "TXT");
        assert_eq!(after_runs(&server, 2), [2, 1, 0]);
    }
    let end = mail::messages(&server, "root").remove(1);
    assert!(
        end.contains("have ended:") && end.contains("other.test, DMARC") && !end.contains(", MX"),
        "{end}"
    );
    assert_eq!(after_runs(&server, 1), [3, 1, 0]);
}

#[test]
fn one_node_runs_doctor_at_two_and_alerts() {
    require!(needs::faketime());
    let names = NameServer::start();
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    let clock = FakeClock::default();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs().cast_signed();
    // Set the clock forward to the next 01:00 UTC.
    let offset = (3600 - now).rem_euclid(86_400);
    clock.set(offset);
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let options = Options {
        name_server: Some(names.address()),
        environment: clock.environment(),
        settings: format!("[doctor]\n[bodies]\nfolder = {:?}\n", bodies.path()),
        ..Options::default()
    };
    let cluster = TestCluster::start_with(&["root"], &options);
    let [first, second, third] = &cluster.nodes;
    first.cli(&["account", "role", &format!("root@{DOMAIN}"), "--whole-server"]);
    assert!(refused(first, &["doctor", "--last"]).contains("no result is stored yet"));

    clock.set(offset + 3600);
    let logged =
        |text: &str| cluster.nodes.iter().map(|node| node.log().matches(text).count()).sum::<usize>();
    wait_for("the daily run", || (logged("doctor finished") > 0).then_some(()));
    let last = json(second, &["doctor", "--last"]);
    let mx = finding(&last["findings"], "MX");
    assert!(mx["state"] == "problem" && last["alerts"] == 0 && last["node"].is_u64(), "{last:#}");
    // Three nodes send mail, and the mail host has one address.
    assert_eq!(finding(&last["findings"], "sending addresses")["state"], "unknown", "{last:#}");
    for check in ["quorum", "cluster", "versions", "sandbox"] {
        assert_eq!(finding(&last["findings"], check)["state"], "ok", "{last:#}");
    }
    // The first run releases its lease only after it has logged "doctor finished", so a second run may have
    // to wait.
    wait_for("a second run", || json(third, &["doctor", "--store"])["started"].as_i64());
    assert_eq!(logged("doctor finding persists"), 0);
    let last = json(first, &["doctor", "--store"]);
    let mx = finding(&last["findings"], "MX");
    assert!(mx["alert"] == true && mx["runs"] == 3, "{last:#}");
    assert_eq!(last["alerts"], logged("doctor finding persists"));
    let metric = format!("\nsterna_doctor_alerts {}\n", last["alerts"]);
    wait_for("the metric", || {
        second.get(Service::Monitoring, "/metrics").filter(|(_, page)| page.contains(&metric))
    });
    assert_eq!(logged("doctor finished"), 3);

    // Another node knows that the problems have been sent.
    assert!(json(second, &["doctor", "--store"])["started"].is_i64());
    mail::wait_for_empty_queue(second);
    assert_eq!(mail::count(second, "root"), 1);
}

#[test]
fn only_its_node_ends_problem_of_node() {
    require!(needs::program("smtp-sink"));
    let names = NameServer::start();
    let host = "closed.test";
    let port = free_port();
    names.add_address(host, Ipv4Addr::LOCALHOST);
    names.add_mx(host, 10, host);
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let cluster = TestCluster::start_each(&["root"], |place| {
        let own = if place == 1 { format!("outbound_domain = {host:?}\n") } else { String::new() };
        Options {
            name_server: Some(names.address()),
            outbound_port: Some(port),
            settings: format!("[doctor]\ndaily = false\n{own}[bodies]\nfolder = {:?}\n", bodies.path()),
            ..Options::default()
        }
    });
    let [first, second, _] = &cluster.nodes;
    first.cli(&["account", "role", &format!("root@{DOMAIN}"), "--whole-server"]);
    let notices_after_run = |node: &TestServer| {
        wait_for("a run", || json(node, &["doctor", "--store"])["started"].as_i64());
        mail::wait_for_empty_queue(node);
        let mut notices = mail::messages(node, "root");
        notices.retain(|notice| notice.contains("outgoing mail"));
        notices
    };
    let counts = [second, first, second, second, first].map(|node| notices_after_run(node).len());
    assert_eq!(counts, [0, 0, 0, 1, 1]);
    let _open = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    let notices = notices_after_run(second);
    assert!(notices.len() == 2 && notices[1].contains("have ended:"), "{notices:?}");
}

#[test]
fn listed_address_is_problem_until_accepted() {
    let names = NameServer::start();
    let code = |name: &str, code: [u8; 4]| names.add_address(name, code.into());
    code("2.0.0.127.list.test", [127, 0, 0, 2]);
    code("7.2.0.192.list.test", [127, 0, 0, 3]);
    code("8.2.0.192.list.test", [127, 255, 255, 254]);
    // A block list whose domain has expired may report every address as listed.
    for address in ["2.0.0.127", "1.0.0.127", "7.2.0.192"] {
        code(&format!("{address}.expired.test"), [127, 0, 0, 2]);
    }
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    names.add_mx("other.test", 10, HOST_NAME);
    let list = |zone| {
        format!("[[policy.dnsbl]]\nzone = \"{zone}\"\nlisted = [\"127.0.0.2-127.0.0.11\"]\nscore = 4\n")
    };
    let settings = format!(
        "public_addresses = [\"192.0.2.7\", \"192.0.2.8/31\"]\n[doctor]\noutbound_domain = \"other.test\"\n{}{}",
        list("list.test"),
        list("expired.test")
    );
    let mut server =
        TestServer::prepare(&Options { name_server: Some(names.address()), settings, ..Options::default() });
    server.direct_doctor_here();
    server.run();

    let last = json(&server, &["doctor", "--store"]);
    for (check, state) in [
        ("192.0.2.7 in list.test", "problem"),
        ("192.0.2.8 in list.test", "unknown"),
        ("192.0.2.9 in list.test", "ok"),
        ("127.0.0.1 in list.test", "ok"),
        ("192.0.2.7 in expired.test", "unknown"),
        ("outgoing mail", "ok"),
    ] {
        assert_eq!(finding(&last["findings"], check)["state"], state, "{check} in {last:#}");
    }
    let listed = finding(&last["findings"], "192.0.2.7 in list.test");
    let id = listed["id"].as_str().expect("text");
    assert!(run(&mut server.command(&["doctor"])).failed().stdout.contains(&format!("[{id}]")));
    server.cli(&["doctor", "--accept", id, "--note", "removal requested"]);
    assert!(server.cli(&["doctor"]).stdout.contains("accepted  192.0.2.7 in list.test"));
    assert!(server.cli(&["doctor", "--accepted"]).stdout.contains("removal requested"));

    code("7.2.0.192.list.test", [127, 0, 0, 4]);
    let changed = finding(&json(&server, &["doctor"]), "192.0.2.7 in list.test");
    assert_eq!(changed["accepted"], false);
    let id = changed["id"].as_str().expect("text");
    server.cli(&["doctor", "--accept", id]);
    server.cli(&["doctor"]);
    server.cli(&["doctor", "--reopen", id]);
    assert!(refused(&server, &["doctor"]).contains("1 problems"));
    assert!(refused(&server, &["doctor", "--accept", "0"]).contains("no finding has the id 0"));
}

/// A zone with records that Sterna did not create, and with one outdated record that Sterna did create.
const ZONE: &str = "@ 300 TXT \"site-verification=1\"\n@ 300 TXT \"v=spf1 mx -all\"\n@ 60 MX 30 old\n\
    _dmarc 60 TXT \"v=DMARC1; p=reject\"\n_smtp._tls 60 CNAME reports.example.\n\
    _imap._tcp 60 SRV 0 0 0 .\n_pop3s._tcp 60 SRV 0 1 1995 mx\n* 60 TXT \"v=spf1 ~all\"\n";

#[test]
fn publish_changes_only_own_records() {
    require!(needs::knot(), needs::program("kdig"));
    let knot = Knot::start_at((Ipv4Addr::LOCALHOST, free_port()).into(), DOMAIN, ZONE);
    let settings =
        format!("public_addresses = [\"192.0.2.7\"]\n[public]\nhttps = [\"127.0.0.1:{}\"]\n", free_port());
    let server = TestServer::start_with(
        &[],
        &Options { name_server: Some(knot.address()), settings, ..Options::default() },
    );
    let dig = |label: &str, kind: &str| {
        let mut kdig = Command::new("kdig");
        kdig.args(["@127.0.0.1", "-p", &knot.address().port().to_string(), "+noall", "+answer", "+tcp"]);
        let answer = run(kdig.arg(format!("{label}{DOMAIN}")).arg(kind)).succeeded().stdout;
        answer.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    let address = knot.address().to_string();
    let key = server.data().join("key");
    let publish = |domain: &str, flags: &[&str]| {
        let mut command = server.command(&["domain", "publish", domain, "--name-server", &address]);
        run(command.args(["--stage", "after", "--key-file"]).arg(&key).args(flags))
    };
    let soa = dig("", "SOA");
    let servers = dig("", "NS");
    fs::write(&key, "hmac-sha256:sterna:d3Jvbmc=").expect("written");
    assert!(publish(DOMAIN, &["--yes"]).failed().stderr.contains("refused an update"));
    // Convert the key file to CRLF, as Notepad saves it.
    let text = fs::read_to_string(knot.key()).expect("a key").replace('\n', "\r\n");
    fs::write(&key, format!("\u{feff}{text}")).expect("written");
    let diff = publish(DOMAIN, &["--dry-run"]).stdout;
    for line in [
        "- example.test. TXT \"v=spf1 mx -all\"",
        "+ example.test. TXT \"v=spf1 mx ip4:192.0.2.7 -all\"",
        "= example.test. MX 30 old.example.test.",
        "the name is a CNAME for reports.example.",
    ] {
        assert!(diff.contains(line), "{line} in {diff}\n{}", knot.log());
    }
    assert!(!diff.contains("_dmarc"), "{diff}");
    assert!(publish(DOMAIN, &[]).failed().stderr.contains("confirm with --yes"));
    assert_eq!(dig("", "SOA"), soa, "the zone must not change without --yes");

    publish(DOMAIN, &["--yes"]).succeeded();
    assert_eq!((dig("", "SOA"), dig("", "NS")), (soa.replace(" 1 3600", " 2 3600"), servers));
    for (label, kind, parts) in [
        (
            "",
            "TXT",
            &["300 IN TXT \"site-verification=1\"", "300 IN TXT \"v=spf1 mx ip4:192.0.2.7 -all\""][..],
        ),
        ("", "MX", &["10 mx.example.test.", "30 old.example.test."]),
        ("_dmarc.", "TXT", &["p=reject"]),
        ("_imap._tcp.", "SRV", &["0 0 0 ."]),
        ("_pop3s._tcp.", "SRV", &["0 1 995 mx.example.test."]),
        // The name had the record of the wildcard, and keeps its `~all`.
        ("mx.", "TXT", &["v=spf1 a ip4:192.0.2.7 ~all"]),
    ] {
        let found = dig(label, kind);
        let is_complete = parts.iter().all(|part| found.contains(part));
        assert!(is_complete && found.matches(" IN ").count() == parts.len(), "{found}");
    }
    let findings = json(&server, &["doctor"]);
    assert_eq!(finding(&findings, "DKIM rsa1")["state"], "ok");
    assert!(publish(DOMAIN, &[]).succeeded().stdout.contains("nothing to change"));

    server.cli(&["domain", "set", DOMAIN, "--mta-sts", "testing"]);
    publish(DOMAIN, &["--yes"]).succeeded();
    server.cli(&["domain", "set", DOMAIN, "--mta-sts", "enforce"]);
    let diff = publish(DOMAIN, &["--yes"]).succeeded().stdout;
    assert!(diff.contains("- _mta-sts.") && !diff.contains(" mta-sts."), "{diff}");
    assert!(dig("mta-sts.", "CNAME").ends_with("CNAME mx.example.test."));
    server.cli(&["domain", "add", "other.test"]);
    assert!(publish("other.test", &["--yes"]).failed().stderr.contains("refused a query for other.test"));
}

#[test]
fn outdated_tlsa_and_long_spf_are_problems() {
    require!(needs::knot());
    let address = (Ipv4Addr::LOCALHOST, free_port()).into();
    let options = Options { name_server: Some(address), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let findings = |records: &str| {
        let _knot = Knot::start_at(address, DOMAIN, records);
        json(&server, &["doctor"])
    };
    let tlsa = format!("TLSA of {HOST_NAME}");
    let terms = "a:other.example.test ".repeat(11);
    let old_key = "0".repeat(64);
    let before = findings(&format!(
        "_25._tcp.mx 60 TLSA 3 1 1 {old_key}\nother 60 A 192.0.2.1\n@ 60 TXT \"v=spf1 {terms}-all\"\n"
    ));
    assert!(finding(&before, "SPF")["text"].to_string().contains("more than ten lookups"), "{before:#}");
    let outdated = finding(&before, &tlsa);
    assert_eq!(outdated["state"], "problem");
    let record = outdated["cure"].as_str().and_then(|cure| cure.strip_prefix("publish ")).expect("a record");
    assert_eq!(finding(&findings(&format!("{record}\n")), &tlsa)["state"], "ok");

    let usual = server.cli(&["domain", "dns", DOMAIN]).stdout;
    let all = server.cli(&["domain", "dns", DOMAIN, "--all"]).stdout;
    let added = all.strip_prefix(&usual).expect("the usual records come first");
    assert!(
        added.starts_with(&format!("; {} ; optional", record.replace(" TLSA", " 3600 IN TLSA"))),
        "{all}"
    );
    assert!(!usual.contains("TLSA"), "{usual}");
}

#[test]
fn doctor_connects_as_servers_and_programs_do() {
    let names = NameServer::start();
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    let mut server =
        TestServer::prepare(&Options { name_server: Some(names.address()), ..Options::default() });
    server.direct_doctor_here();
    server.run();
    server.cli(&["domain", "add", DOMAIN]);
    let [mx, imaps, submissions] =
        [Service::Mx, Service::Imaps, Service::Submissions].map(|one| server.port(one));
    let configuration = fs::read_to_string(server.configuration()).expect("a configuration");
    // `sterna doctor` reads the changed configuration, while the running server keeps the configuration with
    // which it started.
    let check = |(old, new): (&str, &str), expected: [(&str, u16, &str, &str); 3]| {
        fs::write(server.configuration(), configuration.replace(old, new)).expect("written");
        let findings = json(&server, &["doctor"]);
        for (name, port, state, text) in expected {
            let found = finding(&findings, &format!("{name} at 127.0.0.1:{port}"));
            assert!(found["state"] == state && found["text"].to_string().contains(text), "{found:#}");
        }
    };
    let all = |state, text| {
        [
            ("STARTTLS", mx, state, text),
            ("IMAP", imaps, state, text),
            ("submission", submissions, state, text),
        ]
    };
    check(("", ""), all("ok", "valid certificate"));
    check(("\nauthority =", "\n# authority ="), all("problem", "invalid peer certificate"));
    // After a failed TLS handshake, the server stops offering STARTTLS to that client. The previous check
    // rejected the certificate, but that must not count as a failed handshake: STARTTLS must still be
    // offered.
    let mut expected = all("ok", "");
    expected[1] = ("IMAP", submissions, "problem", "the greeting is");
    check((&format!("imaps_port = {imaps}"), &format!("imaps_port = {submissions}")), expected);
}

#[test]
fn caa_of_parent_and_closed_port_are_problems() {
    require!(needs::knot());
    let address = (Ipv4Addr::LOCALHOST, free_port()).into();
    // Nothing listens at this port. The test uses it for both the mail hosts and the certificate authority.
    let closed = free_port();
    let settings = format!(
        "[doctor]\ndaily = false\noutbound_domain = \"other.test\"\n\
         [acme]\nenabled = true\nchallenge = \"tls-alpn-01\"\ndirectory = \"https://127.0.0.1:{closed}/\"\n\
         [public]\nhttps = [\"127.0.0.1:{}\"]\n",
        free_port()
    );
    let options = Options {
        name_server: Some(address),
        outbound_port: Some(closed),
        without_certificate: true,
        settings,
        ..Options::default()
    };
    let server = TestServer::start_with(&[], &options);
    let other = "other.test. 60 MX 10 other.test.\nother.test. 60 A 127.0.0.1\n";
    let forbidden = "example.test. 60 CAA 0 issue \";\"\n";
    for (records, state, text) in [
        (String::new(), "ok", "no record"),
        (forbidden.to_owned(), "problem", "of example.test allow no authority"),
        (
            format!("{forbidden}{HOST_NAME}. 60 CAA 0 iodef \"mailto:a@example.test\"\n"),
            "ok",
            "of mx.example.test",
        ),
    ] {
        let _knot = Knot::start_at(address, ".", &format!("{other}{records}"));
        let findings = json(&server, &["doctor"]);
        let found = finding(&findings, &format!("CAA for {HOST_NAME}"));
        assert!(found["state"] == state && found["text"].to_string().contains(text), "{found:#}");
        assert_eq!(finding(&findings, "outgoing mail")["state"], "problem", "{findings:#}");
    }
}

#[test]
fn doctor_reads_bodies_and_finds_damage() {
    let names = NameServer::start();
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let settings = format!("[bodies]\nfolder = {:?}\n", bodies.path());
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann"], &options);
    // A message of this length gets an object of its own at once.
    let mut random = StdRng::seed_from_u64(1);
    let text: String = (0..30_000).map(|_| format!("{:x}\r\n", random.random::<u128>())).collect();
    mail::command(
        &mut mail::log_in(&server, "ann"),
        &format!("APPEND INBOX {{{}+}}\r\n\r\n{text}", text.len() + 2),
    );
    let check = || finding(&json(&server, &["doctor", "--store"])["findings"], "bodies");
    assert_eq!(check()["state"], "ok");

    let folders = fs::read_dir(bodies.path()).expect("a folder").flatten();
    let objects = folders.filter_map(|folder| fs::read_dir(folder.path()).ok()).flatten().flatten();
    let object =
        objects.max_by_key(|object| object.metadata().expect("a file").len()).expect("an object").path();
    let damaged: Vec<u8> = fs::read(&object).expect("a file").iter().map(|octet| !octet).collect();
    fs::write(object, damaged).expect("a writable folder");
    let found = check();
    assert!(found["state"] == "problem" && found.to_string().contains("cannot be read"), "{found}");
}
