//! Links with which users set their password.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, Options, PASSWORD, Service, TestServer, address};

use super::customers::{self, ANN, BOSS, EVE, NONE};

const FORM: &str = "password=gr%C3%BCn+%26+my+very+own&repeated=gr%C3%BCn+%26+my+very+own";

/// Submits the form, and returns the status.
fn submit(server: &TestServer, path: &str, form: &str) -> u16 {
    let mut wire = LineClient::connect(server.port(Service::Http));
    wire.send(format!("POST {path} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{form}", form.len()).as_bytes());
    wire.expect("HTTP/").split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status")
}

#[test]
fn link_sets_first_password_once() {
    let server = TestServer::start(&[]);
    let printed = server.cli(&["account", "add", &address("new"), "--link"]).stdout;
    let path = printed[printed.find("/password/").expect("a link")..].trim();
    let (status, page) = server.get(Service::Http, path).expect("a page");
    assert!(status == 200 && page.contains(&address("new")), "{page}");
    let (account, secret) = path.split_once('.').expect("a secret");
    assert_eq!(submit(&server, &format!("{account}.{}", "A".repeat(43)), FORM), 404);
    let forms = ["", "password=short&repeated=short", &format!("{FORM}x"), FORM, FORM];
    assert_eq!(forms.map(|form| submit(&server, path, form)), [400, 400, 400, 200, 404]);
    let audit =
        ApiCaller::log_in_with(&server, &address("new"), "grün & my very own").get("/audit").to_string();
    assert!(audit.contains("Sets the password with a link"), "{audit}");
    assert!(!audit.contains(secret) && !server.log().contains(secret));
}

#[test]
fn link_gives_no_lasting_access() {
    let (server, token) = customers::start();
    let boss = ApiCaller::log_in(&server, BOSS);
    let ann = format!("/accounts/{ANN}");
    let create = format!("{ann}/password-link");
    for (method, path, body) in [
        ("POST", create.clone(), json!(null)),
        ("DELETE", format!("{ann}/credentials"), json!(null)),
        ("PATCH", ann.clone(), json!({ "password": "another long password" })),
        ("PATCH", ann.clone(), json!({ "enabled": false })),
        ("PUT", format!("{ann}/role"), json!({ "server": true })),
    ] {
        let link = boss.ok("POST", &create, NONE);
        token.ok(method, &path, &body);
        token.ok("PATCH", &ann, &json!({ "enabled": true }));
        assert_eq!(submit(&server, link["path"].as_str().expect("a path"), FORM), 404, "{path} {body}");
    }

    token.ok("PUT", &format!("{ann}/role"), &json!({ "server": false }));

    let own = format!("/accounts/{BOSS}");
    token.ok("PATCH", &own, &json!({ "temporary_password": "for one day only" }));
    let temporary = ApiCaller::log_in_with(&server, BOSS, "for one day only");
    assert_eq!(temporary.call("POST", &create, NONE).0, 403);
    let made = token.ok("POST", &format!("{own}/tokens"), &json!({ "name": "One", "mail_access": true }));
    let bearer = format!("Authorization: Bearer {}\r\n", made["token"].as_str().expect("a token"));
    for caller in [boss, temporary, ApiCaller::with_credentials(&server, bearer)] {
        assert_eq!(caller.call("POST", &format!("{own}/password-link"), NONE).0, 403);
    }
}

#[test]
fn page_of_link_leads_on_to_mail() {
    let server = TestServer::start(&[]);
    let printed = server.cli(&["account", "add", &address("new"), "--link"]).stdout;
    let path = printed[printed.find("/password/").expect("a link")..].trim();
    let (_, page) = ApiCaller::with_credentials(&server, String::new()).send_to("POST", path, FORM);
    for part in ["Your password is set", "port 993", "port 465", "href=\"../#/mine\""] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains("webmail"), "{page}");
}

#[test]
fn import_gives_links_for_accounts_without_password() {
    let (server, _) = customers::start();
    let [one, two, three] = ["one", "two", "three"].map(address);
    let file = format!("address,password\n{one},\n{two},\n{three},a password of some length\n{ANN},\n");
    let import = |flags: &[&str]| {
        run_with(server.command(&["account", "import", "-"]).args(flags), file.as_bytes()).succeeded()
    };
    let links = |flags: &[&str]| -> Vec<String> {
        let printed = import(flags).stdout;
        printed.lines().filter_map(|line| Some(line[line.find("/password/")?..].to_owned())).collect()
    };
    let told = import(&[]).stderr;
    assert!(told.contains("nobody can log in yet: 2."), "{told}");
    let first = links(&["--link"]);
    assert_eq!((first.len(), links(&["--link"]).len()), (2, 0));
    assert_eq!(submit(&server, &first[0], FORM), 200);
    let second = links(&["--link", "--replace-links"]);
    assert_eq!(
        (second.len(), submit(&server, &first[1], FORM), submit(&server, &second[0], FORM)),
        (1, 404, 200)
    );

    let boss = ApiCaller::log_in(&server, BOSS);
    let status =
        |addresses: Vec<&str>| boss.call("POST", "/password-links", &json!({ "addresses": addresses })).0;
    assert_eq!([vec![ANN], vec![ANN, EVE], vec![ANN; 101]].map(status), [200, 403, 413]);
}

#[test]
fn link_that_cannot_work_changes_nothing() {
    let settings =
        "[[login.ldap]]\nservers = [\"ldaps://localhost:1\"]\nuser = \"uid={local},dc=test\"\n".to_owned();
    let server = TestServer::start_with(&[], &Options { settings, ..Options::default() });
    let token = ApiCaller::token(&server);
    let new = address("new");
    for flags in [&["--link"][..], &["--link", "--shared"]] {
        run(server.command(&["account", "add", &new]).args(flags)).failed();
        assert_eq!(token.call("GET", &format!("/accounts/{new}"), NONE).0, 404, "{flags:?}");
    }
    let told =
        run_with(&mut server.command(&["account", "import", "-"]), format!("{new}\n").as_bytes()).succeeded();
    assert!(!told.stderr.contains("nobody can log in"), "{}", told.stderr);
    run(&mut server.command(&["account", "password", &new, "--link", "--revoke-all"])).failed();
    assert_eq!(token.get(&format!("/accounts/{new}"))["has_password"], false);
}

#[test]
fn link_ends_with_right_of_its_creator() {
    let (server, token) = customers::start();
    let account = format!("/accounts/{BOSS}");
    let role = format!("{account}/role");
    let administrator = |mail_access: bool| json!({ "domains": [DOMAIN], "mail_access": mail_access });
    let limited = |name: &str| json!({ "limited": { "roles": [name], "domains": [DOMAIN] } });
    let create = |granted: &Value| {
        token.ok("PUT", &role, granted);
        let boss = ApiCaller::log_in(&server, BOSS);
        boss.ok("POST", "/session/confirmation", &json!({ "password": PASSWORD }));
        let link = boss.ok("POST", &format!("/accounts/{ANN}/password-link"), NONE);
        link["path"].as_str().expect("a path").to_owned()
    };
    let open = |link: &str| server.get(Service::Http, link).expect("a page");
    for (granted, method, path, body) in [
        (limited("password-links"), "PUT", &role, json!({ "server": false })),
        (limited("password-links"), "PUT", &role, limited("helpdesk")),
        (administrator(true), "PUT", &role, json!({ "server": false })),
        (administrator(true), "PUT", &role, administrator(false)),
        (administrator(true), "PUT", &role, json!({ "domains": ["other.test"], "mail_access": true })),
        (administrator(true), "DELETE", &format!("{account}/credentials"), json!(null)),
    ] {
        let link = create(&granted);
        assert_eq!(open(&link).0, 200, "{granted}");
        token.ok(method, path, &body);
        assert_eq!(submit(&server, &link, FORM), 403, "{granted} {path} {body}");
        token.ok("PUT", &role, &granted);
        assert_eq!(submit(&server, &link, FORM), 403, "it does not return: {granted} {path} {body}");
    }

    let link = create(&administrator(true));
    token.ok("PUT", &role, &json!({ "server": true, "mail_access": true }));
    for (enabled, status) in [(false, 403), (true, 200)] {
        token.ok("PATCH", &account, &json!({ "enabled": enabled }));
        assert_eq!(open(&link).0, status, "enabled: {enabled}");
    }

    // A link that has ended with its creator does not keep an import from giving a new one.
    let new = address("new");
    token.ok("POST", "/accounts", &json!({ "address": new }));
    let request = json!({ "addresses": [new] });
    let boss = ApiCaller::log_in(&server, BOSS);
    boss.ok("POST", "/session/confirmation", &json!({ "password": PASSWORD }));
    let links = |caller: &ApiCaller| customers::items(&caller.ok("POST", "/password-links", &request)).len();
    assert_eq!([links(&boss), links(&token)], [1, 0]);
    token.ok("DELETE", &account, NONE);
    assert_eq!(links(&token), 1);
    let (status, page) = open(&link);
    assert!(status == 403 && page.contains("has lost that right"), "{page}");
}

#[test]
fn link_ends_with_its_token() {
    let (server, admin) = customers::start();
    admin.ok("PUT", &format!("/accounts/{BOSS}/role"), &json!({ "domains": [DOMAIN], "mail_access": true }));
    let new = json!({ "name": "script", "mail_access": true, "days": 1 });
    let tokens = format!("/accounts/{BOSS}/tokens");
    let token = admin.ok("POST", &tokens, &new);
    let text = |value: &Value| value.as_str().expect("a text").to_owned();
    let script =
        ApiCaller::with_credentials(&server, format!("Authorization: Bearer {}\r\n", text(&token["token"])));
    let link = script.ok("POST", &format!("/accounts/{ANN}/password-link"), NONE);
    let path = text(&link["path"]);
    assert_eq!(server.get(Service::Http, &path).expect("a page").0, 200);
    admin.ok("DELETE", &format!("{tokens}/{}", text(&token["id"])), NONE);
    assert_eq!(submit(&server, &path, FORM), 403);
    assert_eq!(link["expires"], token["expires"]);
}
