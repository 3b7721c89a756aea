//! Certificates from a certificate authority: ordered with each kind of challenge, shared by the nodes of a
//! cluster, and renewed.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use sterna_cluster_tests::cluster::TestCluster;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for, wait_within};
use sterna_cluster_tests::knot::Knot;
use sterna_cluster_tests::pebble::{ACCOUNT, Pebble, PebbleOptions};
use sterna_cluster_tests::programs::{Run, run};
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, Service, TestServer};
use sterna_cluster_tests::{needs, require};

/// Lifetime of certificates. One day is long enough for tests that do not renew the certificate.
const LIFETIME_SECONDS: u64 = 24 * 60 * 60;
/// Timeout for a certificate to reach all nodes. The nodes read the stored certificates at least every
/// minute.
const SPREAD: Duration = Duration::from_secs(90);

fn authority(name_server: SocketAddr) -> PebbleOptions {
    PebbleOptions {
        http_port: free_port(),
        tls_port: free_port(),
        name_server,
        lifetime_seconds: LIFETIME_SECONDS,
        needs_account: false,
    }
}

fn name_server() -> NameServer {
    let names = NameServer::start();
    names.add_address(HOST_NAME, Ipv4Addr::LOCALHOST);
    names
}

/// Connects with OpenSSL, which requests `name` and checks the certificate against that name and `root`.
/// OpenSSL does not check the validity period, because some tests use short-lived certificates.
fn connect(server: &TestServer, service: Service, name: &str, root: &Path) -> Run {
    let mut client = Command::new("openssl");
    client.args(["s_client", "-verify_return_error", "-no_check_time", "-servername", name]);
    client.args(["-verify_hostname", name, "-CAfile"]).arg(root);
    if service == Service::Mx {
        client.args(["-starttls", "smtp"]);
    }
    run(client.arg("-connect").arg(format!("127.0.0.1:{}", server.port(service))))
}

/// Waits until the server has a certificate from the authority, and returns OpenSSL's description of that
/// certificate.
fn wait_for_certificate(server: &TestServer, name: &str, root: &Path) -> String {
    wait_within(SPREAD, "a certificate from the authority", || {
        let client = connect(server, Service::Imaps, name, root);
        client.status.success().then_some(client.stdout)
    })
}

#[test]
fn failed_order_is_reported_and_repeated() {
    require!(needs::pebble(), needs::program("openssl"));
    let names = name_server();
    let [wrong, reached] = [free_port(), free_port()];
    let pebble = Pebble::start(&PebbleOptions { http_port: reached, ..authority(names.address()) });
    let public = |port: u16| format!("[public]\nhttp = [\"127.0.0.1:{port}\"]\n");
    let settings = format!("{}[acme]\nenabled = true\n{}", public(wrong), pebble.settings());
    let options = Options { settings, without_certificate: true, ..Options::default() };
    let mut server = TestServer::start_with(&[], &options);
    let refused = wait_for("the failed order", || {
        server.log().lines().find(|line| line.contains("cannot get a certificate")).map(str::to_owned)
    });
    for part in [HOST_NAME, "(connection)", "open port 80 for everyone", "retry_s="] {
        assert!(refused.contains(part), "{refused}");
    }
    let is_missing = |server: &TestServer| {
        let metrics = server.get(Service::Monitoring, "/metrics").expect("the port is open").1;
        metrics.lines().any(|line| line == "sterna_certificate_expiry_timestamp_seconds 0")
    };
    assert!(is_missing(&server));
    let root = pebble.root();
    assert!(connect(&server, Service::Imaps, HOST_NAME, &root).failed().all().contains("self-signed"));

    let known = std::fs::read_to_string(server.configuration()).expect("a configuration");
    std::fs::write(server.configuration(), known.replace(&public(wrong), &public(reached))).expect("written");
    server.terminate();
    server.wait();
    server.run();
    wait_for_certificate(&server, HOST_NAME, &root);
    assert!(!is_missing(&server));
}

#[test]
fn cluster_shares_certificate_and_challenges() {
    require!(needs::pebble(), needs::program("openssl"));
    let names = name_server();
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let ports = [(); 3].map(|()| free_port());
    // The authority reaches only the last node, as can happen behind a load balancer.
    let pebble = Pebble::start(&PebbleOptions { http_port: ports[2], ..authority(names.address()) });
    let options = |place: usize| {
        let settings = format!(
            "[public]\nhttp = [\"127.0.0.1:{}\"]\n[bodies]\nfolder = {:?}\n[acme]\nenabled = true\n{}",
            ports[place],
            bodies.path(),
            pebble.settings()
        );
        Options { settings, without_certificate: true, ..Options::default() }
    };
    let cluster = TestCluster::start_each(&[], options);

    // The first order has failed, because the last node was not running yet. SIGHUP triggers another order.
    let root = pebble.root();
    cluster.nodes[0].reload();
    for node in &cluster.nodes {
        wait_for_certificate(node, HOST_NAME, &root);
        connect(node, Service::Mx, HOST_NAME, &root).succeeded();
    }
    let orders = pebble.log().matches("Issued certificate").count();
    assert_eq!(orders, 1, "only one node must order the certificate");
}

#[test]
fn certificate_is_renewed_and_survives_restart() {
    require!(needs::pebble(), needs::program("openssl"));
    let names = name_server();
    let https = free_port();
    let options = PebbleOptions { tls_port: https, lifetime_seconds: 30, ..authority(names.address()) };
    let pebble = Pebble::start(&options);
    let settings = format!(
        "[public]\nhttps = [\"127.0.0.1:{https}\"]\n[acme]\nenabled = true\nchallenge = \"tls-alpn-01\"\n{}",
        pebble.settings()
    );
    let options = Options { settings, without_certificate: true, ..Options::default() };
    let mut server = TestServer::start_with(&[], &options);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let root = folder.path().join("root.pem");
    std::fs::copy(pebble.root(), &root).expect("a writable folder");
    let certificate = |text: String| text.split("-----").nth(2).map(str::to_owned).expect("PEM");
    let current = |server: &TestServer| {
        certificate(connect(server, Service::Imaps, HOST_NAME, &root).succeeded().stdout)
    };
    let first = certificate(wait_for_certificate(&server, HOST_NAME, &root));
    wait_for("the renewal", || (current(&server) != first).then_some(()));
    let public_key = |encoded: String| {
        let file = folder.path().join("certificate.pem");
        std::fs::write(&file, format!("-----BEGIN CERTIFICATE-----{encoded}-----END CERTIFICATE-----\n"))
            .expect("a writable folder");
        run(Command::new("openssl").args(["x509", "-noout", "-pubkey", "-in"]).arg(file)).succeeded().stdout
    };
    assert_eq!(public_key(current(&server)), public_key(first.clone()));

    // With the authority stopped, the restarted server can only use the stored certificate.
    drop(pebble);
    server.kill();
    server.run();
    assert_ne!(current(&server), first);
}

#[test]
fn wildcard_certificate_is_ordered_by_dns_update() {
    require!(needs::knot(), needs::pebble(), needs::program("openssl"));
    let knot = Knot::start(DOMAIN);
    let pebble = Pebble::start(&PebbleOptions { needs_account: true, ..authority(knot.address()) });
    let folder = tempfile::tempdir().expect("a temporary folder");
    let account_key = folder.path().join("account.key");
    std::fs::write(&account_key, format!("{}\n", ACCOUNT.1)).expect("a writable folder");
    let settings = format!(
        "[acme]\nenabled = true\nchallenge = \"dns-01\"\ncontact = \"admin@{DOMAIN}\"\n\
         names = [\"{DOMAIN}\", \"*.{DOMAIN}\"]\naccount = \"{}\"\naccount_key_file = {account_key:?}\n{}\
         [acme.dns]\nserver = \"{}\"\nkey_file = {:?}\nwait_seconds = 0\n",
        ACCOUNT.0,
        pebble.settings(),
        knot.address(),
        knot.key()
    );
    let options = Options { settings, without_certificate: true, ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let root = pebble.root();
    for name in [DOMAIN, "imap.example.test"] {
        wait_for_certificate(&server, name, &root);
    }
    assert!(!server.log().contains("cannot delete the TXT record"), "{}", server.log());
}

#[test]
fn authority_can_ask_for_early_renewal() {
    require!(needs::pebble(), needs::program("openssl"));
    let names = name_server();
    let authority = authority(names.address());
    let pebble = Pebble::start(&authority).with_renewal_info();
    let port = authority.http_port;
    let settings =
        format!("[public]\nhttp = [\"127.0.0.1:{port}\"]\n[acme]\nenabled = true\n{}", pebble.settings());
    let server =
        TestServer::start_with(&[], &Options { settings, without_certificate: true, ..Options::default() });
    wait_for_certificate(&server, HOST_NAME, &pebble.root());
    pebble.suggest_renewal();
    server.reload();
    wait_for("the renewal", || (pebble.log().matches("Issued certificate").count() > 1).then_some(()));
    // The new certificate is due at once too, which must not cause a flood of orders.
    wait_for("the backoff", || server.log().contains("due for renewal already").then_some(()));
    assert_eq!(pebble.log().matches("Issued certificate").count(), 2);
}

#[test]
fn names_of_domains_are_ordered_once_in_dns() {
    require!(needs::pebble(), needs::program("openssl"));
    let [failing, early, late] =
        ["autoconfig", "autodiscover", "mta-sts"].map(|label| format!("{label}.{DOMAIN}"));
    let elsewhere = "autoconfig.second.test";
    let of_alias = "autodiscover.second.test";
    let names = name_server();
    for name in [failing.as_str(), early.as_str(), of_alias] {
        names.add_address(name, Ipv4Addr::LOCALHOST);
    }
    names.add_address(elsewhere, Ipv4Addr::new(127, 0, 0, 9));
    // The authority's name server lacks one name.
    let seen = name_server();
    for name in [early.as_str(), late.as_str(), of_alias] {
        seen.add_address(name, Ipv4Addr::LOCALHOST);
    }
    let authority = authority(seen.address());
    let pebble = Pebble::start(&authority);
    let settings = format!(
        "[public]\nhttp = [\"127.0.0.1:{}\"]\nhttps = [\"127.0.0.1:{}\"]\n[acme]\nenabled = true\n{}",
        authority.http_port,
        authority.tls_port,
        pebble.settings()
    );
    let name_server = Some(names.address());
    let options = Options { settings, name_server, without_certificate: true, ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    server.cli(&["domain", "add-name", "second.test", DOMAIN]);
    let root = pebble.root();
    for name in [HOST_NAME, early.as_str(), of_alias] {
        wait_for_certificate(&server, name, &root);
    }
    let is_logged = |message: &str, name: &str| {
        server.log().lines().any(|line| line.contains(message) && line.contains(name))
    };
    wait_for("the failed order", || is_logged("cannot get a certificate", &failing).then_some(()));
    assert!(!is_logged("ordering", &late) && !is_logged("ordering", elsewhere), "{}", server.log());

    names.add_address(&late, Ipv4Addr::LOCALHOST);
    server.reload();
    wait_for_certificate(&server, &late, &root);
    // A client that requests no name still gets the host's certificate.
    let mut client = Command::new("openssl");
    client.args([
        "s_client",
        "-verify_return_error",
        "-noservername",
        "-verify_hostname",
        HOST_NAME,
        "-CAfile",
    ]);
    run(client.arg(&root).arg("-connect").arg(format!("127.0.0.1:{}", server.port(Service::Imaps))))
        .succeeded();
}
