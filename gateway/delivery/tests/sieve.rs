//! Sieve scripts at delivery, over real sockets.

use std::time::Duration;

use sterna_gateway_delivery::deliver::Envelope;
use sterna_gateway_delivery::deliver::envelope::DeliveryTarget;
use sterna_storage_directory::{FilterScript, ScriptStage};
use sterna_storage_kv::record::Record;
use sterna_storage_mail::mailstore::MailboxName;

use crate::server::{Client, TestServer};

const MESSAGE: &str = "From: S <s@far.example>\r\nTo: bob@a.example\r\nMessage-ID: <1@far.example>\r\n\
                       Subject: hi\r\n\r\nHello";

async fn with_script(account: &str, text: &str) -> (TestServer, Client) {
    let server = TestServer::new().await;
    activate(&server, account, text).await;
    let mut client = server.connect(server.mx).await;
    client.hello("EHLO").await;
    (server, client)
}

async fn activate(server: &TestServer, account: &str, text: &str) {
    let id = server.account(account).await.id;
    let script = FilterScript { name: "main".into(), text: text.into() };
    server.directory.put_script(id, &script).await.expect("stored");
    server.directory.activate_script(id, Some("main")).await.expect("activated");
}

async fn count(server: &TestServer, account: &str, folder: &str) -> u64 {
    let id = server.account(account).await.id;
    let name: MailboxName = folder.parse().expect("a name");
    let mailbox = server.mail.mailbox(id, &name).await.expect("exists").id;
    server.mail.status(id, mailbox).await.expect("readable").messages.into()
}

/// Returns the address, the return path and the sender for each remote recipient in the queue.
async fn queued(server: &TestServer) -> Vec<(String, Option<String>, Option<String>)> {
    let entries = server.queue.list(None, 10).await.expect("readable");
    let shown = entries.iter().flat_map(|entry| {
        let envelope = Envelope::decode(&entry.entry.payload).expect("a valid envelope");
        let text =
            |path: &Option<sterna_gateway_smtp::codec::SmtpAddress>| path.as_ref().map(ToString::to_string);
        let path = text(&envelope.return_path);
        let sender = text(&envelope.sender);
        let remote = envelope.recipients.into_iter().filter(|one| one.target == DeliveryTarget::Remote);
        remote.map(|one| (one.address.to_string(), path.clone(), sender.clone())).collect::<Vec<_>>()
    });
    shown.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn script_files_copies_with_edited_header() {
    let script = r#"require ["fileinto", "mailbox", "imap4flags", "editheader", "copy"];
        fileinto :copy :create :flags "\\Seen" "Lists/Dev"; addheader "X-Rule" "dev";"#;
    let (server, mut client) = with_script("bob@a.example", script).await;
    let reply = client.mail("s@far.example", &["bob@a.example", "ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(count(&server, "bob@a.example", "Lists/Dev").await, 1);
    let inbox = server.inbox("bob@a.example").await;
    assert_eq!(inbox.len(), 1);
    assert!(inbox[0].contains("\r\nX-Rule: dev\r\nReceived: "), "{}", inbox[0]);
    assert!(inbox[0].ends_with("Subject: hi\r\n\r\nHello\r\n"), "{}", inbox[0]);
    let others = server.inbox("ann@a.example").await;
    assert!(others.len() == 1 && !others[0].contains("X-Rule"), "{others:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_script_above_limits_keeps_message() {
    // An earlier release has stored this script, which has too many regular expressions now.
    let script = format!(
        "require \"regex\"; if header :regex \"subject\" [{}\"h\"] {{ discard; }}",
        "\"h\",".repeat(500)
    );
    let (server, mut client) = with_script("bob@a.example", &script).await;
    let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let inbox = server.inbox("bob@a.example").await;
    assert!(inbox.iter().any(|message| message.ends_with("Subject: hi\r\n\r\nHello\r\n")), "{inbox:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn included_scripts_have_memory_limit() {
    let includes = |count| {
        let commands: String = (0..count).map(|name| format!("include \"{name}\";")).collect();
        format!("require \"include\"; {commands} discard;")
    };
    let (server, mut client) = with_script("ann@a.example", &includes(2)).await;
    activate(&server, "bob@a.example", &includes(12)).await;
    for account in ["ann@a.example", "bob@a.example"] {
        for name in 0..12 {
            let script = FilterScript { name: name.to_string(), text: "if true{}".repeat(6000) };
            server.directory.put_script(server.account(account).await.id, &script).await.expect("stored");
        }
    }
    let reply = client.mail("s@far.example", &["bob@a.example", "ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(server.inbox("ann@a.example").await.len(), 0);
    let inbox = server.inbox("bob@a.example").await;
    assert!(inbox.iter().any(|message| message.ends_with("Subject: hi\r\n\r\nHello\r\n")), "{inbox:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejection_reaches_sender_before_acceptance() {
    let script = "require \"ereject\"; ereject \"No thanks,\r\nBob\";";
    let (server, mut client) = with_script("bob@a.example", script).await;
    let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
    assert_eq!(reply, "550 5.7.1 Bob", "the last line of the reply");
    let reply = client.mail("s@far.example", &["bob@a.example", "ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "another recipient accepts it: {reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let inbox = count(&server, "bob@a.example", "INBOX").await;
    let junk = count(&server, "bob@a.example", "Junk").await;
    assert_eq!((inbox, junk, server.inbox("ann@a.example").await.len()), (0, 1, 1));
    assert_eq!(queued(&server).await, [], "no DSN is queued, because the sender may be forged");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn redirect_rewrites_return_path_and_reports_return() {
    let script = r#"redirect "bob@away.example"; redirect "bob@a.example";"#;
    let (server, mut client) = with_script("bob@a.example", script).await;
    let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    let waiting = queued(&server).await;
    let [(to, Some(path), Some(sender))] = &waiting[..] else { panic!("{waiting:?}") };
    assert_eq!((to.as_str(), sender.as_str()), ("bob@away.example", "s@far.example"));
    assert!(path.starts_with("SRS0=") && path.ends_with("=far.example=s@a.example"), "{path}");

    let report = client.mail("", &[path], "Subject: not delivered\r\n\r\n").await;
    assert!(report.starts_with("250"), "{report}");
    client.ask("MAIL FROM:<x@far.example>", "250").await;
    client.ask(&format!("RCPT TO:<{path}>"), "550 5.1.1").await;
    client.ask("RSET", "250").await;
    client.ask("MAIL FROM:<>", "250").await;
    client.ask(&format!("RCPT TO:<{}>", path.replace("far.example", "other.example")), "550 5.1.1").await;
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert!(queued(&server).await.contains(&("s@far.example".into(), None, None)));
    assert_eq!(server.inbox("bob@a.example").await.len(), 1, "a redirect to oneself keeps the message");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn vacation_replies_once_and_only_to_people() {
    let (server, mut client) = with_script("bob@a.example", "require \"vacation\"; vacation \"Away\";").await;
    let list = format!("List-Id: <x.far.example>\r\n{MESSAGE}");
    let suppressed = format!("X-Auto-Response-Suppress: DR, OOF\r\n{MESSAGE}");
    let unnamed = MESSAGE.replace("To: bob@a.example", "To: undisclosed");
    for (from, message) in [
        ("s@far.example", MESSAGE),
        ("s@far.example", MESSAGE),
        ("t@far.example", &list),
        ("u@far.example", &unnamed),
        ("v@far.example", &suppressed),
        ("noreply@far.example", MESSAGE),
        ("", MESSAGE),
    ] {
        let reply = client.mail(from, &["bob@a.example"], message).await;
        assert!(reply.starts_with("250"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(server.inbox("bob@a.example").await.len(), 7);
    assert_eq!(queued(&server).await, [("s@far.example".to_owned(), None, None)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failing_script_keeps_mail_and_tells_owner() {
    let script = "require \"vacation\";\nvacation \"a\";\nvacation \"b\";";
    let (server, mut client) = with_script("bob@a.example", script).await;
    for _ in 0..2 {
        let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
        assert!(reply.starts_with("250"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    let inbox = server.inbox("bob@a.example").await;
    let notices: Vec<_> =
        inbox.iter().filter(|one| one.contains("line 3: only one vacation reply")).collect();
    assert_eq!((inbox.len(), notices.len()), (3, 1), "{inbox:?}");
    assert_eq!(queued(&server).await, []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_is_discarded() {
    let (server, mut client) =
        with_script("bob@a.example", "require \"duplicate\"; if duplicate { discard; }").await;
    for id in ["1", "1", "2"] {
        let message = MESSAGE.replace("<1@", &format!("<{id}@"));
        let reply = client.mail("s@far.example", &["bob@a.example"], &message).await;
        assert!(reply.starts_with("250"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(server.inbox("bob@a.example").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn duplicate_with_last_renews_expiry() {
    for (tag, expected) in [(":last", 1), ("", 2)] {
        // The store clock cannot be advanced, so later messages ask for a longer period instead.
        let script = format!(
            r#"require "duplicate";
            if header :is "subject" "first" {{ if duplicate :seconds 60 {tag} {{ discard; }} }}
            elsif duplicate :seconds 86400 {tag} {{ discard; }}"#
        );
        let (server, mut client) = with_script("bob@a.example", &script).await;
        for subject in ["first", "second", "third"] {
            if subject == "third" {
                let later = server.database.now().await.expect("reads").plus(Duration::from_secs(3600));
                server.database.delete_expired_results(later).await.expect("deletes");
            }
            let message = MESSAGE.replace("Subject: hi", &format!("Subject: {subject}"));
            let reply = client.mail("s@far.example", &["bob@a.example"], &message).await;
            assert!(reply.starts_with("250"), "{reply}");
        }
        client.ask("QUIT", "221").await;
        server.shut_down().await;
        assert_eq!(server.inbox("bob@a.example").await.len(), expected, "{tag}");
    }
}

#[tokio::test]
async fn owner_hears_of_almost_full_mailbox_once() {
    let server = TestServer::new().await;
    let ann = server.account("ann@a.example").await;
    for (used, expected) in [(79, 0), (80, 1), (85, 1), (95, 2), (96, 2), (81, 2)] {
        server.filter.warn_of_quota(&ann, used * 1_000_000, 100_000_000).await.expect("warned");
        assert_eq!(server.inbox("ann@a.example").await.len(), expected, "{used}");
    }
    let first = &server.inbox("ann@a.example").await[0];
    assert!(first.contains("Subject: Your mailbox is 80 % full"), "{first}");
    assert!(first.contains("80 of 100 MB of your mailbox are used."), "{first}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scripts_of_domain_run_around_those_of_accounts() {
    let own = r#"require "fileinto"; if header "X-Domain" "yes" { fileinto "Junk"; }"#;
    let (server, mut client) = with_script("bob@a.example", own).await;
    let domain = server.account("bob@a.example").await.domain;
    let before = r#"require ["editheader", "reject"]; addheader "X-Domain" "yes";
        if header "subject" "refused" { reject "Not here"; }"#;
    let after = r#"require ["fileinto", "mailbox"]; fileinto :create "After";"#;
    for (stage, name, text) in [(ScriptStage::Before, "b", before), (ScriptStage::After, "a", after)] {
        let script = FilterScript { name: name.into(), text: text.into() };
        server.directory.put_script(domain, &script).await.expect("stored");
        server.directory.activate_domain_script(domain, stage, Some(name)).await.expect("activated");
    }
    let refused = MESSAGE.replace("Subject: hi", "Subject: refused");
    assert_eq!(client.mail("s@far.example", &["ann@a.example"], &refused).await, "550 5.7.1 Not here");
    let reply = client.mail("s@far.example", &["bob@a.example", "ann@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    // If the domain's script fails, no mail is lost, and Bob's own script still runs.
    let failing = FilterScript { name: "b".into(), text: "nonsense;".into() };
    server.directory.put_script(domain, &failing).await.expect("stored");
    let reply = client.mail("s@far.example", &["bob@a.example"], MESSAGE).await;
    assert!(reply.starts_with("250"), "{reply}");
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(
        (count(&server, "bob@a.example", "Junk").await, count(&server, "ann@a.example", "After").await),
        (1, 1)
    );
    assert_eq!(count(&server, "bob@a.example", "After").await, 1, "Bob's script kept the message");
    assert_eq!(server.inbox("bob@a.example").await.len(), 0, "no notice is sent if a domain script fails");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn colleagues_are_known_by_address_list() {
    let script = r#"require ["extlists", "fileinto"]; if not address :list "from" ":addrbook:default" { fileinto "Junk"; }"#;
    let (server, mut client) = with_script("bob@a.example", script).await;
    for from in ["s@far.example", "Ann <ann@a.example>", "nobody@a.example"] {
        let message = MESSAGE.replace("S <s@far.example>", from);
        let reply = client.mail("s@far.example", &["bob@a.example"], &message).await;
        assert!(reply.starts_with("250"), "{reply}");
    }
    client.ask("QUIT", "221").await;
    server.shut_down().await;
    assert_eq!(
        (server.inbox("bob@a.example").await.len(), count(&server, "bob@a.example", "Junk").await),
        (1, 2)
    );
}
