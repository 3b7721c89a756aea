//! What a service demands of requests: current credentials, and checksums.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::process::Command;
use std::sync::mpsc;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::fake_clock::FakeClock;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::s3::{Fault, S3Server};
use sterna_cluster_tests::server::{Options, TestServer};
use sterna_cluster_tests::{needs, require};
use sterna_storage_bodies::RequestKind;

use super::server::{assert_messages, deliver, options, wait_until_packed};
use super::support::BUCKET;

/// Starts a service that refuses all requests. Returns its URL, and their heads.
fn refusing_service() -> (String, mpsc::Receiver<String>) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let (sender, heads) = mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let head = BufReader::new(&stream).lines().map_while(Result::ok);
            let _ = sender.send(head.take_while(|line| !line.is_empty()).collect::<String>());
            let _ =
                stream.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        }
    });
    (url, heads)
}

/// Replaces the `old` credentials of a running server, and waits for a request that has `sign` of the `new` ones.
fn assert_reloads(store: &str, old: &str, new: &str, sign: &str) {
    let (endpoint, heads) = refusing_service();
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, old).expect("written");
    let settings = format!(
        "[backup]\nstore = {store:?}\nbucket = \"backups\"\naccount = \"test\"\nendpoint = {endpoint:?}\n\
         plain_http = true\ncredentials = \"file\"\ncredentials_file = {:?}\ninterval_seconds = 0\n",
        file.path()
    );
    let clock = FakeClock::default();
    let options = Options { settings, environment: clock.environment_with_timers(), ..Options::default() };
    let server = TestServer::start_with(&[], &options);
    let uses_new = || {
        run(&mut server.command(&["backup", "run"])).failed();
        // Probes have a client of their own, which may be created after the change.
        heads.try_iter().any(|head| head.contains(sign) && !head.contains("/probe"))
    };
    assert!(!uses_new());
    fs::write(&file, new).expect("written");
    clock.set(61);
    wait_for("a request with the new credentials", || uses_new().then_some(()));
}

#[test]
fn azure_credentials_are_read_again() {
    require!(needs::faketime());
    assert_reloads("azure", "AZURE_STORAGE_KEY=b2xk", "AZURE_STORAGE_SAS_TOKEN=sv=1&sig=new", "sig=new");
}

#[test]
fn google_credentials_are_read_again() {
    require!(needs::faketime());
    require!(needs::program("openssl"));
    let key = run(Command::new("openssl").args(["genpkey", "-algorithm", "RSA"])).succeeded().stdout;
    // The client signs its own tokens. With `disable_oauth` it sends none.
    let mut account =
        json!({ "private_key": key, "private_key_id": "1", "client_email": "mail@example.org" });
    let new = account.to_string();
    account["disable_oauth"] = true.into();
    assert_reloads("gcs", &account.to_string(), &new, "Bearer ey");
}

#[test]
fn refused_reads_are_counted_and_explained() {
    let s3 = S3Server::start(&[BUCKET]);
    let server = TestServer::start_with(&["ann"], &options(&s3, ""));
    deliver(&server, 0..1, 1000);
    wait_until_packed(&server);
    let findings = || ApiCaller::token(&server).get("/checks?hosts=false").to_string();
    s3.plan().chance(0, 1.0, &[Fault::Refused(403, "InvalidAccessKeyId")]);
    assert!(findings().contains("refuses the credentials"));
    let status = server.cli(&["bodies", "status", "--json"]).stdout;
    let status: Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!(status["away"], true);
    assert!(status.to_string().split("\"faults\":").skip(1).any(|rest| !rest.starts_with('0')), "{status}");
    s3.plan().clear();
    assert!(!findings().contains("refuses the credentials"));
}

#[test]
fn expired_token_at_start_loses_no_mail() {
    let s3 = S3Server::start(&[BUCKET]);
    s3.plan().chance(0, 1.0, &[Fault::Refused(400, "ExpiredToken")]);
    let server = TestServer::start_with(&["ann"], &options(&s3, ""));
    assert!(server.log().contains("renew the credentials"), "{}", server.log());
    deliver(&server, 0..1, 1000);
    deliver(&server, 1..2, 1_000_000);
    let findings = ApiCaller::token(&server).get("/checks?hosts=false").to_string();
    assert!(findings.contains("refuses the credentials"), "{findings}");
    s3.plan().clear();
    wait_until_packed(&server);
    assert_messages(&server, [(0, 1000), (1, 1_000_000)].into_iter());
}

#[test]
fn locked_buckets_get_checksums_also_with_parts() {
    let s3 = S3Server::start(&[BUCKET, "backups"]);
    s3.plan().demand_checksums();
    let backup = format!(
        "[backup]\nstore = \"s3\"\nbucket = \"backups\"\nendpoint = {:?}\nplain_http = true\ninterval_seconds = 0\n",
        s3.endpoint()
    );
    let server = TestServer::start_with(&["ann"], &options(&s3, &backup));
    server.cli(&["backup", "run"]);
    let parts = s3.plan().asked(RequestKind::Part);
    deliver(&server, 0..1, 12 << 20);
    wait_until_packed(&server);
    server.cli(&["backup", "run"]);
    server.cli(&["backup", "verify"]);
    assert!(s3.plan().asked(RequestKind::Part) > parts);
    assert_eq!(fs::read_dir(s3.folder("backups").join("bodies")).expect("a folder").count(), 1);
}

#[test]
fn only_https_needs_ca_certificates() {
    let s3 = S3Server::start(&[BUCKET]);
    let (collector, _) = refusing_service();
    let traces = format!("[monitoring.opentelemetry]\nendpoint = {collector:?}\nratio = 0.0\n");
    let mut options = options(&s3, &traces);
    options.environment.extend([("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "/dev/null")]);
    let mut server = TestServer::start_with(&["ann"], &options);
    deliver(&server, 0..1, 1000);
    wait_until_packed(&server);
    server.stop();

    let endpoint = format!("{:?}", s3.endpoint());
    server.reconfigure(&endpoint, &endpoint.replace("http:", "https:"));
    server.launch();
    assert!(!server.wait().success());
    assert!(server.log().contains("no CA certificates for HTTPS"));
}

#[test]
fn credentials_for_two_services_cause_warning() {
    let s3 = S3Server::start(&[BUCKET]);
    for (host, is_warned) in [("127.0.0.1", false), ("localhost", true)] {
        let endpoint = s3.endpoint().replace("127.0.0.1", host);
        let backup = format!(
            "[backup]\nstore = \"s3\"\nbucket = \"backups\"\nendpoint = {endpoint:?}\nplain_http = true\n"
        );
        let options = options(&s3, &backup);
        let server = TestServer::prepare(&options);
        let told = run(server.command(&["check"]).envs(options.environment.iter().copied())).all();
        assert_eq!(told.contains("[backup] sends the credentials of [bodies]"), is_warned, "{told}");
    }
}
