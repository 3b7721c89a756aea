//! Tests logins with passwords that an LDAP directory checks. The LDAP server is OpenLDAP.

use std::process::Command;
use std::time::Instant;

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::openldap::{BASE, OpenLdap, READER, READER_PASSWORD};
use sterna_cluster_tests::programs::run;
use sterna_cluster_tests::server::{Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

/// The hash of the password `outer word`, as Dovecot stores it.
pub(crate) const OUTER_HASH: &str = "{SHA512-CRYPT}$6$sterna$trv18bbzAccAEBg0/7Q9J5p2TSjUXJ0Hg069I1qe8ra/Zt207OQta3NEZAnoKykpnQQp/IAmwZ9TxrAcCHWlL1";

/// Logs in by IMAP, and returns the tagged response.
pub(crate) fn log_in(server: &TestServer, account: &str, password: &str) -> String {
    let mut wire = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    wire.expect("* OK");
    wire.send_line(&format!("t LOGIN {} \"{password}\"", address(account)));
    wire.expect_after("t ").pop().expect("a tagged line")
}

/// Starts a server with two accounts. The password of `ann` is only in the LDAP directory, and the password
/// of `bob` is stored in Sterna.
fn start(table: &str) -> TestServer {
    let server = TestServer::start_with(
        &["bob"],
        &Options { settings: format!("[[login.ldap]]\n{table}"), ..Options::default() },
    );
    server.cli(&["account", "add", &address("ann"), "--no-password"]);
    server
}

#[test]
fn ldap_directory_checks_passwords() {
    require!(needs::program("slapd"));
    let mut ldap = OpenLdap::start(&address("ann"), "ldap word");
    let began = Instant::now();
    // The first LDAP server in the list does not exist.
    let servers = format!("servers = [\"ldaps://localhost:1\", \"{}\"]\n", ldap.tls_url());
    let authority = format!("authority = {:?}\n", ldap.authority());
    let server = start(&format!("{servers}{authority}user = \"uid={{local}},ou=people,{BASE}\"\n"));
    assert!(log_in(&server, "ann", "ldap word").starts_with("t OK"));
    assert!(log_in(&server, "ann", "other word").contains("AUTHENTICATIONFAILED"));
    assert!(log_in(&server, "bob", PASSWORD).starts_with("t OK"));
    let failures = server.log().matches("LDAP server cannot check a password").count() as u64;
    assert!(failures <= 1 + began.elapsed().as_secs() / 60, "a failed server is asked once a minute");
    ldap.kill();
    assert!(log_in(&server, "ann", "third word").contains("UNAVAILABLE"), "expected a temporary error");
    assert!(log_in(&server, "ann", "ldap word").starts_with("t OK"), "the login must be cached");
    ldap.restart();
    assert!(log_in(&server, "ann", "third word").contains("AUTHENTICATIONFAILED"));
}

/// Starts a server that searches the LDAP directory, with this additional setting.
pub(crate) fn start_searching(ldap: &OpenLdap, setting: &str) -> TestServer {
    let password = ldap.authority().with_file_name("password");
    std::fs::write(&password, READER_PASSWORD).expect("a writable folder");
    start(&format!(
        "servers = [\"{}\"]\nauthority = {:?}\nsearch_base = \"{BASE}\"\nsearch_filter = \"(mail={{address}})\"\n\
         search_login = \"{READER}\"\nsearch_password_file = {password:?}\n{setting}\n",
        ldap.url(),
        ldap.authority()
    ))
}

#[test]
fn hash_in_ldap_directory_is_verified() {
    require!(needs::program("slapd"));
    // OpenLDAP cannot verify this kind of hash itself, so a bind would fail.
    let ldap = OpenLdap::start(&address("ann"), OUTER_HASH);
    let server = start_searching(&ldap, "hash_attribute = \"userPassword\"");
    assert!(log_in(&server, "ann", "outer word").starts_with("t OK"));
    assert!(log_in(&server, "ann", "other word").contains("AUTHENTICATIONFAILED"));
}

#[test]
fn ldap_user_is_found_by_search() {
    require!(needs::program("slapd"));
    let ldap = OpenLdap::start(&address("ann"), "ldap word");
    let server = start_searching(&ldap, "");
    assert!(log_in(&server, "ann", "ldap word").starts_with("t OK"));
    assert!(log_in(&server, "ann", "other word").contains("AUTHENTICATIONFAILED"));
}

#[test]
fn ldap_directory_is_added_and_removed_without_restart() {
    require!(needs::program("slapd"));
    let ldap = OpenLdap::start(&address("ann"), "ldap word");
    let server = TestServer::start(&["bob"]);
    server.cli(&["account", "add", &address("ann"), "--no-password"]);
    let mut session = LineClient::connect_tls(server.port(Service::Imaps), server.authority());
    session.expect("* OK");
    let mut ask = |command: &str| {
        session.send_line(&format!("t {command}"));
        let response = session.expect_after("t ").pop().expect("a tagged line");
        assert!(response.starts_with("t OK"), "{command}: {response}");
    };
    ask(&format!("LOGIN {} \"{PASSWORD}\"", address("bob")));
    let await_login = |expected: &str| {
        wait_for(expected, || log_in(&server, "ann", "ldap word").contains(expected).then_some(()));
    };
    await_login("AUTHENTICATIONFAILED");

    let file = ldap.authority().with_file_name("ldap.toml");
    let table = format!(
        "[[login.ldap]]\nservers = [\"{}\"]\ntls = \"off\"\nsearch_base = \"{BASE}\"\n\
         search_filter = \"(mail={{address}})\"\nsearch_login = \"{READER}\"\nsearch_password = \"{READER_PASSWORD}\"\n",
        ldap.url()
    );
    std::fs::write(&file, table).expect("a writable folder");
    let set = server.cli(&["config", "set", "--file", file.to_str().expect("UTF-8")]);
    await_login("t OK");
    assert!(log_in(&server, "ann", "other word").contains("AUTHENTICATIONFAILED"));
    ask("SELECT INBOX");

    let unset = server.cli(&["config", "unset", "login.ldap"]);
    // The directory still runs, and the login was cached.
    await_login("AUTHENTICATIONFAILED");
    ask("NOOP");
    for output in [set.stdout, set.stderr, unset.stdout, unset.stderr, server.log()] {
        assert!(!output.contains(READER_PASSWORD), "{output}");
    }
}

/// Creates an app password, and returns it.
pub(super) fn add_app_password(server: &TestServer, name: &str) -> String {
    let path = format!("/accounts/{}/app-passwords", address(name));
    let reply = ApiCaller::token(server).ok("POST", &path, &json!({ "name": "phone" }));
    reply["password"].as_str().expect("a password").to_owned()
}

#[test]
fn removed_directory_revives_no_credential() {
    require!(needs::program("slapd"));
    let ldap = OpenLdap::start(&address("ann"), "ldap word");
    let server = TestServer::start(&[]);
    let admin = ApiCaller::token(&server);
    let [ann, leaver] = ["ann", "leaver"].map(|name| {
        server.cli(&["account", "add", &address(name), "--no-password"]);
        add_app_password(&server, name)
    });
    // This login makes the server cache that no directory was ever configured.
    assert!(log_in(&server, "leaver", &leaver).starts_with("t OK"));
    server.cli(&["account", "role", &address("leaver"), "--whole-server"]);
    let token =
        admin.ok("POST", &format!("/accounts/{}/tokens", address("leaver")), &json!({ "name": "script" }));
    let token = format!("Authorization: Bearer {}\r\n", token["token"].as_str().expect("a token"));
    let table = json!({
        "servers": [ldap.url()], "tls": "off", "search_base": BASE, "search_filter": "(mail={address})",
        "search_login": READER, "search_password": READER_PASSWORD,
    });
    admin.ok("PATCH", "/config", &json!({ "set": { "login.ldap": [table] } }));
    let await_login = |name: &str, password: &str, expected: &str| {
        wait_for(expected, || log_in(&server, name, password).contains(expected).then_some(()));
    };
    await_login("ann", "ldap word", "t OK");
    let browser = ApiCaller::log_in_with(&server, &address("ann"), "ldap word");
    let status = |caller: &ApiCaller| caller.call("GET", "/session", &Value::Null).0;

    // The leaver has tried nothing while the directory was in use.
    server.cli(&["config", "unset", "login.ldap"]);
    await_login("ann", "ldap word", "AUTHENTICATIONFAILED");
    assert!(log_in(&server, "leaver", &leaver).contains("UNAVAILABLE"));
    assert_eq!([status(&ApiCaller::with_credentials(&server, token)), status(&browser)], [503, 401]);

    server.cli(&["config", "rollback"]);
    await_login("ann", &ann, "t OK");
    assert_eq!(status(&browser), 200);
    assert!(log_in(&server, "leaver", &leaver).starts_with("t NO"));

    server.cli(&["config", "unset", "login.ldap"]);
    await_login("ann", &ann, "UNAVAILABLE");
    let later =
        || log_in(&server, "ann", &add_app_password(&server, "ann")).starts_with("t OK").then_some(());
    wait_for("a login with a new app password", later);
    server.cli(&["account", "password", &address("ann"), "--generate"]);
    assert!(log_in(&server, "ann", &ann).starts_with("t OK"));
    assert!(log_in(&server, "leaver", &leaver).contains("UNAVAILABLE"));
}

#[test]
fn leaver_regains_nothing_by_move_or_restart() {
    require!(needs::program("slapd"));
    let ldap = OpenLdap::start(&address("other"), "ldap word");
    let mut server = start_searching(&ldap, "domains = [\"example.test\"]");
    server.cli(&["domain", "add", "archive.test"]);
    server.cli(&["account", "add", &address("moved"), "--no-password"]);
    let [ann, _] = ["ann", "moved"].map(|name| add_app_password(&server, name));
    server.cli(&["account", "rename", &address("moved"), "moved@archive.test"]);
    assert_eq!(
        ApiCaller::token(&server).get("/accounts/moved@archive.test/app-passwords")["items"],
        json!([])
    );

    server.restart_with("domains = [\"example.test\"]", "domains = [\"archive.test\"]");
    assert!(log_in(&server, "ann", &ann).contains("UNAVAILABLE"));
    server.cli(&["domain", "add", "plain.test"]);
    server.cli(&["account", "rename", &address("ann"), "ann@plain.test"]);
    assert_eq!(ApiCaller::token(&server).get("/accounts/ann@plain.test/app-passwords")["items"], json!([]));
}

#[test]
fn ldap_user_cannot_set_local_password() {
    require!(needs::program("slapd"), needs::program("curl"));
    let ldap = OpenLdap::start(&address("ann"), "ldap word");
    let server = start_searching(&ldap, "");
    let cookies = ldap.authority().with_file_name("cookies");
    let call = |method: &str, path: &str, csrf_token: &str, body: Value| -> Value {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--request", method, "--json", &body.to_string()]);
        curl.arg("--cookie").arg(&cookies).arg("--cookie-jar").arg(&cookies);
        curl.args(["--header", &format!("X-CSRF-Token: {csrf_token}")]);
        curl.arg(format!("http://127.0.0.1:{}/v1{path}", server.port(Service::Http)));
        serde_json::from_str(&run(&mut curl).succeeded().stdout).expect("a JSON response")
    };
    let session = call("POST", "/session", "", json!({ "login": address("ann"), "password": "ldap word" }));
    let csrf_token = session["csrf_token"].as_str().expect("the login succeeds");
    let change = json!({ "current": "ldap word", "new": "a password of my own" });
    let refusal = call("PUT", &format!("/accounts/{}/password", address("ann")), csrf_token, change);
    assert!(refusal["error"]["message"].to_string().contains("does not store the password"), "{refusal}");
    assert!(log_in(&server, "ann", "a password of my own").contains("AUTHENTICATIONFAILED"));
}

#[test]
fn excessive_ldap_responses_are_refused() {
    use std::io::{Read as _, Write as _};

    let sequence = |length: u32| [&[0x30, 0x84][..], &length.to_be_bytes()].concat();
    let deep: Vec<u8> = (0..100_000).rev().flat_map(|level| sequence(6 * level)).collect();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let url = format!("ldap://{}", listener.local_addr().expect("bound"));
    let server = start(&format!("servers = [\"{url}\"]\ntls = \"off\"\nuser = \"uid={{local}},{BASE}\"\n"));
    std::thread::spawn(move || {
        for response in [deep, sequence(u32::MAX)] {
            let (mut stream, _) = listener.accept().expect("a connection");
            // The server may close the connection at any point.
            let _ = stream.write_all(&response).and_then(|()| stream.read_to_end(&mut Vec::new()));
        }
    });
    for count in 1..=2 {
        assert!(log_in(&server, "ann", &format!("word {count}")).contains("UNAVAILABLE"));
        let is_logged = || server.log().matches("too large or nested too deeply").count() == count;
        wait_for("the warning", || is_logged().then_some(()));
    }
}
