//! What requests cost: calls to the leader on a voter, round trips on a node without a replica, and keys that are read.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use serde_json::{Value, json};
use sterna_gateway_checks::filters::FiltersConfig;
use sterna_gateway_checks::filters::milter::Milters;
use sterna_gateway_checks::{Judge, PolicyConfig};
use sterna_gateway_delivery::deliver::{Deliverer, DelivererParts};
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_message::Summary;
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_net::dns::{DnsConfig, Resolver};
use sterna_gateway_smtp::Peer;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Account, Directory, NewAccount, NewDomain};
use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_kv::testing::distant::DistantEngine;
use sterna_storage_kv::testing::voter::{LeaderCalls, VoterEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig, MailboxName, NewMessage, Quota};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{Credential, Flags, Secret, Timestamp};
use tempfile::TempDir;

use super::calls::{Caller, RequestObject, answer};
use crate::context::{JmapConfig, JmapContext, JmapServices};
use crate::protocol::ids;
use crate::protocol::request_budget::RequestBudget;

const HOST: &str = "mail.example.org";

async fn start(database: Database, folder: &TempDir) -> JmapContext {
    let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
    let bodies = BodyStore::open(database.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
    let bodies = bodies.await.expect("opens");
    let config = MailStoreConfig {
        describe_email: Some(sterna_node_mailbox::email_facts::describe),
        ..MailStoreConfig::default()
    };
    let store = MailStore::new(database.clone(), bodies.clone(), config);
    let queue = Queue::open(database.clone(), bodies.clone(), QueueConfig::default()).await.expect("opens");
    let directory = Directory::open(Database::new(MemoryEngine::new())).await.expect("opens");
    let authenticator = Authenticator::new(directory.clone(), &LoginConfig::default()).expect("a pool");
    let drain = Drain::new();
    let deliverer = Deliverer::new(DelivererParts {
        database,
        bodies: bodies.clone(),
        mail: store.clone(),
        queue,
        drain: drain.clone(),
        trace: Trace::default(),
    });
    let resolver = Resolver::new(&DnsConfig::default()).expect("a resolver");
    let judge = Judge::new(
        resolver,
        directory.clone(),
        PolicyConfig::default(),
        &FiltersConfig::default(),
        Vec::new(),
    );
    let submission = sterna_storage_types::Live::new(Submission {
        devices: Default::default(),
        authenticator: authenticator.clone(),
        recipients: RecipientResolver::new(directory.clone(), store.clone(), HOST.parse().expect("a name")),
        acceptor: deliverer.into(),
        signers: Arc::default(),
        milters: Milters::default(),
        judge,
        recipients_per_day: 1,
        resent_mail: PolicyConfig::default().resent_mail,
        intake: None,
        may_send_meetings: None,
    });
    let services = JmapServices {
        groupware: sterna_node_groupware::testing::service(&store, &directory),
        store,
        bodies,
        directory,
        authenticator,
        browser_sessions: None,
        budget: Budget::new(64 << 20),
        drain,
        trainer: None,
        columns: Default::default(),
        submission,
        push: None,
    };
    JmapContext::new(services, settings())
}

fn settings() -> JmapConfig {
    JmapConfig {
        host_name: HOST.into(),
        recipients: 1,
        message_octets: 1 << 20,
        search_index: false,
        list_principals: false,
        trusted_networks: Vec::new(),
        upload_origins: Vec::new(),
        cors_origins: Vec::new(),
    }
}

async fn new_account(context: &JmapContext) -> Arc<Account> {
    let JmapServices { store, directory, .. } = &context.services;
    directory
        .create_domain(NewDomain::named("example.org".parse().expect("a name")))
        .await
        .expect("a domain");
    let new = NewAccount::at("ann@example.org".parse().expect("an address"));
    let account = directory.create_account(new, |id, domain| store.init_account(id, domain));
    account.await.expect("an account")
}

/// Runs a request, and returns the response.
async fn run(context: &JmapContext, account: &Arc<Account>, calls: Value) -> Value {
    let peer = Peer { address: "127.0.0.1:1".parse().expect("an address"), tls: None };
    let request = json!({
        "using": ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"],
        "methodCalls": calls,
    });
    let Ok(request) = RequestObject::from_value(request) else { panic!("not a request") };
    let caller = Caller {
        account: account.clone(),
        credential: Credential::Password,
        mail_session: None,
        peer: &peer,
    };
    let work = |budget: RequestBudget| async move {
        answer(context, &budget, caller, request, json!({"sessionState": "0"})).await
    };
    let answered = Box::pin(RequestBudget::run(&context.services.budget, work)).await;
    let Ok(text) = answered else { panic!("the request has failed") };
    serde_json::from_slice(&text).expect("JSON")
}

/// Stages a message with this time of arrival.
async fn new_message(context: &JmapContext, account: &Account, seconds: i64, text: &str) -> NewMessage {
    let body = context.services.bodies.write(account.domain, text.as_bytes());
    NewMessage {
        body: body.await.expect("stages").into(),
        local_header: Bytes::new(),
        summary: Summary::from_message(text.as_bytes()).encode().expect("short"),
        flags: Flags::default(),
        internal_date: Timestamp::from_millis(seconds * 1_000),
    }
}

/// An account on an engine that counts.
struct Counted {
    engine: Arc<CountingEngine>,
    context: JmapContext,
    account: Arc<Account>,
    /// The store of another node, which makes the changes.
    other: MailStore,
    _folder: TempDir,
}

impl Counted {
    async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let engine = CountingEngine::new();
        let database = Database::new(engine.clone());
        let context = Box::pin(start(database.clone(), &folder)).await;
        let account = Box::pin(new_account(&context)).await;
        let other = MailStore::new(database, context.services.bodies.clone(), MailStoreConfig::default());
        Self { engine, context, account, other, _folder: folder }
    }

    /// Adds a message for each number, which is also its time of arrival. Few have the word "seldom".
    async fn add(&self, mailbox: &str, numbers: Range<i64>) {
        let numbered = |number: i64| {
            let word = if number % 200 == 0 { "seldom" } else { "" };
            (number, format!("Subject: {number}\r\n\r\noften {word}\r\n"))
        };
        Box::pin(self.add_texts(mailbox, numbers.map(numbered).collect())).await;
    }

    /// Adds messages, each with its time of arrival in seconds.
    async fn add_texts(&self, mailbox: &str, texts: Vec<(i64, String)>) {
        let mut messages = Vec::new();
        for (seconds, text) in texts {
            messages.push(new_message(&self.context, &self.account, seconds, &text).await);
        }
        let name: MailboxName = mailbox.parse().expect("a name");
        let mailbox = self.other.mailbox_id(self.account.id, &name).await.expect("exists");
        self.other.append(self.account.id, mailbox, messages, Quota::default()).await.expect("commits");
    }

    /// Returns the result of a call, and the number of keys that it has read.
    async fn call(&self, method: &str, mut arguments: Value) -> (Value, u64) {
        arguments["accountId"] = ids::account(self.account.id).into();
        self.engine.take();
        let response = Box::pin(run(&self.context, &self.account, json!([[method, arguments, "a"]]))).await;
        assert_eq!(response["methodResponses"][0][0], method, "{response}");
        (response["methodResponses"][0][1].clone(), self.engine.take().keys_read)
    }
}

fn length(list: &Value) -> usize {
    list.as_array().expect("a list").len()
}

#[tokio::test]
async fn request_on_voter_takes_one_read_version() {
    let folder = tempfile::tempdir().expect("a folder");
    let engine = VoterEngine::new(MemoryEngine::new());
    let context = &Box::pin(start(Database::new(engine.clone()), &folder)).await;
    let account = Box::pin(new_account(context)).await;
    let arguments = json!({"accountId": ids::account(account.id)});
    let calls = json!([["Mailbox/get", arguments, "a"], ["Mailbox/query", arguments, "b"]]);
    let mut runs = Vec::new();
    for _ in 0..9 {
        engine.take();
        let response = Box::pin(run(context, &account, calls.clone())).await;
        runs.push(engine.take());
        assert_eq!(response["methodResponses"][0][0], "Mailbox/get", "{response}");
        assert_eq!(response["methodResponses"][1][0], "Mailbox/query", "{response}");
    }
    assert_eq!(LeaderCalls::median(runs), LeaderCalls { read_versions: 1, commits: 0 });
}

#[tokio::test]
async fn request_without_replica_takes_few_round_trips() {
    const EMAILS: usize = 30;
    let folder = tempfile::tempdir().expect("a folder");
    let engine = DistantEngine::new();
    let context = &Box::pin(start(Database::new(engine.clone()), &folder)).await;
    let account = Box::pin(new_account(context)).await;
    let bodies = context.services.bodies.clone();
    let leader = MailStore::new(Database::new(engine.leader()), bodies, MailStoreConfig::default());
    leader.serve_calls();
    let mut messages = Vec::new();
    for number in 0..EMAILS {
        let text = format!("Subject: {number}\r\n\r\n");
        messages.push(new_message(context, &account, number as i64, &text).await);
    }
    let inbox = leader.mailbox_id(account.id, &MailboxName::inbox()).await.expect("exists");
    leader.append(account.id, inbox, messages, Quota::default()).await.expect("commits");
    let id = ids::account(account.id);
    let query = json!([["Email/query", {"accountId": id}, "a"]]);
    let all = Box::pin(run(context, &account, query)).await["methodResponses"][0][1]["ids"].take();
    for (wanted, count, most) in [(json!([]), 0, 2), (all, EMAILS, 8)] {
        let get = json!([["Email/get", {"accountId": id, "ids": wanted, "properties": ["subject"]}, "a"]]);
        // A request that is held up asks for a second read version.
        let mut runs = Vec::new();
        for _ in 0..5 {
            engine.take_round_trips();
            let response = Box::pin(run(context, &account, get.clone())).await;
            runs.push(engine.take_round_trips());
            assert_eq!(length(&response["methodResponses"][0][1]["list"]), count, "{response}");
        }
        assert!(runs.iter().any(|trips| *trips <= most), "{runs:?} for {count} Emails");
    }
}

#[tokio::test]
async fn mailboxes_are_read_only_after_change() {
    const MAILBOXES: u64 = 100;
    let test = Box::pin(Counted::new()).await;
    let name = |number: u64| format!("Year {number}").parse::<MailboxName>().expect("a name");
    for number in 0..MAILBOXES {
        test.other.create_mailbox(test.account.id, &name(number), None).await.expect("commits");
    }
    let (before, _) = test.call("Email/get", json!({"ids": []})).await;
    let since = json!({"sinceState": before["state"]});
    test.add("Year 7", 1..2).await;
    let (changes, keys) = test.call("Email/changes", since.clone()).await;
    assert_eq!(length(&changes["created"]), 1);
    assert!(keys < 5 * MAILBOXES, "{keys} keys for one comparison");
    let get = json!({"ids": changes["created"], "properties": ["mailboxIds"]});
    for (method, arguments, list) in
        [("Email/changes", since, "created"), ("Email/query", json!({}), "ids"), ("Email/get", get, "list")]
    {
        let (result, keys) = test.call(method, arguments).await;
        assert_eq!(length(&result[list]), 1, "{method}");
        assert!(keys < MAILBOXES / 2, "{keys} keys for {method}");
    }
    let subscribed = json!({"filter": {"isSubscribed": true}});
    let (before, _) = test.call("Mailbox/query", subscribed.clone()).await;
    test.other.set_subscribed(test.account.id, &name(7), true).await.expect("commits");
    let (after, _) = test.call("Mailbox/query", subscribed).await;
    assert_eq!(length(&after["ids"]), length(&before["ids"]) + 1);
    test.other.delete_mailbox(test.account.id, &name(7)).await.expect("commits");
    assert_eq!(length(&test.call("Email/query", json!({})).await.0["ids"]), 0);
}

#[tokio::test]
async fn search_for_frequent_word_stops_at_first_page() {
    let test = Box::pin(Counted::new()).await;
    let page = |word: &str| json!({"filter": {"body": word}, "limit": 10});
    test.add("INBOX", 300..430).await;
    test.call("Email/query", page("often")).await;
    let (first, keys_before) = test.call("Email/query", page("often")).await;
    assert_eq!(length(&first["ids"]), 10);
    test.add("Archive", 200..300).await;
    test.call("Email/query", json!({"limit": 1})).await;
    let (second, keys) = test.call("Email/query", page("often")).await;
    assert_eq!(second["ids"], first["ids"]);
    assert!(keys < keys_before + 50, "{keys} keys, and {keys_before} without the old mail");
    // One hit is among the Emails that are tried first, and one is not.
    assert_eq!(length(&test.call("Email/query", page("seldom")).await.0["ids"]), 2);
    let all = json!({"filter": {"body": "often"}, "limit": 10, "calculateTotal": true});
    let (all, _) = test.call("Email/query", all).await;
    assert_eq!(all["ids"], first["ids"]);
    assert_eq!(all["total"], 230);
}

#[tokio::test]
async fn growing_reads_of_mailbox_return_each_email_once() {
    // The reads end after 128, 256 and 512 entries, each between two Emails that have arrived together.
    const EMAILS: usize = 530;
    let test = Box::pin(Counted::new()).await;
    let message = |number: usize| ((number / 5) as i64, format!("Subject: {number}\r\n\r\n"));
    Box::pin(test.add_texts("INBOX", (0..EMAILS).map(message).collect())).await;
    test.add("Archive", 50..53).await;
    let (inbox, _) = test.call("Mailbox/query", json!({"filter": {"role": "inbox"}})).await;
    let plain = json!({"inMailbox": inbox["ids"][0]});
    // With this condition the server reads each Email, in pages of one size.
    let checked = json!({"inMailbox": inbox["ids"][0], "notKeyword": "$draft"});
    for is_ascending in [false, true] {
        let sort = json!([{"property": "receivedAt", "isAscending": is_ascending}]);
        let (all, _) = test.call("Email/query", json!({"filter": checked, "sort": sort})).await;
        let all = all["ids"].as_array().expect("a list");
        assert_eq!(all.len(), EMAILS);
        for (position, limit) in [(0, 1_000), (126, 4), (254, 4), (510, 4), (512, 1), (528, 4), (EMAILS, 4)] {
            let query = json!({"filter": plain, "sort": sort, "position": position, "limit": limit});
            let (page, _) = test.call("Email/query", query).await;
            assert_eq!(page["ids"], json!(all[position..EMAILS.min(position + limit)]), "at {position}");
        }
        let query =
            json!({"filter": plain, "sort": sort, "anchor": all[513], "anchorOffset": -3, "limit": 5});
        let (page, _) = test.call("Email/query", query).await;
        assert_eq!(page["position"], 510);
        assert_eq!(page["ids"], json!(all[510..515]));
    }
    let (_, keys) = test.call("Email/query", json!({"filter": plain, "limit": 10})).await;
    assert!(keys < 256, "{keys} keys for the first page");
}

#[tokio::test]
async fn snippet_takes_only_html_parts_for_html() {
    let test = Box::pin(Counted::new()).await;
    let cases = [
        ("plain", "<b>word</b> &amp;", "&lt;b&gt;<mark>word</mark>&lt;/b&gt; &amp;amp;"),
        ("html", "<p>word<br>&amp;", "<mark>word</mark> &amp;"),
    ];
    for (seconds, (subtype, body, expected)) in (1..).zip(cases) {
        let text = format!("Content-Type: text/{subtype}\r\n\r\n{body}\r\n");
        Box::pin(test.add_texts("INBOX", vec![(seconds, text)])).await;
        let sort = json!([{"property": "receivedAt", "isAscending": false}]);
        let (newest, _) = test.call("Email/query", json!({"sort": sort, "limit": 1})).await;
        let arguments = json!({"filter": {"body": "word"}, "emailIds": newest["ids"]});
        let (snippets, _) = test.call("SearchSnippet/get", arguments).await;
        assert_eq!(snippets["list"][0]["preview"], expected, "{subtype}");
    }
}
