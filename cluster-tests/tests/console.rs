//! The console in a real browser.

use std::env;
use std::path::PathBuf;

use sterna_cluster_tests::browser::{Browser, View};
use sterna_cluster_tests::cluster::refused;
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer, address};

use crate::support::mail;

const DESKTOP: View = View { width: 1280, height: 800, is_dark: false };
const PHONE: View = View { width: 390, height: 844, is_dark: true };

/// Name of an account that would run a script if it was taken for markup.
const MARKUP: &str = "<img src=x onerror=alert(1)>";

/// Stores screenshots in the folder that `STERNA_SCREENSHOTS` names.
fn photograph(browser: &Browser, page: &str) {
    let Some(folder) = env::var_os("STERNA_SCREENSHOTS").map(PathBuf::from) else { return };
    let store = |view: View, name: &str| {
        browser.set_view(view);
        browser.screenshot(&folder.join(format!("{page}-{name}.png")), true);
    };
    store(DESKTOP, "desktop-light");
    store(View { is_dark: true, ..DESKTOP }, "desktop-dark");
    store(View { is_dark: false, ..PHONE }, "phone-light");
    store(PHONE, "phone-dark");
    browser.set_view(DESKTOP);
}

/// Waits until the browser has drawn this many QR codes: its policy for images might forbid them.
fn await_qr_codes(browser: &Browser, count: usize) {
    let script = "return [...document.querySelectorAll('img[alt=\"QR code\"]')].filter((one) => one.naturalWidth).length";
    wait_for("QR codes", || (browser.run(script) == count).then_some(()));
}

/// Sets up a phone and ends sessions on bob's page, after a login by IMAP.
fn check_devices(server: &TestServer, browser: &Browser) {
    await_qr_codes(browser, 1);
    let link = format!("https://{HOST_NAME}/email.mobileconfig?email=bob%40{DOMAIN}&signed=yes");
    assert_eq!(browser.run("return document.querySelector('a[download]').href"), link);
    browser.await_text("This browser");
    browser.await_text("IMAP\n");
    photograph(browser, "mine");
    browser.click("Set up");
    await_qr_codes(browser, 2);
    photograph(browser, "second-factor");
    browser.click("Cancel");

    let mut wire = mail::log_in(server, "bob");
    wire.send_line("a IDLE");
    wire.expect("+");
    browser.click("Disconnect all");
    browser.await_text("Other browsers are logged out");
    browser.click("Disconnect");
    browser.await_text("All other sessions have ended.");
    wire.expect("* BYE");
    let sessions = server.cli(&["account", "sessions", &address("bob")]).succeeded().stdout;
    assert!(sessions.lines().count() == 2 && sessions.contains("127.0.0.1"), "{sessions}");
}

#[test]
fn administrator_clicks_through_console() {
    let names = NameServer::start();
    names.add_mx(DOMAIN, 10, HOST_NAME);
    let settings = format!("[public]\nhttps = [\"127.0.0.1:{}\"]\n", free_port());
    let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    server.cli(&["account", "role", &address("ann"), "--whole-server"]).succeeded();
    server.cli(&["account", "set", &address("bob"), "--name", MARKUP]).succeeded();
    mail::deliver(&server, "bob", "hello");

    let browser = Browser::start();
    browser.set_view(DESKTOP);
    browser.open(&format!("http://127.0.0.1:{}/", server.port(Service::Http)));
    browser.await_text("Log in");
    photograph(&browser, "login");
    let log_in = |name: &str| {
        browser.type_into("Address", &address(name));
        browser.type_into("Password", PASSWORD);
        browser.click("Log in");
    };
    log_in("ann");
    browser.await_text("Nodes");
    // The first request finds no session, which the browser reports.
    browser.errors();
    browser.await_text("a single server");
    photograph(&browser, "overview");

    browser.click("Domains");
    browser.await_text("Unknown addresses");
    photograph(&browser, "domains");
    browser.click(DOMAIN);
    browser.await_text("_dmarc");
    browser.await_text("the key is not published");
    photograph(&browser, "domain");

    browser.click("Accounts");
    browser.await_text(MARKUP);
    browser.click("Create an account");
    browser.type_into("Address", &address("carol"));
    browser.click("Create");
    browser.await_text("It is not shown again");
    photograph(&browser, "password");
    browser.click("Done");
    browser.type_into("Search", "CAROL");
    browser.await_text(&address("carol"));
    photograph(&browser, "accounts");
    browser.click(&address("carol"));
    browser.await_text("Forward mail to");
    photograph(&browser, "account");
    browser.click("Delete");
    browser.type_into(&format!("Type {} to confirm", address("carol")), &address("carol"));
    browser.click("Delete the account");
    browser.await_text("is deleted");
    refused(&server, &["account", "show", &address("carol")]);

    browser.click("Queue");
    browser.await_text("The queue is empty");
    photograph(&browser, "queue");
    browser.click("Trace");
    browser.await_text(&address("bob"));
    browser.click(&address("bob"));
    photograph(&browser, "trace");
    browser.click("Doctor");
    browser.await_text("The checks have not run yet");
    browser.click("Check now");
    browser.click("Accept finding");
    browser.type_into("Reason", MARKUP);
    browser.click("Save");
    browser.await_text("Reopen");
    assert!(server.cli(&["doctor", "--accepted"]).stdout.contains(MARKUP));
    photograph(&browser, "doctor");
    browser.click("Cluster");
    browser.await_text("This is a single server");

    mail::deliver(&server, "bob", MARKUP);
    let mut wire = mail::log_in(&server, "bob");
    for line in ["SELECT INBOX", "STORE 1:* +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, line);
    }
    browser.click("Log out");
    browser.await_text("Address");
    log_in("bob");
    browser.await_text("Absence note");
    assert_eq!(browser.run("return document.querySelectorAll('nav a').length"), 1, "only the own page");
    browser.click("Answer mail with this note");
    browser.type_into("Text", "I am \"away\".");
    browser.click("Save");
    browser.await_text("Saved.");
    check_devices(&server, &browser);
    browser.click("Show");
    browser.await_text("Deleted from INBOX");
    browser.await_text(MARKUP);
    photograph(&browser, "deleted");
    browser.click("Restore");
    browser.await_text("Restored to INBOX: 1");
    assert_eq!(mail::count(&server, "bob"), 1);
    let script = server.cli(&["sieve", "get", &address("bob"), "Sterna console"]).succeeded().stdout;
    assert!(script.contains(r#"vacation "I am \"away\".""#), "{script}");
    // A single server has no cluster, which the browser reports too.
    let errors: Vec<String> =
        browser.errors().into_iter().filter(|error| !error.contains("/v1/cluster")).collect();
    assert!(errors.is_empty(), "{errors:?}");
}
