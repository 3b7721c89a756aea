//! What the command line accepts and shows while a server is set up.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{DOMAIN, Options, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

#[test]
fn command_before_first_start_names_the_cause() {
    let server = TestServer::prepare(&Options::default());
    let error = run(&mut server.command(&["domain", "list"])).failed().stderr;
    assert!(error.starts_with("sterna: the server is not running"), "{error}");
}

#[test]
fn repeated_section_names_its_first_line() {
    let server = TestServer::prepare(&Options::default());
    let installed = include_str!("../../../helm/debian/sterna.toml");
    for (appended, expected) in [
        ("[server]\n[acme]\n", "is valid"),
        ("[acme]\n[server]\n[ acme ] # again\n", ":8: [acme]: this section already begins in line 6"),
        ("[acme.dns]\r\n[acme.dns]\r\n", ":7: [acme.dns]: this section already begins in line 6"),
        (
            "[policy]\nenabled = true\n[acme]\nenabled = false\nenabled=true",
            ":10: enabled: is already set in line 9",
        ),
    ] {
        fs::write(server.configuration(), [installed, appended].concat()).expect("written");
        let shown = run(&mut server.command(&["check", "--no-files"])).all();
        assert!(shown.contains(expected), "{shown}");
    }
}

#[test]
fn check_shows_right_form_and_ignored_settings() {
    let server = TestServer::prepare(&Options::default());
    for (text, expected) in [
        ("[public]\nhttps = 443\n", "write https = [\"[::]:443\"]"),
        ("[login]\ntrusted_networks = \"10.0.0.0/8\"\n", "write trusted_networks = [\"10.0.0.0/8\"]"),
        ("[public]\nconsole = true\n", "Warning: public.console is ignored: public.https is empty"),
        ("[backup]\nfolder = \"/backup\"\n", "Warning: backup.folder is ignored"),
    ] {
        fs::write(server.configuration(), text).expect("written");
        let shown = run(&mut server.command(&["check", "--no-files"])).all();
        assert!(shown.contains(expected), "{shown}");
    }
}

#[test]
fn check_refuses_switches_for_old_behaviour() {
    let server = TestServer::prepare(&Options::default());
    for (section, names) in [
        ("dkim", "first_keys_wait"),
        ("http", "strict_mail_access"),
        ("login", "confirm_changes end_with_given_password look_up_external_users tokens_gain_rights"),
        ("login", "temporary_password_skips_second_factor"),
        ("[login.oidc]", "client_ids_as_audience"),
        ("queue", "check_quotas"),
        ("smtp", "count_expanded_recipients forward_while_suspended notify_despite_forwarding_ban"),
        ("standby", "hold_overdue_mail"),
    ] {
        for name in names.split(' ') {
            fs::write(server.configuration(), format!("[{section}]\n{name} = true\n")).expect("written");
            let shown = run(&mut server.command(&["check"])).failed().stderr;
            assert!(shown.contains(name), "{shown}");
        }
    }
}

#[test]
fn check_finds_unusable_files_beside_running_server() {
    let server = TestServer::start(&["ann"]);
    server.cli(&["check", "--strict"]);
    let folder = server.configuration().parent().expect("a folder").to_owned();
    fs::write(folder.join("short"), "short").expect("written");
    let bucket =
        "[bodies]\nstore = \"s3\"\nbucket = \"a\"\nendpoint = \"http://127.0.0.1:1\"\nplain_http = true\n";
    let with_keys = format!("{bucket}credentials = \"file\"\ncredentials_file = FILE");
    for (text, expected) in [
        ("[push]\nauthority = FILE", "push.authority"),
        ("[webhooks]\nauthority = FILE", "webhooks.authority"),
        ("[import]\nauthority = FILE", "import.authority"),
        ("[cluster]\nsecret_file = FILE", "cluster.secret_file"),
        (with_keys.as_str(), "bodies.credentials_file"),
        ("[http]\ntoken_file = FILE", "http.token_file"),
    ] {
        let write = |file| fs::write(server.configuration(), text.replace("FILE", file)).expect("written");
        write("\"short\"");
        let shown = run(&mut server.command(&["check"])).failed().stderr;
        assert!(shown.contains(expected), "{shown}");
        write("\"absent\"");
        server.cli(&["check"]);
        let strict = run(&mut server.command(&["check", "--strict"]));
        assert_eq!(strict.status.success(), expected == "http.token_file", "{expected}: {}", strict.stderr);
    }
    assert!(!folder.join("absent").exists(), "a check creates no token");
}

#[test]
fn small_quota_needs_a_unit() {
    let server = TestServer::start(&["ann"]);
    let ann = address("ann");
    for (kind, name, quota, meant) in
        [("account", ann.as_str(), "5", "5GB"), ("domain", DOMAIN, "2048", "2048MB")]
    {
        let error = run(&mut server.command(&[kind, "set", name, "--quota", quota])).failed().stderr;
        assert!(error.contains(&format!("did you mean {meant}?")), "{error}");
    }
    for (quota, octets) in [("5B", 5), ("5kB", 5000), ("1000000", 1_000_000)] {
        server.cli(&["account", "set", &ann, "--quota", quota]);
        assert_eq!(ApiCaller::token(&server).get(&format!("/accounts/{ann}"))["quota_octets"], octets);
    }
}

#[test]
fn international_domain_is_shown_as_written() {
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    server.cli(&["domain", "add", "bücher.test"]);
    server.cli(&["domain", "add-name", "例え.test", "bücher.test"]);
    server.cli(&["account", "add", "ann@bücher.test", "--generate"]);
    server.cli(&["alias", "add", "info@bücher.test", "ann@bücher.test"]);
    for (command, expected) in [
        ("domain list", "bücher.test"),
        ("domain names", "例え.test"),
        ("domain show xn--bcher-kva.test", "bücher.test"),
        ("account list", "ann@bücher.test"),
        ("alias list bücher.test", "info@bücher.test"),
        ("domain list --json", "xn--bcher-kva.test"),
        ("domain dns bücher.test", "_dmarc.xn--bcher-kva.test."),
    ] {
        let shown = server.cli(&command.split(' ').collect::<Vec<_>>()).stdout;
        assert!(shown.contains(expected), "{command}: {shown}");
    }
    for list in ["domains", "accounts"] {
        let found = ApiCaller::token(&server).get(&format!("/{list}?search=B%C3%BCch"));
        assert_eq!(found["items"].as_array().map(Vec::len), Some(1), "{found}");
    }
}

#[test]
fn imported_dkim_key_keeps_record_and_stays_secret() {
    require!(needs::program("openssl"));
    let names = NameServer::start();
    let options = Options { name_server: Some(names.address()), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let file = server.configuration().with_file_name("mail.private");
    run(Command::new("openssl").args(["genrsa", "-out"]).arg(&file)).succeeded();
    let public = run(Command::new("openssl").args(["pkey", "-pubout", "-in"]).arg(&file)).succeeded().stdout;
    let public: String = public.lines().filter(|line| !line.starts_with('-')).collect();
    let add = ["domain", "add-key", DOMAIN, "mail", "--key-file", file.to_str().expect("a path")];
    run(server.command(&add).args(["--algorithm", "ed25519"])).failed();
    server.cli(&add);
    assert!(server.cli(&["domain", "dns", DOMAIN, "--json"]).stdout.contains(&format!("p={public}\"")));
    let recorded = server.cli(&["audit", "--json"]).stdout + &server.log();
    assert!(recorded.contains("private_key") && !recorded.contains("PRIVATE KEY"), "{recorded}");
}

#[test]
fn queue_fits_eighty_columns_with_whole_ids() {
    require!(needs::program("script"));
    let names = NameServer::start();
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    let options = Options {
        name_server: Some(names.address()),
        outbound_port: Some(free_port()),
        ..Options::default()
    };
    let server = TestServer::start_with(&[], &options);
    server.cli(&["alias", "add", &address("away"), "first.recipient@far.test,second.recipient@far.test"]);
    mail::deliver(&server, "away", "waits");
    let queue = ApiCaller::token(&server).get("/queue");
    let mut terminal = Command::new("script");
    terminal.args(["-qec", "stty cols 80; \"$STERNA\" queue list", "/dev/null"]).env("SHELL", "/bin/sh");
    let shown = run(terminal.env("STERNA", server.binary()).env("STERNA_CONFIG", server.configuration()))
        .succeeded()
        .stdout;
    for part in [queue["items"][0]["id"].as_str().expect("an id"), " ago ", "first.rec"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
}
