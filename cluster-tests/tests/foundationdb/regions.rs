//! A backup MX and a standby beside a primary region on FoundationDB.

use sterna_cluster_tests::admin_api::ApiCaller;
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::on_foundationdb::SharedDatabase;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_fdb_server::TestDatabase;

use crate::support::mail;
use crate::support::many_accounts::random_text;

fn in_region(name: &str) -> Options {
    Options { cluster: format!("region = {name:?}\nprimary_region = \"south\"\n"), ..Options::default() }
}

fn send(node: &TestServer, account: &str, text: &str) -> Result<String, String> {
    mail::send_text(node.port(Service::Mx), &address(account), "regions", text)
}

#[test]
fn backup_mx_holds_mail_without_foundationdb() {
    let shared = SharedDatabase::new(TestDatabase::double());
    let double = shared.database.server();
    let [primary] = shared.start(&["ann"], &in_region("south"));
    let mut backup = shared.node(&in_region("north"));
    backup.run();
    primary.add_account("bob");
    // The copy of the directory follows a moment later.
    wait_for("mail for a new account to be held", || {
        double.set_faults("");
        let before = mail::count(&primary, "ann");
        send(&backup, "ann", "Hello.").expect("accepted");
        wait_for("the hand-over", || (mail::count(&primary, "ann") > before).then_some(()));
        double.set_faults("away");
        backup.kill();
        backup.run();
        send(&backup, "bob", "Held.").ok()
    });
    assert!(send(&backup, "unknown", "Hello.").is_err_and(|reply| reply.contains("451")));
    assert!(ApiCaller::token(&backup).get("/region")["backup"]["messages"]["entries"].as_u64() > Some(0));
    double.set_faults("");
    assert_eq!(mail::wait_for_messages(&primary, "bob", 1).len(), 1);
    backup.stop();
}

#[test]
fn standby_copies_bodies_and_takes_over() {
    let shared = SharedDatabase::new(TestDatabase::any());
    let [mut primary] = shared.start(&["ann"], &in_region("south"));
    send(&primary, "ann", &random_text(50_000)).expect("accepted");
    let mut options = in_region("north");
    options.cluster += "standby = true\n";
    options.settings = format!("[standby]\nbodies = {{ folder = {:?} }}\n", shared.path("north"));
    let mut standby = shared.node(&options);
    standby.run();
    wait_for("the first comparison", || {
        ApiCaller::token(&standby).get("/region")["backup"]["bodies"]["age_seconds"].as_u64()
    });
    for octets in [100, 60_000, 400_000] {
        send(&primary, "ann", &random_text(octets)).expect("accepted");
    }
    let before = mail::messages(&primary, "ann");
    primary.kill();
    let count = |folder: String| std::fs::read_dir(shared.path(&folder)).map_or(0, Iterator::count);
    let objects = |region: &str| ["segments", "bodies"].map(|kind| count(format!("{region}/{kind}")));
    wait_for("the copies", || (objects("north") == objects("bodies")).then_some(()));
    standby.stop();
    std::fs::remove_dir_all(shared.path("bodies")).expect("destroyed");
    standby.reconfigure("primary_region = \"south\"", "primary_region = \"north\"");
    standby.cli(&["region", "promote", "--accept-loss"]);
    standby.run();
    assert_eq!(mail::messages(&standby, "ann"), before);
    primary.launch();
    assert!(!primary.wait().success(), "the former primary must not serve");
}
