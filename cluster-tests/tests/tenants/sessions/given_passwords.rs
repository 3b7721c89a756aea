//! What ends or pauses with a password that its user has not chosen.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::dav_client::DavClient;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use super::steps::{QUICK_LOGINS, add_account, at, text, with_token};
use crate::support::jmap_objects::{all, update};
use crate::support::mail;
use crate::support::second_factor::add_second_factor;

const OWN: &str = "a password of my own";
/// The script with the rules of My account.
const CONSOLE_SCRIPT: &str = "Sterna console";
const ALL: [&str; 7] =
    ["recovery address", "app password", "token", "folder", "calendar", "forwarding", "Bcc"];

/// Returns a server, a caller with the admin token, and a helpdesk without mail access.
fn start(login: &str) -> (TestServer, ApiCaller, ApiCaller) {
    let public = format!("[public]\ndav = true\nhttps = [\"127.0.0.1:{}\"]\n", free_port());
    let settings = format!("{QUICK_LOGINS}{login}{public}host_name = \"mail.example.test\"\n");
    let server = TestServer::start_with(&["help", "bob"], &Options { settings, ..Options::default() });
    server.cli(&["domain", "set", DOMAIN, "--password-reset"]);
    server.cli(&["domain", "add", "home.test"]);
    let admin = ApiCaller::token(&server);
    admin.ok("PUT", &at("help", "/role"), &json!({ "domains": [DOMAIN], "mail_access": false }));
    let helpdesk = ApiCaller::log_in(&server, &address("help"));
    (server, admin, helpdesk)
}

fn change_password(server: &TestServer, name: &str, current: &str, new: &str) {
    // The account may have a role.
    let session = ApiCaller::log_in_by_link(server, &address(name));
    session.ok("PUT", &at(name, "/password"), &json!({ "current": current, "new": new }));
}

fn opens(server: &TestServer, name: &str, password: &str) -> bool {
    let client = DavClient::with_password(server, name, password);
    client.propfind(&client.principal(), 0, "<d:displayname/>").status == 207
}

/// One of each kind of lasting access to an account.
struct Access {
    name: &'static str,
    app_password: String,
    token: ApiCaller,
    /// Has an app password from the admin token, which does not depend on the password.
    jmap: JmapClient,
}

impl Access {
    fn set_up(server: &TestServer, name: &'static str, password: &str) -> Self {
        let help = address("help");
        let home = format!("{name}@home.test");
        server.cli(&["alias", "add", &home, &help]);
        let session = ApiCaller::log_in_with(server, &address(name), password);
        let send = |method: &str, rest: &str, body: Value| session.ok(method, &at(name, rest), &body);
        send("POST", "/recovery-address", json!({ "address": home, "password": password }));
        send("PUT", "/shares", json!({ "mailbox": "INBOX", "with": help, "rights": "lrp" }));
        let calendar = text(&send("GET", "/collections", Value::Null)["items"][0]["id"]);
        send("PUT", &format!("/collections/{calendar}/shares"), json!({ "with": help, "level": "delegate" }));
        send("PATCH", "/filter", json!({ "forwarding": { "to": [help], "keep_copy": true } }));
        server.cli(&["account", "role", &address(name), "--domains", DOMAIN, "--mail-access"]);
        let codes = add_second_factor(&session, name, &json!({ "password": password }));
        let new = |index: usize| json!({ "name": "One", "password": password, "code": codes[index] });
        let app_password = text(&send("POST", "/app-passwords", new(0))["password"]);
        let scanner =
            ApiCaller::token(server).ok("POST", &at(name, "/app-passwords"), &json!({ "name": "Scanner" }));
        let jmap =
            JmapClient::log_in_with(server, &address(name), &text(&scanner["password"])).expect("a login");
        let identity = text(&all(&jmap, "Identity")[0]["id"]);
        assert_eq!(update(&jmap, "Identity", &identity, json!({ "bcc": [{ "email": help }] })), Ok(()));
        let access =
            Self { name, jmap, app_password, token: with_token(server, &send("POST", "/tokens", new(1))) };
        assert_eq!(access.remaining(server), ALL);
        access
    }

    fn remaining(&self, server: &TestServer) -> Vec<&'static str> {
        let shown = |rest: &str| ApiCaller::token(server).get(&at(self.name, rest)).to_string();
        let remains = [
            shown("/recovery-address").contains("@home.test"),
            opens(server, self.name, &self.app_password),
            self.token.call("GET", "/domains", &Value::Null).0 == 200,
            shown("/shares").contains("help@"),
            shown("/collections").contains("help@"),
            shown("/filter").contains("help@"),
            json!(all(&self.jmap, "Identity")).to_string().contains("help@"),
        ];
        ALL.into_iter().zip(remains).filter_map(|(kind, remains)| remains.then_some(kind)).collect()
    }
}

#[test]
fn helpdesk_keeps_nothing_after_first_password() {
    require!(needs::program("python3"));
    let (server, admin, helpdesk) = start("");
    for name in ["changed", "linked", "reset", "repeated"] {
        add_account(&helpdesk, name);
        if name == "repeated" {
            change_password(&server, name, PASSWORD, PASSWORD);
        }
        let access = Access::set_up(&server, name, PASSWORD);
        server.cli(&["account", "share", &address(name), "--with", &address("bob")]);
        server.cli(&["calendar", "share", &address(name), "--with", &address("bob"), "--level", "read"]);
        match name {
            "linked" => {
                let path = text(&admin.ok("POST", &at(name, "/password-link"), &Value::Null)["path"]);
                assert_eq!(
                    admin.send_to("POST", &path, "password=my+new+password&repeated=my+new+password").0,
                    200
                );
            }
            "reset" => drop(admin.ok("PATCH", &at(name, ""), &json!({ "password": OWN }))),
            _ => change_password(&server, name, PASSWORD, OWN),
        }
        assert_eq!(access.remaining(&server), [""; 0], "{name}");
        // What the admin token has made does not depend on the password.
        for list in ["/shares", "/collections"] {
            assert!(admin.get(&at(name, list)).to_string().contains("bob@"), "{name} {list}");
        }
    }
}

#[test]
fn only_given_passwords_take_access_along() {
    require!(needs::program("python3"));
    let (server, admin, helpdesk) = start("");
    let access = Access::set_up(&server, "bob", PASSWORD);
    change_password(&server, "bob", PASSWORD, OWN);
    assert_eq!(access.remaining(&server), [""; 0]);
    let paused = admin.get(&at("bob", "/paused"))["items"].take();
    for item in paused.as_array().expect("a list") {
        admin.ok("POST", &at("bob", "/paused"), &json!({ "id": item["id"], "confirm": true }));
    }
    assert_eq!(access.remaining(&server), ["folder", "calendar", "forwarding", "Bcc"]);

    add_account(&admin, "cid");
    change_password(&server, "cid", PASSWORD, OWN);
    let access = Access::set_up(&server, "cid", OWN);
    change_password(&server, "cid", OWN, "another one of my own");
    assert_eq!(access.remaining(&server), ALL);

    add_account(&helpdesk, "ann");
    change_password(&server, "ann", PASSWORD, OWN);
    let access = Access::set_up(&server, "ann", OWN);
    change_password(&server, "ann", OWN, "another one of my own");
    assert_eq!(access.remaining(&server), ALL[1..], "the helpdesk may have made the first change");
    admin.ok("PATCH", &at("ann", ""), &json!({ "password": PASSWORD }));
    change_password(&server, "ann", PASSWORD, OWN);
    assert_eq!(access.remaining(&server), ALL[1..]);
}

fn start_with_backups(folder: &tempfile::TempDir) -> (TestServer, ApiCaller, ApiCaller) {
    start(&format!(
        "[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n",
        folder.path().join("backups")
    ))
}

#[test]
fn restore_returns_nothing_of_given_password() {
    require!(needs::program("python3"));
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (server, admin, helpdesk) = start_with_backups(&folder);
    for name in ["restored", "undeleted"] {
        let account = address(name);
        add_account(&helpdesk, name);
        let mut access = Access::set_up(&server, name, PASSWORD);
        server.cli(&["backup", "run"]);
        change_password(&server, name, PASSWORD, OWN);
        server.cli(&["account", "delete", &account, "--yes"]);
        if name == "undeleted" {
            server.cli(&["account", "undelete", &account]);
        }
        server.cli(&["backup", "restore", "--skip-erasures", "--account", &account]);
        let phone = admin.ok("POST", &at(name, "/app-passwords"), &json!({ "name": "Phone" }));
        access.jmap = JmapClient::log_in_with(&server, &account, &text(&phone["password"])).expect("a login");
        assert_eq!(access.remaining(&server), [""; 0], "{name}");
    }
}

#[test]
fn restore_omits_bcc_that_user_has_ended() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (server, admin, _) = start_with_backups(&folder);
    let log_in = |name: &str| {
        let phone = admin.ok("POST", &at(name, "/app-passwords"), &json!({ "name": "Phone" }));
        JmapClient::log_in_with(&server, &address(name), &text(&phone["password"])).expect("a login")
    };
    let names = ["closed-given", "closed-own", "purged-given", "purged-own", "purged-same"];
    for name in names {
        add_account(&admin, name);
        let jmap = log_in(name);
        let identity = text(&all(&jmap, "Identity")[0]["id"]);
        let help = json!([{ "email": address("help") }]);
        let change = json!({ "bcc": help, "replyTo": help, "textSignature": "Regards" });
        assert_eq!(update(&jmap, "Identity", &identity, change), Ok(()));
    }
    server.cli(&["backup", "run"]);
    let returns_bcc = |name: &str, is_purged: bool| {
        let account = address(name);
        server.cli(&["account", "delete", &account, "--yes"]);
        if is_purged {
            server.cli(&["account", "purge", &account, "--yes"]);
        }
        server.cli(&["backup", "restore", "--skip-erasures", "--account", &account]);
        let identities = json!(all(&log_in(name), "Identity")).to_string();
        assert!(identities.contains("Regards"), "{identities}");
        identities.contains("help@")
    };
    for name in names {
        let was_given = name.ends_with("given");
        if name != "purged-same" {
            let change = json!({ "current": PASSWORD, "new": OWN, "was_given": was_given });
            ApiCaller::log_in(&server, &address(name)).ok("PUT", &at(name, "/password"), &change);
            // After this reset, the password's origin no longer shows what the user has said.
            admin.ok("PATCH", &at(name, ""), &json!({ "password": "a third long password" }));
        }
        assert_eq!(returns_bcc(name, name.starts_with("purged")), !was_given, "{name}");
    }
    admin.ok("PATCH", &at("purged-given", ""), &json!({ "password": OWN }));
    assert!(!returns_bcc("purged-given", false), "a second restore");
}

#[test]
fn request_under_way_ends_with_given_password() {
    let (server, admin, helpdesk) = start("");
    let help = address("help");
    for (name, method, rest, body) in [
        ("ann", "PUT", "/shares", json!({ "mailbox": "INBOX", "with": help, "rights": "lr" })),
        ("cid", "PATCH", "/filter", json!({ "forwarding": { "to": [help], "keep_copy": true } })),
    ] {
        add_account(&helpdesk, name);
        let session = ApiCaller::log_in(&server, &address(name));
        let path = at(name, rest);
        let body = body.to_string();
        let mut wire = LineClient::connect(server.port(Service::Http));
        wire.send_line(&format!(
            "{method} /v1{path} HTTP/1.1\r\nHost: localhost\r\n{}Content-Type: application/json\r\n\
             Expect: 100-continue\r\nContent-Length: {}\r\n",
            session.credentials,
            body.len()
        ));
        wire.expect("HTTP/1.1 100");
        change_password(&server, name, PASSWORD, OWN);
        wire.send(body.as_bytes());
        wire.expect_after("HTTP/1.1 ");
        assert!(!admin.get(&path).to_string().contains("help@"), "{path}");
    }
}

#[test]
fn user_ends_access_of_second_given_password() {
    require!(needs::program("python3"));
    let (server, admin, helpdesk) = start("");
    let second = "the helpdesk's second one";
    add_account(&helpdesk, "ann");
    change_password(&server, "ann", PASSWORD, second);
    let access = Access::set_up(&server, "ann", second);
    server.cli(&["account", "share", &address("ann"), "--with", &address("bob")]);
    let session = ApiCaller::log_in_by_link(&server, &address("ann"));
    session.ok("PUT", &at("ann", "/password"), &json!({ "current": second, "new": OWN, "was_given": true }));
    let jmap = JmapClient::log_in_with(&server, &address("ann"), OWN).expect("a login");
    assert_eq!(Access { jmap, ..access }.remaining(&server), [""; 0]);
    assert!(admin.get(&at("ann", "/shares")).to_string().contains("bob@"));
    session.ok(
        "PUT",
        &at("ann", "/shares"),
        &json!({ "mailbox": "INBOX", "with": address("help"), "rights": "lr" }),
    );
}

#[test]
fn all_scripts_pause_with_given_password() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (server, admin, helpdesk) = start_with_backups(&folder);
    let put = |owner: &str, name: &str, script: &str, options: &[&str]| {
        let file = folder.path().join("script");
        std::fs::write(&file, script).expect("written");
        server.cli(&[&["sieve", "put", owner, name, file.to_str().expect("a path")], options].concat());
    };
    let script = "require \"editheader\"; addheader \"Reply-To\" \"spy@out.test\";";
    let has_field = |name: &str| {
        mail::deliver(&server, name, "news");
        mail::wait_for_empty_queue(&server);
        let news = mail::messages(&server, name).into_iter().rfind(|one| one.contains("Subject: news"));
        news.expect("the message").contains("spy@out.test")
    };
    put(DOMAIN, "all", "require \"include\"; include :personal :optional \"extra\";", &["--activate"]);
    let names = ["active", "included", "saved", "restored", "undeleted"];
    for name in names {
        add_account(&helpdesk, name);
        let own = match name {
            "included" | "undeleted" => "extra",
            "saved" => CONSOLE_SCRIPT,
            _ => "main",
        };
        let session = ApiCaller::log_in(&server, &address(name));
        session.ok(
            "PUT",
            &at(name, &format!("/scripts/{}", own.replace(' ', "%20"))),
            &json!({ "text": script }),
        );
        if own != "extra" {
            server.cli(&["sieve", "activate", &address(name), own]);
        }
        assert!(has_field(name), "{name}");
    }
    server.cli(&["backup", "run"]);
    for name in names {
        let change = json!({ "current": PASSWORD, "new": OWN, "was_given": name == "active" });
        ApiCaller::log_in(&server, &address(name)).ok("PUT", &at(name, "/password"), &change);
    }
    admin.ok("PATCH", &at("saved", "/filter"), &json!({ "rules": [] }));
    for name in ["restored", "undeleted"] {
        server.cli(&["account", "delete", &address(name), "--yes"]);
    }
    server.cli(&["backup", "restore", "--account", &address("restored")]);
    server.cli(&["account", "undelete", &address("undeleted")]);
    for name in names {
        admin.ok("PATCH", &at(name, ""), &json!({ "password": PASSWORD }));
    }
    assert_eq!(names.into_iter().filter(|name| has_field(name)).collect::<Vec<_>>(), [""; 0]);

    // The user can put a script in force again.
    server.cli(&["sieve", "activate", &address("active"), "main"]);
    put(&address("included"), "extra", script, &[]);
    assert!(has_field("active") && has_field("included"));
}
