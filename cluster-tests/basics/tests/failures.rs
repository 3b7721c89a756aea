//! Mail survives the loss of a leader, of the primary region, and of a data folder.

use std::fs;

use serde_json::Value;
use sterna_cluster_tests::certificates;
use sterna_cluster_tests::cluster::{self, TestCluster};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::s3::{ACCESS_KEY, S3Server, SECRET_KEY};
use sterna_cluster_tests::server::{DOMAIN, Options, Service, TestServer, address};

use crate::mail;

/// Delivers a message to ann, and retries as another mail server does.
fn deliver_with_retries(server: &TestServer, subject: &str) {
    wait_for("the acceptance of a message", || {
        let reply = mail::send_text(server.port(Service::Mx), &address("ann"), subject, "Hello.");
        reply.inspect_err(|refusal| assert!(!refusal.starts_with('5'), "{refusal}")).ok()
    });
}

#[test]
fn cluster_with_bucket_survives_killed_leader() {
    let s3 = S3Server::start(&["mail"]);
    // The bucket's client needs some CA even for plain HTTP, and the system may have none.
    let folder = tempfile::tempdir().expect("a temporary folder");
    let authority = certificates::generate(folder.path(), &["localhost"]).authority;
    let settings = format!(
        "[bodies]\nstore = \"s3\"\nbucket = \"mail\"\nendpoint = {:?}\nplain_http = true\n\
         authority = {authority:?}\nsegment_age_seconds = 1\n",
        s3.endpoint()
    );
    let environment = vec![("AWS_ACCESS_KEY_ID", ACCESS_KEY), ("AWS_SECRET_ACCESS_KEY", SECRET_KEY)];
    let mut trio =
        TestCluster::start_with(&["ann"], &Options { settings, environment, ..Options::default() });
    let leader = trio.leader("mail", 0);
    deliver_with_retries(&trio.nodes[leader], "before");
    wait_for("the body in the bucket", || {
        let status = trio.nodes[leader].cli(&["bodies", "status", "--json"]).stdout;
        (serde_json::from_str::<Value>(&status).expect("JSON")["staged"] == 0).then_some(())
    });

    trio.nodes[leader].kill();
    deliver_with_retries(&trio.nodes[(leader + 1) % 3], "after");
    // A retry after a commit with an unknown outcome may store a message twice.
    let messages = wait_for("the second message", || {
        mail::messages_now(&trio.nodes[(leader + 2) % 3], "ann")
            .filter(|all| all.concat().contains("Subject: after"))
    });
    assert!(messages[0].contains("Subject: before"), "{messages:?}");
    trio.nodes[leader].run();
    assert_eq!(mail::wait_for_messages(&trio.nodes[leader], "ann", 2)[..2], messages[..2]);
}

#[test]
fn backup_mx_holds_mail_until_primary_returns() {
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let [mut primary, mut backup] = ["south", "north"].map(|region| {
        cluster::node(&Options {
            cluster: format!("region = {region:?}\n"),
            settings: format!("[bodies]\nfolder = {:?}\n", bodies.path()),
            ..Options::default()
        })
    });
    primary.cli(&["cluster", "init"]);
    primary.run();
    primary.cli(&["domain", "add", DOMAIN]);
    primary.add_account("ann");
    backup.cli(&cluster::join_command(&primary, 1).iter().map(String::as_str).collect::<Vec<_>>());
    backup.run();
    deliver_with_retries(&backup, "passed on");
    mail::wait_for_messages(&primary, "ann", 1);

    primary.kill();
    deliver_with_retries(&backup, "held");
    primary.run();
    let messages = mail::wait_for_messages(&primary, "ann", 2);
    assert!(messages.len() == 2 && messages[1].contains("Subject: held"), "{messages:?}");
}

#[test]
fn backup_restores_lost_data_folder() {
    let backups = tempfile::tempdir().expect("a temporary folder");
    let settings =
        format!("[backup]\nstore = \"folder\"\nfolder = {:?}\ninterval_seconds = 0\n", backups.path());
    let mut server = TestServer::start_with(&["ann"], &Options { settings, ..Options::default() });
    mail::deliver(&server, "ann", "backed up");
    let messages = mail::wait_for_messages(&server, "ann", 1);
    server.cli(&["backup", "run"]);
    let key = server.cli(&["cluster", "key"]).stdout;
    server.stop();

    fs::remove_dir_all(server.data()).expect("removed");
    fs::create_dir(server.data()).expect("created");
    fs::write(server.data().join("cluster.key"), key).expect("written");
    server.cli(&["backup", "restore", "--all"]);
    server.run();
    assert_eq!(mail::messages(&server, "ann"), messages);
}
