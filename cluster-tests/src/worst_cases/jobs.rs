//! Worst cases of the routes that start long work.

use std::fs;

use serde_json::{Value, json};

use super::case::SENDER;
use super::delivery::submit;
use super::imap_client::Client;
use super::regions::promoted_standby;
use super::stage::{FeatureCase, OUTSIDER, Stage, in_parallel, outcome};
use crate::bulk_mail;
use crate::openldap::{BASE, OpenLdap, READER, READER_PASSWORD};
use crate::server::{DOMAIN, PASSWORD, Service, address};

const NONE: &Value = &Value::Null;
/// The domain of another customer.
const OTHER: &str = "other.test";

/// The name of the case that needs OpenLDAP.
pub const SYNC_PREVIEW: &str = "job: preview of a sync with 20,000 users";

/// The cases.
pub const CASES: &[FeatureCase] = &[
    FeatureCase {
        name: "job: trial of a recall of 10,000 messages",
        routes: &["POST /recalls"],
        prepare: |stage| stage.deliver_many(&address(SENDER), 10_000),
        send: count_recalled,
    },
    FeatureCase {
        name: "job: recall and restore of 10,000 messages",
        routes: &["POST /recalls", "POST /recalls/restore"],
        prepare: |stage| stage.deliver_many(&address(SENDER), 10_000),
        send: recall_and_restore,
    },
    FeatureCase {
        name: "job: recall of 8 long headers with 512 copies each",
        routes: &["POST /recalls", "POST /recalls/restore"],
        prepare: copied_headers,
        send: recall_and_restore,
    },
    FeatureCase {
        name: "job: recall behind 20,000 messages to another customer",
        routes: &["POST /recalls"],
        prepare: mail_to_other_customer,
        send: count_recalled,
    },
    FeatureCase {
        name: "job: release from quarantine to 1,000 accounts",
        routes: &["POST /quarantine/{id}/release"],
        prepare: quarantined_message,
        send: |stage| stage.ask("POST", &format!("/quarantine/{}/release", stage.prepared), &json!({})),
    },
    FeatureCase {
        name: "job: hold of 2,000 queued messages",
        routes: &["POST /queue/actions/{action}"],
        prepare: long_queue,
        send: |stage| stage.ask("POST", "/queue/actions/hold?all=true", NONE),
    },
    FeatureCase {
        name: "job: redirect of 2,000 queued messages",
        routes: &["POST /queue/redirect/{to}"],
        prepare: |stage| {
            stage.appoint_for_server();
            long_queue(stage);
        },
        send: |stage| stage.ask("POST", "/queue/redirect/away.test?all=true", NONE),
    },
    FeatureCase {
        name: "job: spam filter learns 6,000 messages of an account",
        routes: &["POST /accounts/{address}/spam/learn"],
        prepare: examples,
        send: |stage| stage.ask("POST", &format!("/accounts/{}/spam/learn", address(SENDER)), NONE),
    },
    FeatureCase {
        name: "job: spam filter learns from 1,000 accounts",
        routes: &["POST /domains/{name}/spam/learn"],
        prepare: |stage| {
            examples(stage);
            let accounts = stage.create_accounts(DOMAIN, 1000);
            stage.deliver(&accounts, &format!("Subject: x\r\n\r\n{}", words(0))).expect("accepted");
            stage.wait_for_empty_queue();
        },
        send: |stage| stage.ask("POST", &format!("/domains/{DOMAIN}/spam/learn"), NONE),
    },
    FeatureCase {
        name: "job: import of a file with 20,000 accounts",
        routes: &["POST /imports"],
        prepare: |_| {},
        send: import_accounts,
    },
    FeatureCase {
        name: "job: import of a file with 20,000 messages",
        routes: &["POST /accounts/{address}/import/files"],
        prepare: |_| {},
        send: import_messages,
    },
    FeatureCase {
        name: "job: import of 20,000 messages by IMAP",
        routes: &["POST /accounts/{address}/import/imap"],
        prepare: former_server,
        send: import_by_imap,
    },
    FeatureCase {
        name: "job: deletion of a domain with 5,000 accounts",
        routes: &["DELETE /domains/{name}", "DELETE /deleted-domains/{name}"],
        prepare: |stage| {
            stage.appoint_for_server();
            stage.token.ok("POST", "/domains", &json!({ "name": OTHER }));
            stage.create_accounts(OTHER, 5000);
            stage.token.ok("DELETE", &format!("/domains/{OTHER}?accounts=true"), NONE);
        },
        send: |stage| stage.ask("DELETE", &format!("/deleted-domains/{OTHER}"), NONE),
    },
    FeatureCase {
        name: "job: backup of 20,000 messages",
        routes: &["POST /backups"],
        prepare: backup_target,
        send: |stage| stage.ask("POST", "/backups", NONE),
    },
    FeatureCase {
        name: "job: verification of a backup of 20,000 messages",
        routes: &["POST /backups/verify"],
        prepare: backup,
        send: |stage| stage.ask("POST", "/backups/verify", NONE),
    },
    FeatureCase {
        name: "job: restore of 20,000 messages from a backup",
        routes: &["POST /backups/restore"],
        prepare: backup,
        send: |stage| {
            stage.ask("POST", &format!("/backups/restore?account={}&into=Restored", address(SENDER)), NONE)
        },
    },
    FeatureCase {
        name: "job: verification of 20,000 bodies",
        routes: &["POST /bodies/verify"],
        prepare: full_server,
        send: |stage| stage.ask("POST", "/bodies/verify?read=true", NONE),
    },
    FeatureCase {
        name: "job: size of the metadata of 20,000 messages",
        routes: &["GET /metadata/size"],
        prepare: full_server,
        send: |stage| stage.ask("GET", "/metadata/size", NONE),
    },
    FeatureCase {
        name: "job: checks of 200 domains",
        routes: &["POST /checks/runs"],
        prepare: many_domains,
        send: |stage| stage.ask("POST", "/checks/runs", NONE),
    },
    FeatureCase {
        name: "job: rotation of the cluster key with 200 domains",
        routes: &["POST /cluster/key/rotate"],
        prepare: many_domains,
        send: |stage| stage.ask("POST", "/cluster/key/rotate", NONE),
    },
    FeatureCase {
        name: "job: merge of a region with 11,000 new and 20,000 flagged messages",
        routes: &["POST /region/merge"],
        prepare: promoted_standby,
        send: |stage| stage.ask("POST", &format!("/region/merge?data={}", stage.prepared), NONE),
    },
    FeatureCase {
        name: SYNC_PREVIEW,
        routes: &["GET /sync/sources/{source}/preview"],
        prepare: large_directory,
        send: |stage| stage.ask("GET", &format!("/sync/sources/{}/preview", stage.prepared), NONE),
    },
];

/// Returns 64 kB of words that no message with another number has.
pub(super) fn words(number: usize) -> String {
    (0..800)
        .map(|line| (0..8).map(|word| format!("w{number}x{line}y{word} ")).collect::<String>() + "\r\n")
        .collect()
}

fn count_recalled(stage: &Stage) -> String {
    stage.ask("POST", "/recalls", &json!({ "sender": OUTSIDER, "dry_run": true }))
}

fn recall_and_restore(stage: &Stage) -> String {
    let request = json!({ "sender": OUTSIDER });
    match stage.ask("POST", "/recalls", &request) {
        done if done == "200" => stage.ask("POST", "/recalls/restore", &request),
        refused => refused,
    }
}

/// Stores messages whose summaries are as long as they can be, and copies them.
fn copied_headers(stage: &mut Stage) {
    let to: Vec<String> = (0..2000).map(|number| format!("{number:020}@away.test")).collect();
    let message = format!("To: {}\r\n\r\nx", to.join(",\r\n "));
    for _ in 0..8 {
        stage.prepared = stage.deliver(&[address(SENDER)], &message).expect("accepted");
    }
    let mut client = Client::log_in(&stage.server);
    client.run("SELECT INBOX");
    (0..stage.scaled(512).ilog2()).for_each(|_| client.run("COPY 1:* INBOX"));
    stage.wait_for_trace(&stage.prepared);
}

fn mail_to_other_customer(stage: &mut Stage) {
    stage.token.ok("POST", "/domains", &json!({ "name": OTHER }));
    stage.deliver_many(&address(SENDER), 1);
    stage.deliver_many(&stage.create_accounts(OTHER, 1)[0], 20_000);
}

fn quarantined_message(stage: &mut Stage) {
    stage.configure("[policy]\nunchecked_networks = [\"127.0.0.200\"]");
    stage.server.cli(&["domain", "set", DOMAIN, "--rule", "quarantine header Subject: x"]);
    let accounts = stage.create_accounts(DOMAIN, 1000);
    stage.prepared = stage.deliver(&accounts, &format!("Subject: x\r\n\r\n{}", words(0))).expect("accepted");
    stage.wait_for_empty_queue();
}

/// Queues as many messages as an account may send in a day, for a server that does not answer.
fn long_queue(stage: &mut Stage) {
    let recipients = [OUTSIDER.to_owned()];
    let server = &stage.server;
    // An account has only a few logins at once, and a refusal is temporary.
    in_parallel(stage.scaled(2000), || assert!((0..100).any(|_| submit(server, &recipients) == "250")));
    assert_eq!(stage.token.get("/queue/counts")["entries"], stage.scaled(2000));
}

/// Stores as many examples of each kind as the spam filter takes, with as many words as it reads.
fn examples(stage: &mut Stage) {
    let mut client = Client::log_in(&stage.server);
    for (kind, mailbox) in ["INBOX", "Junk", "Sent"].into_iter().enumerate() {
        for number in 0..stage.scaled(2000) {
            let message =
                format!("From: s{number}@away.test\r\nSubject: x\r\n\r\n{}", words(3 * number + kind));
            client.run(&format!("APPEND {mailbox} (\\Seen) {{{}+}}\r\n{message}", message.len()));
        }
    }
}

fn import_accounts(stage: &Stage) -> String {
    let line = |address: &String| format!("{address},{}\n", "n".repeat(150));
    let lines: String = stage.accounts(DOMAIN, 20_000).iter().map(line).collect();
    outcome(&stage.admin.send("POST", "/imports?kind=accounts", &format!("address,name\n{lines}")))
}

fn import_messages(stage: &Stage) -> String {
    let message = |number| format!("From \nSubject: {number}\n\nx\n\n");
    let file: String = (0..stage.scaled(20_000)).map(message).collect();
    let octets = file.len();
    let head =
        json!({ "files": [{ "path": "Inbox", "file_octets": octets, "modified": 0, "octets": octets }] });
    let path = format!("/accounts/{}/import/files", address(SENDER));
    outcome(&stage.admin.send("POST", &path, &format!("{head}\n{file}")))
}

/// Lets the server import from another account of its own.
fn former_server(stage: &mut Stage) {
    let authority = stage.server.authority().to_owned();
    stage.configure(&format!("[import]\nprivate_networks = [\"127.0.0.1\"]\nauthority = {authority:?}"));
    stage.server.add_account("former");
    bulk_mail::append(&stage.server, "former", "INBOX", 0..stage.scaled(20_000) as u64, 5);
}

fn import_by_imap(stage: &Stage) -> String {
    let port = stage.server.port(Service::Imaps);
    let source =
        json!({ "host": "127.0.0.1", "port": port, "login": address("former"), "password": PASSWORD });
    stage.ask("POST", &format!("/accounts/{}/import/imap", address(SENDER)), &source)
}

fn full_server(stage: &mut Stage) {
    stage.appoint_for_server();
    bulk_mail::append(&stage.server, SENDER, "INBOX", 0..stage.scaled(20_000) as u64, 5);
}

fn backup_target(stage: &mut Stage) {
    let folder = stage.server.configuration().with_file_name("backups");
    fs::create_dir(&folder).expect("a writable folder");
    stage.configure(&format!("[backup]\nstore = \"folder\"\nfolder = {folder:?}\ninterval_seconds = 0"));
    full_server(stage);
}

fn backup(stage: &mut Stage) {
    backup_target(stage);
    assert_eq!(stage.ask("POST", "/backups", NONE), "200");
}

fn many_domains(stage: &mut Stage) {
    stage.appoint_for_server();
    for number in 0..stage.scaled(200) {
        stage.token.ok("POST", "/domains", &json!({ "name": format!("d{number}.test") }));
    }
}

fn large_directory(stage: &mut Stage) {
    stage.appoint_for_server();
    stage.token.ok("POST", "/domains", &json!({ "name": OTHER }));
    let user = |number| {
        format!(
            "dn: uid=u{number},ou=people,{BASE}\nobjectClass: inetOrgPerson\nuid: u{number}\ncn: User {number}\n\
             sn: x\nmail: u{number}@{OTHER}\n\n"
        )
    };
    let ldap = OpenLdap::with_entries(&(0..stage.scaled(20_000)).map(user).collect::<String>());
    let password = ldap.authority().with_file_name("password");
    fs::write(&password, READER_PASSWORD).expect("a writable folder");
    stage.configure(&format!(
        "[[login.ldap]]\ndomains = [\"{OTHER}\"]\nservers = [\"{}\"]\ntls = \"off\"\nsearch_base = \"{BASE}\"\n\
         search_filter = \"(mail={{address}})\"\nsearch_login = \"{READER}\"\nsearch_password_file = {password:?}\n\
         [login.ldap.sync]\ninterval_seconds = 0",
        ldap.url()
    ));
    stage.ldap = Some(ldap);
    let sources = stage.token.get("/sync/sources");
    stage.prepared = sources["items"][0]["name"].as_str().expect("a source").to_owned();
}
