//! Runs the manual's commands to set up a server and a domain by hand. `sterna doctor` must then find no problem.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use sterna_cluster_tests::background::Background;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::virtual_network::Router;
use sterna_cluster_tests::{binary, needs, require};

const PAGE: &str = include_str!("../../../docs/start/installation.md");
const EXAMPLE: &str = include_str!("../../../node/sterna.example.toml");

/// An address from the range that is reserved for benchmarks (RFC 2544).
const ADDRESS: Ipv4Addr = Ipv4Addr::new(198, 18, 7, 1);

/// Returns the commands of the section "Set up by hand".
fn commands() -> Vec<&'static str> {
    let section =
        PAGE.split("\n## ").find(|section| section.starts_with("Set up by hand")).expect("the section");
    section.lines().filter(|line| line.starts_with("sterna ")).collect()
}

/// Returns a shell command that runs `line` with the configuration file `sterna.toml` in `folder`.
fn shell(line: &str, folder: &Path) -> Command {
    let mut shell = Command::new("sh");
    let line = line.replacen("sterna", "exec \"$0\"", 1);
    shell.args(["-c", &line]).arg(binary::sterna()).env("STERNA_CONFIG", folder.join("sterna.toml"));
    shell
}

#[test]
fn commands_of_manual_lead_to_green_doctor() {
    require!(needs::network_namespaces(), needs::knot());
    // Use a separate virtual host, on which the standard ports are free.
    let router = Router::start(&[ADDRESS]).expect("a virtual network");
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let configuration = EXAMPLE
        .replacen("# host_name =", "host_name =", 1)
        .replacen("\ndata = \"/var/lib/sterna\"", &format!("\ndata = {:?}", folder.join("data")), 1)
        .replacen("\nsecond_place = true", "\nsecond_place = false", 1)
        .replacen("\nservers = []", "\nservers = [\"127.0.0.1:53\"]", 1);
    fs::write(folder.join("sterna.toml"), configuration).expect("a writable folder");
    let [serve, domain, account, dns, doctor] = commands()[..] else { panic!("{:?}", commands()) };
    router.hosts()[0].run(|| {
        let typed = |line: &str| run(&mut shell(line, folder));
        let server = Background::start(&mut shell(serve, folder), folder);
        wait_for("the server", || server.log().contains("ready").then_some(()));
        typed(domain).succeeded();
        // Without a terminal the command cannot prompt for a password.
        typed(&format!("{account} --generate")).succeeded();
        let published = typed(dns).succeeded().stdout;

        // The DNS records that the machine's hosting provider would publish.
        let host =
            format!("mail.example.org. 60 A {ADDRESS}\n1.7.18.198.in-addr.arpa. 60 PTR mail.example.org.\n");
        let publish = |records: &str| Knot::start_at((Ipv4Addr::LOCALHOST, 53).into(), ".", records);
        let before = publish(&host);
        assert!(typed(doctor).failed().stdout.contains("problem   MX"));
        drop(before);
        let _after = publish(&(host + &published));
        assert!(typed(doctor).failed().stdout.contains("problem   recovery code"));
        let hint = typed("sterna cluster key").succeeded().stderr;
        typed(hint.lines().last().expect("a command").trim()).succeeded();
        let findings = wait_for("a doctor without problems", || {
            Some(typed(doctor)).filter(|run| run.status.success()).map(|run| run.stdout)
        });
        assert!(findings.contains("No problems; 0 checks without a result"), "{findings}");
        let texts =
            ["self-signed", "\nmail.example.org\n", "beside the bodies", "UnknownIssuer", "valid until"];
        assert_eq!(texts.map(|text| findings.matches(text).count()), [1, 1, 1, 0, 0], "{findings}");
    });
}
