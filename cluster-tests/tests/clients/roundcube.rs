//! Roundcube in a browser.

use sterna_cluster_tests::browser::{Browser, View};
use sterna_cluster_tests::host::wait_for;
use sterna_cluster_tests::server::{PASSWORD, TestServer, address};
use sterna_cluster_tests::webmail::WebProgram;
use sterna_cluster_tests::{needs, require};

use crate::support::mail;

/// WebDriver's code for the Enter key.
const ENTER: char = '\u{E007}';

#[test]
fn roundcube_reads_moves_shares_and_sends_mail() {
    require!(needs::browser(), needs::roundcube());
    let server = TestServer::start(&["ann", "bob"]);
    for subject in ["quarterly figures", "lunch"] {
        mail::deliver(&server, "ann", subject);
    }
    let webmail = WebProgram::roundcube(&server);
    let browser = Browser::start();
    browser.set_view(View { width: 1280, height: 800, is_dark: false });
    browser.open(&webmail.url());
    browser.type_into("Username", &address("ann"));
    browser.type_into("Password", PASSWORD);
    browser.click("Login");
    browser.await_text("lunch");

    browser.type_into("Search terms", &format!("figures{ENTER}"));
    wait_for("the search", || {
        (browser.run("return document.body.innerText.includes('lunch')") == false).then_some(())
    });
    browser.click("quarterly figures");
    let preview = "return document.querySelector('#messagecontframe').contentDocument?.body?.innerText.includes('Hello.')";
    wait_for("the message", || (browser.run(preview) == true).then_some(()));
    browser.click("Archive");
    let mut ann = mail::log_in(&server, "ann");
    let mut await_status = |folder: &str, expected: &str| {
        wait_for(expected, || {
            let status = mail::command(&mut ann, &format!("STATUS {folder} (MESSAGES UNSEEN)"));
            status[0].ends_with(expected).then_some(())
        });
    };
    await_status("Archive", "(MESSAGES 1 UNSEEN 0)");

    browser.open(&format!("{}?_task=settings&_action=edit-folder&_mbox=Archive&_framed=1", webmail.url()));
    browser.click("Add");
    browser.type_into("User:", &address("bob"));
    browser.click("Save");
    browser.await_text("Successfully added access rights");
    let mut bob = mail::log_in(&server, "bob");
    mail::command(&mut bob, "EXAMINE \"Other Users/ann@example.test/Archive\"");

    browser.open(&format!("{}?_task=mail&_action=compose&_to={}", webmail.url(), address("bob")));
    browser.type_into("Subject", "from the browser");
    browser.type_into("Message Body", "Grüße");
    browser.click("Send");
    let received = mail::wait_for_messages(&server, "bob", 1);
    assert!(received[0].contains("Subject: from the browser"), "{}", received[0]);
    await_status("Sent", "(MESSAGES 1 UNSEEN 0)");
    // Roundcube returns to the inbox by itself, which would replace a page that is opened earlier.
    browser.await_text("lunch");

    browser.open(&format!("{}?_task=settings&_action=plugin.managesieve-vacation", webmail.url()));
    browser.await_text("Reply interval");
}
