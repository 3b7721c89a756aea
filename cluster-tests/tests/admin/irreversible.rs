//! A command that cannot be undone needs an answer on a terminal, or `--yes`.

use std::process::Command;

use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, TestServer, address};
use sterna_cluster_tests::{needs, require};

#[test]
fn script_destroys_nothing_without_yes() {
    let server = TestServer::start(&["ann", "bob"]);
    let bob = address("bob");
    server.cli(&["account", "delete", &bob]);
    for line in [
        format!("account purge {bob}"),
        format!("domain purge {DOMAIN}"),
        format!("domain delete-key {DOMAIN} rsa1"),
        "cluster remove 2".to_owned(),
        format!("spam forget {DOMAIN}"),
        format!("import forget {}", address("ann")),
        "webhook delete 1".to_owned(),
        format!("group delete {}", address("team")),
        format!("sieve delete {} rules", address("ann")),
        format!("domain delete-logo {DOMAIN}"),
        format!("account hold {} --release", address("ann")),
        "sync forget ldap".to_owned(),
        "region confirm 0123456789ab".to_owned(),
        "queue cancel --all".to_owned(),
        format!("quarantine delete 38M3ASWA0JFQCZ25 --domain {DOMAIN}"),
        "region cancel 38M3ASWA0JFQCZ25".to_owned(),
    ] {
        // An answer in a pipe does not count: the input of a script can be anything.
        let refusal = run_with(&mut server.command(&Vec::from_iter(line.split(' '))), b"y\n").failed().stderr;
        assert!(refusal.contains("confirm it with --yes"), "{line}: {refusal}");
    }
    server.cli(&["account", "undelete", &bob]);
}

#[test]
fn answer_on_terminal_decides_deletion() {
    require!(needs::program("script"));
    let server = TestServer::start(&["ann"]);
    server.cli(&["domain", "delete", DOMAIN, "--with-accounts"]);
    let sterna = server.command(&["domain", "purge", DOMAIN]);
    let words: Vec<_> = sterna.get_args().map(|word| word.to_string_lossy()).collect();
    let line = format!("{} {}", server.binary().display(), words.join(" "));
    let answer = |answer: &[u8]| run_with(Command::new("script").args(["-qec", &line, "/dev/null"]), answer);
    let asked = answer(b"n\n").failed().stdout;
    assert!(asked.contains("with all its accounts and their mail for good"), "{asked}");
    assert!(server.cli(&["domain", "list", "--deleted"]).stdout.contains(DOMAIN));
    answer(b"y\n").succeeded();
    run(&mut server.command(&["domain", "undelete", DOMAIN])).failed();
}
