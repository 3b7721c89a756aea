//! The daily work in the webmail. Each test runs a script of `cluster-tests/clients/webmail`.

use sterna_cluster_tests::needs::program;
use sterna_cluster_tests::require;

use super::script::{run, run_on_cluster};
use crate::console::script::needs;

#[test]
fn recipients_are_completed_and_pasted() {
    require!(needs());
    run("recipients");
}

#[test]
fn contacts_are_kept_and_found() {
    require!(needs());
    run("contacts");
}

#[test]
fn events_and_series_are_edited() {
    require!(needs());
    run("calendar");
}

#[test]
fn meetings_are_planned_and_answered() {
    require!(needs());
    run("meetings");
}

#[test]
fn inbox_needs_three_round_trips() {
    require!(needs());
    run("round_trips");
}

#[test]
fn messages_are_written_and_signed() {
    require!(needs());
    run("writing");
}

#[test]
fn messages_are_answered_and_forwarded() {
    require!(needs());
    run("replies");
}

#[test]
fn drafts_survive_and_are_sent_once() {
    require!(needs());
    run("drafts");
}

#[test]
fn sending_is_undone_and_scheduled() {
    require!(needs());
    run("later");
}

#[test]
fn draft_survives_death_of_its_node() {
    require!(needs());
    run_on_cluster("failover");
}

#[test]
fn settings_and_shortcuts_take_effect() {
    require!(needs());
    run("settings");
}

#[test]
fn page_outlasts_lost_connection_and_login() {
    require!(needs());
    run("connection");
}

#[test]
fn installed_app_notifies_of_new_mail() {
    require!(needs());
    run("notifications");
}

#[test]
fn mail_is_listed_filed_and_found() {
    require!(needs());
    run("mail_list");
}

#[test]
fn conversations_show_notices_images_and_files() {
    require!(needs());
    run("reading");
}

#[test]
fn hostile_mail_runs_and_requests_nothing() {
    require!(needs());
    run("hostile_mail");
}

#[test]
fn office_content_survives_each_way() {
    require!(needs(), program("python3"), program("pdftotext"));
    run("office");
}

#[test]
fn very_large_mail_opens_or_says_why() {
    require!(needs());
    run("large_mail");
}

#[test]
fn folders_are_changed_and_shared() {
    require!(needs());
    run("mail_folders");
}

#[test]
fn long_list_scrolls_and_changes_in_batches() {
    require!(needs());
    run("mail_long");
}

#[test]
fn login_leads_to_webmail_and_administration() {
    require!(needs());
    run("login");
}

#[test]
fn webmail_script_cannot_use_console_session() {
    require!(needs());
    run("isolation");
}

#[test]
fn images_and_unsubscribing_pass_address_guard() {
    require!(needs());
    run("remote");
}
