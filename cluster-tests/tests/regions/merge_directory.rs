//! What a merge does with the changes that only the former primary region has made, other than new mail.

use serde_json::{Value, json};
use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::cluster::{node, refused};
use sterna_cluster_tests::host::{TIMEOUT, wait_for, wait_within};
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::programs::{run, run_with};
use sterna_cluster_tests::server::{DOMAIN, PASSWORD, Service, TestServer, address};

use super::backup_mx::{found, join, status};
use super::pair::{Places, await_copies};
use super::promotion::{await_merge, rejoin};
use crate::admin::restored_access::{logs_in, scim};
use crate::support::incoming::json;
use crate::support::jmap_objects::{all, client, create_id, update};
use crate::support::keys::{deliver_long, key, rotate, wait_for_subjects};
use crate::support::mail;
use crate::support::second_factor::add_second_factor;

const DELETED: &str = "former state is merged and deleted";
/// A hash of `correct horse` that the first login replaces.
const FOREIGN_HASH: &str = "{SSHA}gVo0yCOuyMbdYUdEQLBgnpwPTl2nALep";

/// Stops the standby once it has everything. From then on, only the primary region has its changes.
pub(super) fn begin_gap(north: &mut TestServer) {
    await_copies(north);
    north.stop();
}

pub(super) fn take_over(south: &mut TestServer, north: &mut TestServer) {
    south.kill();
    north.cli(&["region", "promote", "--accept-loss"]);
    north.run();
}

fn set_password(node: &TestServer, account: &str, password: &str) {
    let mut change = node.command(&["account", "password", &address(account), "--password-stdin"]);
    run_with(&mut change, format!("{password}\n").as_bytes()).succeeded();
}

/// Runs a command line in which each `name@` stands for that address.
fn cli(node: &TestServer, line: &str) -> String {
    let line = line.replace('@', &format!("@{DOMAIN}"));
    node.cli(&line.split(' ').collect::<Vec<_>>()).all()
}

fn get(node: &TestServer, account: &str, part: &str) -> Value {
    ApiCaller::token(node).get(&format!("/accounts/{}{part}", address(account)))
}

/// Waits until the returned node has a report, or has deleted its former state.
pub(crate) fn await_pass(south: &TestServer) {
    let has_ended = |log: String| log.contains(DELETED) || log.contains("is not fully merged");
    wait_within(2 * TIMEOUT, "the merge", || has_ended(south.log()).then_some(()));
}

/// Returns the id and the lines of the only report.
pub(crate) fn report(node: &TestServer) -> (String, Vec<String>) {
    let merge = json(node, &["region", "merges"])["items"][0].take();
    let text = |value: &Value| value.as_str().expect("a text").replace(&format!("@{DOMAIN}"), "@");
    let line = |line: &Value| format!("{}: {}", text(&line["object"]), text(&line["change"]));
    (text(&merge["report"]), merge["unmerged"].as_array().expect("a list").iter().map(line).collect())
}

/// Grants what [`take_access_away`] takes. Returns the path of the leaver's SCIM user.
fn grant_access(south: &TestServer) -> String {
    ["leaver", "gone", "reset", "twice", "boss", "maiden"]
        .into_iter()
        .for_each(|name| south.add_account(name));
    let imported = json!({ "address": address("imported"), "password_hash": FOREIGN_HASH });
    ApiCaller::token(south).ok("POST", "/accounts", &imported);
    for line in [
        "account role boss@ --whole-server --mail-access",
        "account role bob@ --whole-server --mail-access",
        "account role reset@ --only helpdesk,auditor --whole-server",
        "account role twice@ --domains example.test --mail-access",
        "account token bob@ --add leaked",
        "account app-password ann@ --add stolen",
        "account share ann@ --with bob@",
        "account share boss@ --with bob@",
        "account set ann@ --forward bob@ --keep-copy",
        "group add team@ --owner ann@ --member bob@ --member boss@",
        "group add board@ --owner ann@ --owner maiden@ --member boss@ --member maiden@",
        "alias add sales@ ann@ bob@ maiden@",
        "domain set example.test --company acme",
        "account hold ann@ --reason old",
    ] {
        cli(south, line);
    }
    // No message fails, so the webhook gets no event.
    cli(
        south,
        &format!("webhook add https://127.0.0.1:{}/ --events trace.failed", south.port(Service::Http)),
    );
    let user =
        json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "userName": address("leaver") });
    format!("/Users/{}", scim(south, "POST", "/Users", &user)["id"].as_str().expect("an id"))
}

fn take_access_away(south: &TestServer, leaver: &str) {
    let patch = json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"],
        "Operations": [{ "op": "replace", "path": "active", "value": false }],
    });
    scim(south, "PATCH", leaver, &patch);
    set_password(south, "reset", "the password of the gap");
    set_password(south, "twice", "the password of the gap");
    set_password(south, "imported", "the password of the gap");
    let first_id = |list: Value| list["items"][0]["id"].as_str().expect("an id").to_owned();
    for line in [
        format!("account app-password ann@ --remove {}", first_id(get(south, "ann", "/app-passwords")))
            .as_str(),
        &format!("account token bob@ --remove {}", first_id(get(south, "bob", "/tokens"))),
        &format!("webhook delete --yes {}", first_id(ApiCaller::token(south).get("/webhooks"))),
        "account role boss@ --none",
        "account role twice@ --only auditor --domains example.test",
        "account role reset@ --only auditor --whole-server",
        "account share ann@ --with bob@ --remove",
        "account share boss@ --with bob@ --mailbox Sent --remove",
        "account set ann@ --no-forward",
        "group delete-member team@ bob@",
        "group set board@ --owner ann@",
        "group delete-member board@ maiden@",
        "alias set sales@ ann@",
        "domain set example.test --no-company",
        "account hold boss@ --reason lawsuit",
        "account hold ann@ --reason south",
        "account delete gone@ --yes",
    ] {
        cli(south, line);
    }
    // The audit log is written in batches.
    wait_for("the audit entry", || {
        cli(south, "audit --json --object gone@").contains("DELETE").then_some(())
    });
}

#[test]
fn access_taken_away_in_gap_stays_away() {
    let places = Places::new();
    let [mut south, mut north] = ["south", "north"].map(|region| {
        let mut options = places.options(region);
        options.settings += "[webhooks]\nprivate_networks = [\"127.0.0.1\"]\n";
        node(&options)
    });
    found(&mut south);
    join(&mut north, &south);
    let leaver = grant_access(&south);
    south.add_account("robbed");
    cli(&south, "group add club@ --owner robbed@");
    let club = format!("/groups/{}/members", address("club"));
    let add_member = |node: &TestServer, member: &str| {
        ApiCaller::log_in(node, &address("robbed")).ok("PATCH", &club, &json!({ "add": [member] }));
    };
    add_member(&south, "before@far.test");
    begin_gap(&mut north);
    take_access_away(&south, &leaver);
    cli(&south, "account password robbed@ --generate --revoke-all");
    for line in
        ["alias add info@ ann@", "account set bob@ --quota 5GB", "account app-password bob@ --add new"]
    {
        cli(&south, line);
    }
    cli(&south, "spam block bob@ bore.test");
    take_over(&mut south, &mut north);
    add_member(&north, "later@far.test");
    set_password(&north, "twice", "the password of the north");
    set_password(&north, "bob", "the password of the north");
    assert!(logs_in(&north, "imported", "correct horse"));
    wait_for("the new hash", || north.log().contains("password hash replaced").then_some(()));
    for line in [
        "account app-password ann@ --add later",
        "account share ann@ --with boss@",
        "account rename maiden@ married@",
        "account hold ann@ --reason north",
        "account hold ann@ --release --yes --name old",
    ] {
        cli(&north, line);
    }
    rejoin(&mut south, &north);
    await_pass(&south);

    wait_for("the suspension", || (get(&north, "leaver", "")["enabled"] == false).then_some(()));
    for name in ["leaver", "gone", "reset", "twice", "bob"] {
        assert!(!logs_in(&north, name, PASSWORD), "{name}");
    }
    assert_eq!(scim(&north, "GET", &leaver, &json!({}))["active"], false);
    assert!(!logs_in(&north, "imported", "correct horse"), "a new hash is no new password");
    assert!(["reset", "imported"].iter().all(|name| logs_in(&north, name, "the password of the gap")));
    assert!(["twice", "bob"].iter().all(|name| logs_in(&north, name, "the password of the north")));
    for (line, kept, removed) in [
        ("account app-password ann@", "later", "stolen"),
        ("account token bob@", "", "leaked"),
        ("account role", "bob@", "boss@"),
        ("account role", "bob@", "twice@"),
        ("account role reset@", "auditor", "helpdesk"),
        ("account shares ann@", "boss@", "bob@"),
        ("account show ann@", "ann@", "bob@"),
        ("group members team@", "boss@", "bob@"),
        ("alias show sales@", "ann@", "bob@"),
        ("alias show sales@", "ann@", "maiden@"),
        ("group show board@", "ann@", "married@"),
        ("group members board@", "boss@", "married@"),
        ("webhook list", "", "127.0.0.1"),
    ] {
        let shown = cli(&north, line);
        assert!(shown.contains(kept) && !shown.contains(removed), "{line}: {shown}");
    }
    let rights = mail::command(&mut mail::log_in(&north, "boss"), "GETACL Sent").concat();
    assert!(!rights.contains("bob@") && cli(&north, "account shares boss@").contains("bob@"), "{rights}");
    let paused = get(&north, "robbed", "/paused").to_string();
    assert!(paused.contains("before@far.test") && paused.contains("later@far.test"), "{paused}");
    assert!(get(&north, "bob", "/senders").to_string().contains("bore.test"));
    assert_eq!(get(&north, "boss", "/hold")["reason"], "lawsuit");
    assert_eq!(get(&north, "ann", "/hold")["reason"], "north; south");
    assert_eq!(ApiCaller::token(&north).get("/domains/example.test")["company"], Value::Null);
    assert!(cli(&north, "audit --json --object gone@").contains("DELETE"));

    let (id, lines) = report(&north);
    let expected = [
        "account bob@: changed: quota",
        "account twice@: changed: password",
        "alias info@: created",
        "app password \"new\" of bob@: created",
        "role of twice@: changed: domains, limited roles",
    ];
    assert_eq!(lines, expected);

    // The merge is repeated at the next start, and undoes nothing that was done since.
    cli(&north, "account undelete gone@");
    cli(&north, "account role boss@ --whole-server --mail-access");
    south.stop();
    let passes = south.log().matches("is not fully merged").count();
    south.run();
    wait_for("another pass", || (south.log().matches("is not fully merged").count() > passes).then_some(()));
    assert!(logs_in(&north, "gone", PASSWORD) && cli(&north, "account role").contains("boss@"));
    assert!(!south.log().contains(DELETED));
    assert!(cli(&south, "region merges").contains(&format!("sterna region confirm {id}")));
    assert!(refused(&north, &["region", "confirm", "--yes", "0123456789ab"]).contains("not found"));
    north.cli(&["region", "confirm", "--yes", &id]);
    await_merge(&south);
    assert_eq!(json(&north, &["region", "merges"])["items"], json!([]));
}

#[test]
fn deleted_domains_outlast_promotion_and_merge() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    let cli = |node: &TestServer, line: &str| node.cli(&Vec::from_iter(line.split(' '))).stdout;
    for line in [
        "domain add waiting.test",
        "domain add back.test",
        "domain add late.test",
        "account add boss@back.test --generate",
        "account role boss@back.test --domains back.test",
        "domain delete waiting.test",
        "domain delete back.test --with-accounts",
    ] {
        cli(&south, line);
    }
    begin_gap(&mut north);
    cli(&south, "domain undelete back.test");
    cli(&south, "domain delete late.test");
    take_over(&mut south, &mut north);
    let deleted = || cli(&north, "domain list --deleted");
    assert!(deleted().contains("waiting.test") && deleted().contains("back.test"));
    rejoin(&mut south, &north);
    await_pass(&south);

    // No purge destroys what either region still has in use, and the merge gives no access.
    let is_enabled =
        |name: &str| ApiCaller::token(&north).get(&format!("/domains/{name}"))["enabled"] == true;
    assert!(!is_enabled("back.test") && !is_enabled("late.test"));
    assert!(!cli(&north, "account role").contains("boss@"), "the role has returned");
    let (_, lines) = report(&north);
    assert!(lines.iter().any(|line| line.starts_with("domain late.test")), "{lines:?}");
    cli(&north, "domain undelete waiting.test");
    assert!(is_enabled("waiting.test"));
}

#[test]
fn erasures_and_holds_of_gap_outlast_merge() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    for name in ["erased", "closed", "used", "kept", "held", "lost"] {
        south.add_account(name);
        mail::deliver(&south, name, "before the gap");
        mail::wait_for_messages(&south, name, 1);
    }
    south.cli(&["domain", "add", "gone.test"]);
    south.cli(&["account", "add", "boss@gone.test", "--generate"]);
    cli(&south, "account delete closed@ --yes");
    begin_gap(&mut north);
    for name in ["erased", "used", "kept"] {
        cli(&south, &format!("account delete {name}@ --yes"));
        cli(&south, &format!("account purge {name}@ --yes"));
    }
    for line in [
        "account purge closed@ --yes",
        "domain delete gone.test --with-accounts",
        "domain purge gone.test --yes",
        "account hold held@ --reason gap",
        "account hold lost@ --reason gap",
    ] {
        cli(&south, line);
    }
    wait_for("the purge", || (!cli(&south, "domain list --deleted").contains("gone.test")).then_some(()));
    take_over(&mut south, &mut north);
    mail::deliver(&north, "used", "after the promotion");
    mail::wait_for_messages(&north, "used", 2);
    for line in [
        "account hold kept@ --reason north",
        "account delete held@ --yes",
        "account delete lost@ --yes",
        "account purge lost@ --yes",
    ] {
        cli(&north, line);
    }
    rejoin(&mut south, &north);
    await_pass(&south);

    let (_, lines) = report(&north);
    for (object, text) in [
        ("account erased@", "erased again"),
        ("account closed@", "erased again"),
        ("account boss@gone.test", "erased again"),
        ("domain gone.test", "purged again"),
        ("account used@", "outstanding here: it was in use"),
        ("account kept@", "outstanding here: it is under a legal hold"),
        ("legal hold of held@", "is undeleted"),
        ("legal hold of lost@", "was purged here"),
    ] {
        let is_named = lines.iter().any(|line| line.starts_with(object) && line.contains(text));
        assert!(is_named, "the report lacks {object}: {text}: {lines:?}");
    }
    for account in [address("erased"), address("closed"), "boss@gone.test".to_owned()] {
        refused(&north, &["account", "undelete", &account]);
    }
    refused(&north, &["domain", "undelete", "gone.test"]);
    assert!(!cli(&north, "domain list").contains("gone.test"));
    assert_eq!(get(&north, "held", "/hold")["reason"], "gap");
    assert!(!logs_in(&north, "held", PASSWORD));
    refused(&north, &["account", "purge", &address("held"), "--yes"]);
    assert!(refused(&north, &["account", "delete", &address("held"), "--yes"]).contains("hold"));
    cli(&north, "account undelete used@");
    for (name, messages) in [("held", 1), ("kept", 1), ("used", 2)] {
        cli(&north, &format!("account set {name}@ --enable"));
        assert_eq!(mail::count(&north, name), messages, "{name}");
    }
}

/// Merges the folder of the stopped node by hand. Returns what the command prints.
pub(super) fn merge(north: &TestServer, south: &TestServer) -> String {
    north.cli(&["region", "merge", south.data().to_str().expect("a path")]).all()
}

/// Lets a helpdesk create an account, and set a Bcc with its password.
fn add_with_bcc(node: &TestServer, name: &str) {
    let help = address("bob");
    let role = json!({ "domains": [DOMAIN], "mail_access": false });
    ApiCaller::token(node).ok("PUT", &format!("/accounts/{help}/role"), &role);
    let account = json!({ "address": address(name), "password": PASSWORD });
    ApiCaller::log_in(node, &help).ok("POST", "/accounts", &account);
    let jmap = JmapClient::log_in_with(node, &address(name), PASSWORD).expect("a login");
    let identities = all(&jmap, "Identity");
    let id = identities[0]["id"].as_str().expect("an id");
    assert_eq!(update(&jmap, "Identity", id, json!({ "bcc": [{ "email": help }] })), Ok(()));
}

#[test]
fn undelete_after_merge_keeps_revocations_of_gap() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    ["leaver", "reset", "both", "there"].into_iter().for_each(|name| south.add_account(name));
    cli(&south, "group add team@ --owner ann@ --owner leaver@ --member leaver@ --member reset@");
    add_with_bcc(&south, "given");
    begin_gap(&mut north);
    ["reset", "both", "there", "given"]
        .into_iter()
        .for_each(|name| set_password(&south, name, "the password of the gap"));
    for line in [
        "account set leaver@ --disable",
        "group set team@ --owner ann@",
        "group delete-member team@ leaver@",
        "account set reset@ --quota 5GB",
        "account delete both@ --yes",
        "account delete there@ --yes",
    ] {
        cli(&south, line);
    }
    take_over(&mut south, &mut north);
    for name in ["leaver", "reset", "both", "given"] {
        cli(&north, &format!("account delete {name}@ --yes"));
    }
    let shown = merge(&north, &south);

    for name in ["leaver", "reset", "both", "there", "given"] {
        cli(&north, &format!("account undelete {name}@"));
        assert!(!logs_in(&north, name, PASSWORD), "{name} has its access back");
        assert_eq!(logs_in(&north, name, "the password of the gap"), name != "leaver", "{name}");
    }
    let jmap =
        JmapClient::log_in_with(&north, &address("given"), "the password of the gap").expect("a login");
    assert!(!json!(all(&jmap, "Identity")).to_string().contains("bob@"), "the helpdesk's Bcc is back");
    let team = cli(&north, "group show team@") + &cli(&north, "group members team@");
    assert!(team.contains("reset@") && !team.contains("leaver@"), "{team}");
    assert!(shown.contains(&format!("account {}: changed: quota", address("reset"))), "{shown}");
}

#[test]
fn password_called_given_takes_its_access_along_in_merge() {
    let own = "a password of my own";
    let send = |caller: &ApiCaller, method: &str, name: &str, part: &str, body: Value| {
        caller.ok(method, &format!("/accounts/{}{part}", address(name)), &body);
    };
    let change = |node: &TestServer, name: &str, was_given: bool| {
        let body = json!({ "current": PASSWORD, "new": own, "was_given": was_given });
        send(&ApiCaller::log_in(node, &address(name)), "PUT", name, "/password", body);
    };
    let grant = |node: &TestServer, name: &str| {
        let session = ApiCaller::log_in(node, &address(name));
        let bob = address("bob");
        send(&session, "PUT", name, "/shares", json!({ "mailbox": "INBOX", "with": bob, "rights": "lr" }));
        send(&session, "PATCH", name, "/filter", json!({ "forwarding": { "to": [bob], "keep_copy": true } }));
        cli(node, &format!("account app-password {name}@ --add phone"));
    };
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    let names = ["plain", "here", "early", "late", "closed"];
    names.into_iter().for_each(|name| south.add_account(name));
    ["plain", "early", "closed"].into_iter().for_each(|name| grant(&south, name));
    begin_gap(&mut north);
    change(&south, "plain", false);
    ["early", "late", "closed"].into_iter().for_each(|name| change(&south, name, true));
    grant(&south, "here");
    take_over(&mut south, &mut north);
    change(&north, "here", true);
    grant(&north, "late");
    cli(&north, "account delete closed@ --yes");
    merge(&north, &south);
    cli(&north, "account undelete closed@");

    for name in names {
        for (part, text) in [("/app-passwords", "phone"), ("/filter", "bob@"), ("/shares", "bob@")] {
            wait_for(&format!("{part} of {name}"), || {
                (get(&north, name, part).to_string().contains(text) == (name == "plain")).then_some(())
            });
        }
    }
    cli(&north, "account app-password late@ --add tablet");
    merge(&north, &south);
    assert!(cli(&north, "account app-password late@").contains("tablet"), "the access has ended twice");
}

#[test]
fn second_factor_guards_role_after_merge() {
    let enrol = |node: &TestServer, name: &str| {
        let session = ApiCaller::log_in_with(node, &address(name), PASSWORD);
        add_second_factor(&session, name, &json!({ "password": PASSWORD }))
    };
    let log_in = |node: &TestServer, name: &str, code: &Value| {
        let login = json!({ "login": address(name), "password": PASSWORD, "code": code });
        ApiCaller::with_credentials(node, String::new()).call("POST", "/session", &login).0
    };
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    cli(&south, "account role ann@ --whole-server");
    cli(&south, "account role bob@ --whole-server");
    let of_ann = enrol(&south, "ann");
    begin_gap(&mut north);
    let of_bob = enrol(&south, "bob");
    ApiCaller::log_in_with_code(&south, &address("ann"), &of_ann[0]);
    take_over(&mut south, &mut north);
    assert_eq!(log_in(&north, "ann", &Value::Null), 401);
    let without_code = ApiCaller::log_in_with(&north, &address("bob"), PASSWORD);
    assert_eq!(without_code.call("GET", "/domains", &Value::Null).0, 403);

    merge(&north, &south);
    assert_eq!(without_code.call("GET", "/domains", &Value::Null).0, 401);
    assert_eq!(log_in(&north, "ann", &of_ann[0]), 401, "this code was used in the gap");
    for (name, codes) in [("ann", of_ann), ("bob", of_bob)] {
        assert_eq!(log_in(&north, name, &Value::Null), 401, "{name}");
        ApiCaller::log_in_with_code(&north, &address(name), &codes[1]).get("/domains");
        assert!(logs_in(&north, name, PASSWORD), "the mail programs of {name} keep the password");
    }
}

#[test]
fn owner_renamed_in_both_regions_stays_removed() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    cli(&south, "group add team@ --owner ann@ --owner bob@");
    begin_gap(&mut north);
    cli(&south, "account rename bob@ robert@");
    cli(&south, "group set team@ --owner ann@");
    take_over(&mut south, &mut north);
    cli(&north, "account rename bob@ bobby@");
    assert!(cli(&north, "group show team@").contains("bobby@"));
    merge(&north, &south);
    let team = cli(&north, "group show team@");
    assert!(team.contains("ann@") && !team.contains("bobby@"), "{team}");
}

#[test]
fn switches_in_gap_are_reported() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    cli(&south, &format!("domain set {DOMAIN} --relay-to old.test"));
    cli(&south, "account set ann@ --on-old-server");
    begin_gap(&mut north);
    cli(&south, "account set ann@ --no-on-old-server");
    cli(&south, "account set bob@ --on-old-server");
    take_over(&mut south, &mut north);
    rejoin(&mut south, &north);
    await_pass(&south);
    wait_for("the status", || (status(&north)["unfinished_merges"] == 1).then_some(()));
    assert_eq!(
        report(&north).1,
        ["account ann@: changed: on_old_server", "account bob@: changed: on_old_server"]
    );
}

#[test]
fn key_rotated_in_gap_is_taken_over() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    deliver_long(&south, "before");
    begin_gap(&mut north);
    rotate(&south);
    let rotated = key(&south);
    deliver_long(&south, "alone");
    cli(&south, "account set bob@ --disable");
    south.cli(&["backup", "run"]);
    take_over(&mut south, &mut north);
    assert_ne!(key(&north), rotated);

    // Nothing is left to report, so the merge ends by itself.
    rejoin(&mut south, &north);
    await_merge(&south);
    assert_eq!([key(&north), key(&south)], [rotated.clone(), rotated]);
    assert!(!logs_in(&north, "bob", PASSWORD));
    wait_for_subjects(&north, &["before", "alone"]);
    north.cli(&["backup", "verify"]);
    north.cli(&["backup", "run"]);
    north.cli(&["backup", "verify"]);
}

/// Returns the settings that the clients of eve see.
fn settings_of_eve(node: &TestServer) -> Vec<String> {
    let mut wire = mail::log_in(node, "eve");
    let mut lines = Vec::new();
    for line in [
        "LIST \"\" *",
        "LSUB \"\" *",
        "GETMETADATA Plans /private/comment",
        "GETMETADATA \"\" /private/vendor/sterna/webmail/one",
    ] {
        lines.extend(mail::command(&mut wire, line));
    }
    let jmap = client(node, "eve");
    lines.extend(all(&jmap, "Identity").iter().map(|identity| identity["textSignature"].to_string()));
    lines.push(json!(all(&jmap, "VacationResponse")).to_string());
    lines.push(format!("allowed: {}", get(node, "eve", "/senders").to_string().contains("bore.test")));
    lines.sort_unstable();
    lines
}

fn enter_settings_of_eve(node: &TestServer) {
    let mut wire = mail::log_in(node, "eve");
    for line in [
        "CREATE Plans",
        "SUBSCRIBE Plans",
        "UNSUBSCRIBE Archive",
        "SETMETADATA Plans (/private/comment \"from the gap\")",
        "SETMETADATA \"\" (/private/vendor/sterna/webmail/one \"gap\")",
    ] {
        mail::command(&mut wire, line);
    }
    let jmap = client(node, "eve");
    create_id(&jmap, "Identity", json!({ "email": address("eve"), "textSignature": "Eve" }));
    let absence = json!({ "isEnabled": true, "textBody": "Away" });
    assert_eq!(update(&jmap, "VacationResponse", "singleton", absence), Ok(()));
    cli(node, "spam allow eve@ bore.test");
}

#[test]
fn mail_of_account_created_in_gap_waits_visibly() {
    let places = Places::new();
    let (mut south, [mut north]) = places.start();
    begin_gap(&mut north);
    south.add_account("eve");
    south.cli(&["account", "set", &address("eve"), "--name", "Eve Lee"]);
    mail::deliver(&south, "eve", "for a new account");
    // The absence notice must not answer that message.
    mail::wait_for_messages(&south, "eve", 1);
    enter_settings_of_eve(&south);
    let settings = settings_of_eve(&south);
    // A newcomer gets an address that still is another account's in the north.
    cli(&south, "account rename bob@ robert@");
    cli(&south, "alias delete bob@");
    south.add_account("bob");
    mail::deliver(&south, "bob", "for the newcomer");
    take_over(&mut south, &mut north);
    rejoin(&mut south, &north);

    let await_unfinished = |count: u64| {
        for node in [&north, &south] {
            wait_for("the status", || (status(node)["unfinished_merges"] == count).then_some(()));
            let line = format!("\nsterna_region_unfinished_merges {count}\n");
            wait_for("the metric", || {
                node.get(Service::Monitoring, "/metrics").filter(|it| it.1.contains(&line))
            });
        }
    };
    await_unfinished(1);
    await_pass(&south);
    assert!(cli(&north, "region status").contains("UNFINISHED"));
    let (id, lines) = report(&north);
    let expected = [
        "bob@: an older account has the address here: 1 messages wait. If that account is another person's, \
         rename it, delete the alias with this address, and create the account",
        "eve@: does not exist here: 1 messages wait. Create the account",
        "account bob@: created",
        "account eve@: created",
        "account robert@: changed: address",
        "folders and settings of bob@: wait, because an older account has the address here",
    ];
    assert_eq!(lines, expected);
    assert_eq!(mail::count(&north, "bob"), 0);
    let shown = run(&mut north.command(&["region", "confirm", "--yes", &id])).failed().all();
    assert!(shown.contains("mail that would be lost"), "{shown}");

    cli(&north, "account rename bob@ robert@");
    cli(&north, "alias delete bob@");
    let stranger = json!({ "address": address("eve"), "password": PASSWORD, "name": "Eve Kim" });
    ApiCaller::token(&north).ok("POST", "/accounts", &stranger);
    north.add_account("bob");
    let are_refused = |lines: Vec<String>| {
        let causes = ["bob", "eve"].map(|name| format!("{name}@: the account here may be another person's"));
        causes.iter().all(|cause| lines.iter().any(|line| line.starts_with(cause.as_str())))
    };
    wait_within(2 * TIMEOUT, "the next pass", || are_refused(report(&north).1).then_some(()));
    assert_eq!(["bob", "eve"].map(|name| mail::count(&north, name)), [0, 0]);

    north.cli(&["account", "set", &address("eve"), "--name", "Lee, Eve"]);
    cli(&north, "alias add merge-bob@ bob@");
    await_merge(&south);
    mail::wait_for_messages(&north, "bob", 1);
    mail::wait_for_messages(&north, "eve", 1);
    assert_eq!(settings_of_eve(&north), settings);
    await_unfinished(0);
}
