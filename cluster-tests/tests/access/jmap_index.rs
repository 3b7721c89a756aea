//! Threads, changes, counts and searches of JMAP, while IMAP changes the same account.

use serde_json::{Value, json};
use sterna_cluster_tests::bulk_mail;
use sterna_cluster_tests::jmap_client::JmapClient;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::TestServer;

use crate::support::mail;

struct Account {
    server: TestServer,
    jmap: JmapClient,
    imap: LineClient,
}

impl Account {
    fn new() -> Self {
        let server = TestServer::start(&["ann", "bob"]);
        let jmap = JmapClient::log_in(&server, "ann").expect("a session");
        let mut imap = mail::log_in(&server, "ann");
        mail::command(&mut imap, "SELECT INBOX");
        Self { server, jmap, imap }
    }

    fn imap(&mut self, command: &str) -> Vec<String> {
        mail::command(&mut self.imap, command)
    }

    #[track_caller]
    fn call(&self, name: &str, arguments: Value) -> Value {
        self.jmap.call(name, arguments).expect("no error")
    }

    /// Appends a message, and returns its Email.
    fn append(&mut self, mailbox: &str, header: &str) -> Value {
        let state = self.state("Email");
        let message = format!("{}\r\n\r\nRipe pineapples.\r\n", header.replace('\n', "\r\n"));
        self.imap(&format!("APPEND {mailbox} {{{}+}}\r\n{message}", message.len()));
        let ids = self.call("Email/changes", json!({"sinceState": state}))["created"].take();
        self.call("Email/get", json!({"ids": ids}))["list"][0].take()
    }

    fn state(&self, kind: &str) -> Value {
        self.call(&format!("{kind}/get"), json!({"ids": []}))["state"].take()
    }

    /// Follows the changes in pages of one id. Returns `created`, `updated` or `destroyed` for each page.
    fn changes(&self, kind: &str, state: &mut Value) -> Vec<&'static str> {
        let mut all = Vec::new();
        loop {
            let page = self.call(&format!("{kind}/changes"), json!({"sinceState": state, "maxChanges": 1}));
            all.extend(
                ["created", "updated", "destroyed"].into_iter().filter(|list| page[list] != json!([])),
            );
            *state = page["newState"].clone();
            if page["hasMoreChanges"] == false {
                assert_eq!(*state, self.state(kind));
                return all;
            }
        }
    }

    fn mailbox(&self, name: &str) -> Value {
        let ids = self.call("Mailbox/query", json!({"filter": {"name": name}}))["ids"].take();
        self.call("Mailbox/get", json!({"ids": ids}))["list"][0].take()
    }

    fn found(&self, filter: Value) -> Value {
        self.call("Email/query", json!({"filter": filter}))["ids"].take()
    }
}

#[test]
fn threads_follow_references_and_subjects() {
    let mut account = Account::new();
    let third = account.append("INBOX", "Message-ID: <c@x>\nIn-Reply-To: <b@x>\nSubject: AW: Re: Plan");
    let second = account.append("Sent", "Message-ID: <b@x>\nIn-Reply-To: <a@x>\nSubject: Re: Plan");
    let first = account.append("INBOX", "Message-ID: <a@x>\nSubject: Plan");
    let other = account.append("INBOX", "Message-ID: <d@x>\nReferences: <a@x> <b@x>\nSubject: Lunch");
    assert_eq!([&second["threadId"], &third["threadId"]], [&first["threadId"]; 2]);
    assert_ne!(other["threadId"], first["threadId"]);
    let thread = account.call("Thread/get", json!({"ids": [first["threadId"]]}));
    assert_eq!(thread["list"][0]["emailIds"].as_array().map(Vec::len), Some(3));
    let id = first["threadId"].as_str().expect("an id");
    account.imap("STORE 2 +FLAGS.SILENT (\\Deleted)");
    assert_eq!(account.imap("FETCH 2 THREADID"), [format!("* 2 FETCH (THREADID ({id}))")]);
    assert_eq!(account.imap(&format!("SEARCH THREADID {id}")), ["* SEARCH 1 2"]);
    for (number, mark) in ["회신:", "Ｒｅ：", "رد:", "AW[2]:", "პასუხი:"].into_iter().enumerate()
    {
        let header = format!("Message-ID: <{number}@x>\nReferences: <a@x>\nSubject: {mark} Plan");
        assert_eq!(account.append("Sent", &header)["threadId"], first["threadId"], "{mark}");
    }
}

#[test]
fn changes_report_net_effect_in_any_pages() {
    let mut account = Account::new();
    account.append("INBOX", "Subject: One");
    let mut emails = account.state("Email");
    let mut threads = account.state("Thread");
    account.imap("STORE 1 +FLAGS (\\Deleted)");
    assert_eq!(account.changes("Email", &mut emails), ["destroyed"]);
    assert_eq!(account.changes("Thread", &mut threads), ["destroyed"]);
    account.imap("STORE 1 -FLAGS (\\Deleted)");
    assert_eq!(account.changes("Email", &mut emails), ["created"]);
    assert_eq!(account.changes("Thread", &mut threads), ["created"]);
    for change in ['+', '-'] {
        account.imap(&format!("STORE 1 {change}FLAGS (\\Deleted)"));
        account.state("Email");
    }
    account.imap("CREATE Old");
    account.imap("MOVE 1 Old");
    assert_eq!(account.changes("Email", &mut emails), ["updated"]);
    account.jmap.upload(b"a file").expect("uploaded");
    assert_eq!(account.state("Email"), emails);
}

#[test]
fn deleted_mailbox_keeps_states_valid() {
    let mut account = Account::new();
    account.imap("CREATE Empty");
    account.imap("CREATE Full");
    account.append("Full", "Subject: Only here");
    account.append("INBOX", "Subject: Also elsewhere");
    account.imap("COPY 1 Full");
    let mut state = account.state("Email");
    account.imap("DELETE Empty");
    assert!(account.changes("Email", &mut state).is_empty());
    account.imap("DELETE Full");
    let mut changes = account.changes("Email", &mut state);
    changes.sort_unstable();
    assert_eq!(changes, ["destroyed", "updated"]);
    for wrong in ["", "AQ", "A_________8", "Av8"] {
        let refusal = account.jmap.call("Email/changes", json!({"sinceState": wrong}));
        assert_eq!(refusal, Err("cannotCalculateChanges".to_owned()), "{wrong}");
    }
}

#[test]
fn copies_share_keywords_in_queries_and_counts() {
    let mut account = Account::new();
    account.append("INBOX", "Message-ID: <b@x>\nIn-Reply-To: <a@x>\nSubject: Re: Plan");
    account.append("Sent (\\Seen)", "Message-ID: <a@x>\nSubject: Plan");
    account.append("Junk", "Subject: Unrelated");
    account.imap("COPY 1 Archive");
    assert_eq!(account.mailbox("Sent")["unreadThreads"], 1);
    let mut state = account.state("Mailbox");
    account.imap("STORE 1 +FLAGS (\\Draft)");
    assert_eq!(account.changes("Mailbox", &mut state), ["updated"; 3], "INBOX, Archive and Sent");
    assert_eq!(account.mailbox("Sent")["unreadThreads"], 0);
    account.imap("STORE 1 FLAGS (\\Seen)");
    let archive = account.mailbox("Archive");
    assert_eq!([&archive["totalEmails"], &archive["unreadEmails"]], [1, 0]);
    assert_eq!(account.found(json!({"inMailbox": archive["id"], "notKeyword": "$seen"})), json!([]));
}

#[test]
fn text_matches_values_prefixes_and_many_words() {
    let mut account = Account::new();
    let words: Vec<_> = (0..20).map(|number| format!("word{number}")).collect();
    let words = words.join(" ");
    let header = format!(
        "Received: by relay\nFrom: Zoë <zoe@x.test>\nSubject: {words}\nContent-Type: text/plain; name=\"Budget.txt\""
    );
    let email = account.append("INBOX", &header);
    account.append("INBOX", "Subject: Other");
    for text in ["pineapple* zo*", "zoe@x.test", "budget", &words] {
        assert_eq!(account.found(json!({"text": text})), json!([email["id"]]), "{text}");
    }
    for text in ["received", "subject", "content-type"] {
        assert_eq!(account.found(json!({"text": text})), json!([]), "{text}");
    }
    let either = json!({"operator": "OR", "conditions": [{"hasKeyword": "$flagged"}, {"from": "zoe"}]});
    assert_eq!(account.found(either), json!([email["id"]]));
}

/// The mailbox is long enough that queries use the lists of keywords, and the Thread has members outside its record.
#[test]
fn long_thread_changes_by_few_ids() {
    let account = Account::new();
    bulk_mail::append(&account.server, "ann", "INBOX", 0..1_200, 1_100);
    let inbox = account.mailbox("Inbox");
    assert_eq!([&inbox["totalEmails"], &inbox["unreadEmails"], &inbox["totalThreads"]], [1_200, 120, 2]);
    let unseen = account.found(json!({"inMailbox": inbox["id"], "notKeyword": "$seen"}));
    assert_eq!(unseen.as_array().map(Vec::len), Some(120));
    let all = account.found(json!({"inMailbox": inbox["id"]}));
    account.call(
        "Email/set",
        json!({"update": {all[700].as_str().expect("an id"): {"keywords/$pinned": true}}}),
    );
    let sort = json!([{"property": "hasKeyword", "keyword": "$pinned", "isAscending": false}]);
    let pinned =
        account.call("Email/query", json!({"filter": {"inMailbox": inbox["id"]}, "sort": sort, "limit": 2}));
    assert_eq!(pinned["ids"], json!([all[700], all[0]]));
    let mut query =
        json!({"filter": {"inMailbox": inbox["id"]}, "collapseThreads": true, "calculateTotal": true});
    let before = account.call("Email/query", query.clone());
    bulk_mail::append(&account.server, "ann", "INBOX", 1_099..1_100, 1_100);
    let after = account.call("Email/query", query.clone());
    query["sinceQueryState"] = before["queryState"].clone();
    let changes = account.call("Email/queryChanges", query);
    assert_eq!(changes["removed"], json!([before["ids"][1]]));
    assert_eq!(changes["added"], json!([{"id": after["ids"][0], "index": 0}]));
    assert_eq!(changes["total"], 2);
}

#[test]
fn query_changes_report_email_that_left_inbox_before_its_rename() {
    let mut account = Account::new();
    let email = account.append("INBOX", "Subject: Moved");
    let mut query = json!({"filter": {"inMailbox": account.mailbox("Inbox")["id"]}});
    query["sinceQueryState"] = account.call("Email/query", query.clone())["queryState"].take();
    account.imap("UID MOVE 1 Archive");
    assert_eq!(account.mailbox("Archive")["totalEmails"], 1);
    account.imap("RENAME INBOX Former");
    assert_eq!(account.call("Email/queryChanges", query)["removed"], json!([email["id"]]));
}

#[test]
fn states_of_another_user_ignore_hidden_mailboxes() {
    let mut account = Account::new();
    account.imap("CREATE Lent");
    account.imap("SETACL Lent bob lr");
    let email = account.append("Lent", "Subject: Shared");
    let mut bob = JmapClient::log_in(&account.server, "bob").expect("a session");
    bob.account = account.jmap.account.clone();
    let states = || {
        ["Email/get", "Thread/get", "Mailbox/get"]
            .map(|name| bob.call(name, json!({"ids": []})).expect("a state")["state"].take())
    };
    account.imap("SETACL Archive bob lr");
    let before = states();
    account.append("INBOX", "Subject: Private");
    assert_eq!(states(), before);
    account.call("Email/set", json!({"destroy": [email["id"]]}));
    let changes = || bob.call("Email/changes", json!({"sinceState": before[0]}));
    assert_eq!(changes().expect("changes")["destroyed"], json!([email["id"]]));
    account.imap("DELETE Lent");
    assert_eq!(changes(), Err("cannotCalculateChanges".to_owned()));
}
