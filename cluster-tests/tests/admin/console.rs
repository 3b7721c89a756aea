//! The console in a real browser.

use std::env;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use serde_json::json;
use sterna_cluster_tests::browser::{Browser, View};
use sterna_cluster_tests::cluster::{node, refused};
use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::host::{free_port, wait_for};
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, PASSWORD, Service, TestServer, address};
use sterna_cluster_tests::{needs, require};

use crate::regions::backup_mx::{found, in_region, join};
use crate::support::mail;

const DESKTOP: View = View { width: 1280, height: 800, is_dark: false };
const PHONE: View = View { width: 390, height: 844, is_dark: true };

/// An account name that would run a script if the console treated the name as markup.
const MARKUP: &str = "<img src=x onerror=alert(1)>";

/// A script that lists a page's layout problems on a narrow screen, and its problems for screen readers.
const FAULTS: &str = "const all = (selector) => [...document.querySelectorAll(selector)];
    const ids = all('[id]').map((one) => one.id);
    const fields = all('input:not([hidden]), select, textarea');
    return [
        all('h1').length !== 1 && 'not one main heading',
        new Set(ids).size < ids.length && 'an id twice',
        ...fields.filter((one) => !one.labels.length && !one.ariaLabel).map((one) => `no label: ${one.outerHTML}`),
        /\\b(undefined|null|NaN)\\b|\\[object /.exec(document.body.innerText.replaceAll(/[[{].*[\\]}]/g, ''))?.[0],
        document.documentElement.scrollWidth > innerWidth && 'wider than the screen',
    ].filter(Boolean)";

/// Checks the page when it has loaded, and stores screenshots in the folder that `STERNA_SCREENSHOTS` names.
pub(super) fn inspect(browser: &Browser, page: &str) {
    let is_loaded = "return !!document.querySelector('h1') && !document.querySelector('[aria-busy]')";
    wait_for(&format!("all lists of {page}"), || (browser.run(is_loaded) == true).then_some(()));
    assert_eq!(browser.unnamed_elements(), [""; 0], "{page}");
    browser.set_view(PHONE);
    assert_eq!(browser.run(FAULTS), json!([]), "{page}");
    browser.set_view(DESKTOP);
    let Some(folder) = env::var_os("STERNA_SCREENSHOTS").map(PathBuf::from) else { return };
    let store = |view: View, name: &str| {
        browser.set_view(view);
        browser.run("scrollTo(0, 0)");
        browser.screenshot(&folder.join(format!("{page}-{name}.png")), true);
    };
    store(DESKTOP, "desktop-light");
    store(View { is_dark: true, ..DESKTOP }, "desktop-dark");
    store(View { is_dark: false, ..PHONE }, "phone-light");
    store(PHONE, "phone-dark");
    browser.set_view(DESKTOP);
}

/// Waits until the browser has drawn this many QR codes. This also shows that the content security policy
/// allows these images.
fn await_qr_codes(browser: &Browser, count: usize) {
    let script = "return [...document.querySelectorAll('img[alt=\"QR code\"]')].filter((one) => one.naturalWidth).length";
    wait_for("QR codes", || (browser.run(script) == count).then_some(()));
}

/// Checks that bob's page can set up a phone and disconnect his sessions. Bob must already have logged in by
/// IMAP.
fn check_devices(server: &TestServer, browser: &Browser) {
    await_qr_codes(browser, 1);
    let link = format!("https://{HOST_NAME}/email.mobileconfig?email=bob%40{DOMAIN}&signed=yes");
    assert_eq!(browser.run("return document.querySelector('a[download]').href"), link);
    browser.await_text("This browser");
    browser.await_text("IMAP\n");
    inspect(browser, "mine");
    browser.click("Set up");
    browser.type_into("Your password", PASSWORD);
    browser.click("Continue");
    await_qr_codes(browser, 2);
    inspect(browser, "second-factor");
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

/// Opens the console of a server.
pub(super) fn open(server: &TestServer) -> Browser {
    let browser = Browser::start();
    browser.set_view(DESKTOP);
    browser.open(&format!("http://127.0.0.1:{}/", server.port(Service::Http)));
    browser
}

fn await_absence(browser: &Browser, text: &str) {
    let script = format!("return document.querySelector('main').innerText.includes({})", json!(text));
    wait_for(&format!("{text:?} to go away"), || (browser.run(&script) == false).then_some(()));
}

/// Checks that the browser gets a content security policy, and that the policy blocks inline scripts.
fn check_content_security_policy(browser: &Browser) {
    let policy = browser.run("return fetch('/').then((page) => page.headers.get('Content-Security-Policy'))");
    let policy = policy.as_str().expect("a policy");
    for directive in
        ["default-src 'none';", "script-src 'self';", "connect-src 'self';", "frame-ancestors 'none'"]
    {
        assert!(policy.contains(directive) && !policy.contains("unsafe"), "{policy}");
    }
    let inline = "document.head.append(Object.assign(document.createElement('script'), { text: 'window.ran = true' }));
        return 'ran' in window";
    assert_eq!(browser.run(inline), false);
}

fn check_domain_and_group(server: &TestServer, browser: &Browser) {
    let international = "bücher.παράδειγμα.例え.test";
    server.cli(&["domain", "add", international]);
    browser.click("Domains");
    browser.await_text("Unknown addresses");
    browser.await_text(international);
    server.cli(&["domain", "delete", international]);
    inspect(browser, "domains");
    browser.type_into("Search", "nothing");
    browser.await_text("Nothing matches.");
    browser.run(&format!("location.hash = '#/domains/{DOMAIN}'"));
    browser.await_text("_dmarc");
    browser.await_text("the key is not published");
    // The field already contains 0, and the typed digit is appended.
    browser.type_into("Aliases that each user may create", "2");
    browser.click("Save");
    browser.await_text("Saved.");
    inspect(browser, "domain");

    browser.click(&address("team"));
    browser.click("Add members");
    browser.type_into("Addresses", "eve@elsewhere.test");
    browser.click("Add");
    browser.await_text("Remove");
    inspect(browser, "group");
    assert!(server.cli(&["group", "members", &address("team")]).stdout.contains("eve@elsewhere.test"));
}

fn check_accounts(server: &TestServer, browser: &Browser) {
    browser.navigation_ms("#/accounts", "main tbody a[href^='#/accounts/']");
    browser.await_text(MARKUP);
    browser.click("Create an account");
    browser.type_into("Address", &address("carol"));
    browser.click("Create");
    browser.await_text("It is not shown again");
    inspect(browser, "password");
    browser.click("Done");
    inspect(browser, "accounts");
    browser.type_into("Search", "CAROL");
    await_absence(browser, MARKUP);
    browser.await_text(&address("carol"));
    // Input in the search field starts a timer, and a click opens another page before that timer fires. The
    // delayed search must not navigate back. The test checks this in a timer with a later deadline, which
    // therefore fires after the search's timer.
    let leave = "document.querySelector('[type=search]').dispatchEvent(new Event('input'));
        document.querySelector('main tbody a').click();
        return new Promise((done) => setTimeout(() => done(decodeURIComponent(location.hash)), 300))";
    assert_eq!(browser.run(leave), format!("#/accounts/{}", address("carol")));
    browser.await_text("Forward mail to");
    browser.type_into("Administers these domains", DOMAIN);
    browser.click("Save");
    let role = || server.cli(&["account", "role", &address("carol"), "--json"]).stdout;
    let role = wait_for("the role", || Some(role()).filter(|role| role.contains(DOMAIN)));
    assert!(!role.contains("true"), "mail access must be off by default: {role}");
    inspect(browser, "account");
    browser.click("Delete");
    browser.type_into(&format!("Type {} to confirm", address("carol")), &address("carol"));
    browser.click("Delete the account");
    browser.await_text("is deleted");
    refused(server, &["account", "show", &address("carol")]);

    browser.click("Changes");
    browser.click(&format!("Deletes an account: {}", address("carol")));
    browser.await_text("keep copy");
    inspect(browser, "changes");
}

/// Checks the queue page. Mail to `far.test` stays in the queue, because that domain's server refuses
/// connections.
fn check_queue(server: &TestServer, browser: &Browser) {
    mail::submit(server, "ann", &["eve@far.test"], "Subject: late\r\n\r\nHello.\r\n");
    let has_failed = || server.cli(&["queue", "list", "--json"]).stdout.contains("\"status\"");
    wait_for("the first attempt", || has_failed().then_some(()));
    browser.click("Queue");
    browser.click("eve@far.test");
    inspect(browser, "queue");
    browser.click("Hold");
    wait_for("the hold", || {
        (browser.run("return !!document.querySelector('summary .warn')") == true).then_some(())
    });
    browser.click("eve@far.test");
    browser.click("Delete");
    browser.await_text("Its sender gets no report.");
    browser.click("Delete");
    browser.await_text("The queue is empty");
    assert_eq!(mail::queue(server), [""; 0]);
}

fn check_doctor(server: &TestServer, browser: &Browser) {
    browser.click("Doctor");
    browser.await_text("The checks have not run yet");
    browser.click("Check now");
    browser.click("Accept finding");
    browser.type_into("Reason", MARKUP);
    browser.click("Save");
    browser.await_text("Reopen");
    assert!(server.cli(&["doctor", "--accepted"]).stdout.contains(MARKUP));
    inspect(browser, "doctor");
}

/// Creates an app password for IMAP and SMTP on bob's page.
fn check_app_password(server: &TestServer, browser: &Browser) {
    browser.run(
        "[...document.querySelectorAll('.card')].find((card) => card.innerText.startsWith('App passwords'))
            .querySelector('button').click()",
    );
    browser.type_into("Your password", PASSWORD);
    browser.run("document.querySelector('dialog [name=name]').value = 'Laptop'");
    for protocol in ["POP3: ", "ManageSieve: ", "JMAP: "] {
        browser.click(protocol);
    }
    browser.choose("After 90 days");
    inspect(browser, "app-password");
    browser.run("document.querySelector('dialog .primary').click()");
    browser.await_text("It is not shown again");
    browser.await_text("IMAP, SMTP\nuntil");
    browser.run("document.querySelectorAll('dialog').forEach((dialog) => dialog.close())");
    inspect(browser, "app-passwords");
    let list = server.cli(&["account", "app-password", &address("bob")]).stdout;
    let line = list.lines().find(|line| line.contains("imap, smtp")).expect("listed");
    server.cli(&[
        "account",
        "app-password",
        &address("bob"),
        "--remove",
        line.split(' ').next().expect("an id"),
    ]);
}

/// Creates a personal alias on bob's page.
fn check_personal_alias(server: &TestServer, browser: &Browser) {
    browser.click("Create an alias");
    browser.type_into("Begins with", "shop");
    browser.run("document.querySelector('[name=days]').value = 7");
    inspect(browser, "alias");
    browser.click("Create");
    browser.await_text("Personal, until");
    let listed = server.cli(&["alias", "list"]).stdout;
    let alias = listed.split_whitespace().find(|word| word.starts_with("shop.")).expect("listed");
    mail::send_text(server.port(Service::Mx), alias, "offer", "Hello.").expect("accepted");
    mail::wait_for_messages(server, "bob", 1);
    assert!(
        !server.cli(&["export", "--directory"]).stdout.contains(alias),
        "a personal alias must not be part of the exported directory"
    );
}

fn check_own_page(server: &TestServer, browser: &Browser) {
    server.cli(&["account", "temporary-password", &address("bob")]);
    mail::deliver(server, "bob", MARKUP);
    let mut wire = mail::log_in(server, "bob");
    for line in ["SELECT INBOX", "STORE 1:* +FLAGS (\\Deleted)", "EXPUNGE"] {
        mail::command(&mut wire, line);
    }
    browser.log_in(&address("bob"), PASSWORD);
    browser.await_text("Absence note");
    assert_eq!(browser.run("return document.querySelectorAll('nav a').length"), 1, "too many pages");
    browser.await_text("Access to mail");
    browser.click("Answer mail with this note");
    browser.type_into("Text", "I am \"away\".");
    browser.click("Save");
    browser.await_text("Saved.");
    let script = server.cli(&["sieve", "get", &address("bob"), "Sterna console"]).succeeded().stdout;
    assert!(script.contains(r#"vacation "I am \"away\".""#), "{script}");
    check_app_password(server, browser);
    check_personal_alias(server, browser);
    check_devices(server, browser);
    browser.click("Show");
    browser.await_text("Deleted from INBOX");
    browser.await_text(MARKUP);
    inspect(browser, "deleted");
    browser.click("Restore");
    browser.await_text("Restored to INBOX: 1");
    assert_eq!(mail::count(server, "bob"), 2);

    browser.choose("中文");
    browser.await_text("管理员的操作");
    assert_eq!(browser.run("return document.documentElement.lang"), "zh");
    inspect(browser, "mine-chinese");
    browser.click("删除");
    browser.click("删除别名");
    await_absence(browser, "shop.");
    assert!(!server.cli(&["alias", "list"]).stdout.contains("shop."));
}

#[test]
fn administrator_clicks_through_console() {
    require!(needs::browser());
    let names = NameServer::start();
    names.add_mx(DOMAIN, 10, HOST_NAME);
    names.add_address("far.test", Ipv4Addr::LOCALHOST);
    let settings = format!("[public]\nhttps = [\"127.0.0.1:{}\"]\n", free_port());
    let name_server = Some(names.address());
    let outbound_port = Some(free_port());
    let options = Options { name_server, outbound_port, settings, ..Options::default() };
    let server = TestServer::start_with(&["ann", "bob"], &options);
    server.cli(&["account", "role", &address("ann"), "--whole-server"]).succeeded();
    server.cli(&["account", "set", &address("bob"), "--name", MARKUP]).succeeded();
    server.cli(&["alias", "add", &address("info"), &address("ann"), &address("bob")]);
    server.cli(&["group", "add", &address("team"), "--owner", &address("bob")]);
    mail::deliver(&server, "bob", "hello");

    let browser = open(&server);
    assert!(browser.first_paint_ms() > 0.0);
    inspect(&browser, "login");
    check_content_security_policy(&browser);
    browser.log_in(&address("ann"), PASSWORD);
    // Discard the expected errors: the blocked inline script, and the first request, which has no session.
    browser.errors();
    browser.await_text("a single server");
    inspect(&browser, "overview");
    check_domain_and_group(&server, &browser);
    check_accounts(&server, &browser);
    check_queue(&server, &browser);
    browser.click("Trace");
    browser.await_text(&address("bob"));
    browser.click(&address("bob"));
    inspect(&browser, "trace");
    check_doctor(&server, &browser);
    browser.click("Cluster");
    browser.await_text("This is a single server");
    browser.click("Log out");
    browser.await_text("Log in");
    check_own_page(&server, &browser);
    // On a single server the request to `/v1/cluster` fails, and the browser reports that as an error.
    let errors: Vec<String> =
        browser.errors().into_iter().filter(|error| !error.contains("/v1/cluster")).collect();
    assert!(errors.is_empty(), "{errors:?}");
}

#[test]
fn console_of_backup_node_shows_regions() {
    require!(needs::browser());
    let bodies = tempfile::tempdir().expect("a temporary folder");
    let names = NameServer::start();
    let prepare =
        |region| node(&Options { name_server: Some(names.address()), ..in_region(region, &bodies) });
    let mut primary = prepare("south");
    let mut backup = prepare("north");
    found(&mut primary);
    join(&mut backup, &primary);
    primary.cli(&["account", "role", &address("ann"), "--whole-server"]);
    let browser = open(&backup);
    browser.log_in(&address("ann"), PASSWORD);
    browser.click("Cluster");
    for text in ["Backup region", "1 of 1 reachable", "This backup node", "All mail is handed over"] {
        browser.await_text(text);
    }
    inspect(&browser, "cluster");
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
