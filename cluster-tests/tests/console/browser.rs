//! The daily work in the console, with a company's data.

use std::net::Ipv4Addr;

use sterna_cluster_tests::cluster::{TestCluster, node};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::free_port;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{Options, Service, TestServer, address};
use sterna_cluster_tests::smtp_sink::Sink;
use sterna_cluster_tests::{needs, require};

use super::script::{self, Company};
use crate::regions::backup_mx::{found, in_region, join};

const SETTINGS: &str = "[webhooks]\nprivate_networks = [\"127.0.0.1\"]\n";

fn run(name: &str) {
    script::run(&Company::start(SETTINGS).server, name);
}

fn run_with_calendars(name: &str) {
    let mut company = Company::start(SETTINGS);
    company.server.restart_with("[public]\n", "[public]\ndav = true\n");
    script::run(&company.server, name);
}

#[test]
fn every_page_passes_axe_core() {
    require!(script::needs());
    run_with_calendars("pages");
}

#[test]
fn accounts_are_sorted_searched_and_changed() {
    require!(script::needs());
    run("accounts");
}

#[test]
fn aliases_and_groups_are_edited() {
    require!(script::needs());
    run("addresses");
}

#[test]
fn console_warns_before_taking_relayed_mail() {
    require!(script::needs());
    run("old_server");
}

#[test]
fn one_account_is_administered() {
    require!(script::needs());
    run("account");
}

#[test]
fn user_sets_up_own_account() {
    require!(script::needs());
    run("my_account");
}

#[test]
fn users_see_name_logo_and_tasks() {
    require!(script::needs());
    let mut company = Company::start("");
    company.server.restart_with("[public]\n", "[public]\ndav = true\nwebmail = true\n");
    script::run(&company.server, "brand");
}

#[test]
fn calendars_are_shared_and_restored() {
    require!(script::needs());
    run_with_calendars("calendars");
}

#[test]
fn employees_help_themselves() {
    require!(script::needs());
    let directory = "[[login.ldap]]\nservers = [\"ldaps://localhost:1\"]\nuser = \"uid={local},dc=test\"\n\
        domains = [\"directory.test\"]\n";
    let mut company = Company::start(directory);
    company.server.restart_with("[public]\n", "[public]\nwebmail_url = \"https://webmail.example.test/\"\n");
    script::run(&company.server, "self_service");
}

#[test]
fn domain_is_set_up() {
    require!(script::needs());
    Company::start(SETTINGS).run_with_resolver("domains");
}

#[test]
fn every_way_creates_same_domain_group_and_role() {
    require!(script::needs());
    run("same_defaults");
}

#[test]
fn overview_and_reports_have_charts() {
    require!(script::needs());
    // A retry would change the counts between the request for them and the chart.
    script::run(&Company::start("[queue]\nfirst_retry_seconds = 3600\n").server, "overview");
}

#[test]
fn checklist_is_shown_until_mail_flows() {
    require!(script::needs(), needs::program("smtp-sink"));
    let names = NameServer::start();
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    let port = free_port();
    let _sink = Sink::accepting(Ipv4Addr::LOCALHOST, port);
    let name_server = Some(names.address());
    let settings = "[backup]\n".to_owned();
    let options = Options { name_server, outbound_port: Some(port), settings, ..Options::default() };
    script::run(&TestServer::start_with(&[], &options), "first_steps");
}

#[test]
fn trace_queue_and_changes_explain_mail() {
    require!(script::needs());
    run("mail_flow");
}

#[test]
fn imports_show_preview_and_progress() {
    require!(script::needs());
    run("imports");
}

#[test]
fn backups_and_settings_are_operated() {
    require!(script::needs());
    run("operation");
}

#[test]
fn configuration_is_changed_and_rolled_back() {
    require!(script::needs());
    run("configuration");
}

#[test]
fn users_and_administrators_work_with_quarantine() {
    require!(script::needs());
    run("quarantine");
}

#[test]
fn console_holds_and_recalls_hits_of_search() {
    require!(script::needs());
    run("searches");
}

#[test]
fn limited_roles_have_their_pages() {
    require!(script::needs());
    run("limited_roles");
}

#[test]
fn two_tabs_keep_each_others_changes() {
    require!(script::needs());
    run("two_tabs");
}

#[test]
fn long_lists_are_sorted_and_counted() {
    require!(script::needs());
    run("long_lists");
}

#[test]
fn chinese_console_translates_server_texts() {
    require!(script::needs());
    run("chinese");
}

#[test]
fn console_changes_leader_and_removes_node() {
    require!(script::needs());
    let cluster = TestCluster::start(&["ann"]);
    cluster.nodes[0].cli(&["account", "role", &address("ann"), "--whole-server", "--mail-access"]);
    script::run(&cluster.nodes[0], "cluster");
}

#[test]
fn console_of_backup_node_shows_regions() {
    require!(script::needs());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let names = NameServer::start();
    let prepare =
        |region| node(&Options { name_server: Some(names.address()), ..in_region(region, &bodies) });
    let mut primary = prepare("south");
    let mut backup = prepare("north");
    found(&mut primary);
    join(&mut backup, &primary);
    primary.cli(&["account", "role", &address("ann"), "--whole-server", "--mail-access"]);
    script::run(&backup, "regions");
}

#[test]
fn console_allows_only_own_scripts() {
    let server = TestServer::start(&[]);
    let mut http = LineClient::connect(server.port(Service::Http));
    http.send(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    let response = http.until_closed();
    let policy = response.lines().find_map(|line| line.strip_prefix("content-security-policy: "));
    let directives: Vec<&str> = policy.expect("a policy").split(';').map(str::trim).collect();
    assert!(directives.contains(&"script-src 'self'"), "{directives:?}");
}
