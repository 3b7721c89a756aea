//! The features that store something besides mail. Each use stores a name of its own, which must be there at the end
//! (I12).

use anyhow::{Result, ensure};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rand::Rng;
use rand::rngs::StdRng;
use serde_json::Value;

use super::company::{ACCOUNTS, CLIENT_TIMEOUT, Company};
use super::ledger::Stored;
use crate::clients::http;
use crate::installation::{Node, PASSWORD};

/// Fewer than any of the features allows for one account.
const USES: usize = 8;

/// Requests begin with `IMAP`, with `JMAP`, or with a method of the admin API. `NAME` stands for the new name.
pub(crate) struct Feature {
    pub(crate) title: &'static str,
    write: &'static str,
    read: &'static str,
    /// A word of the line that a merge reports if it leaves this behind.
    pub(crate) report: &'static str,
}

pub(crate) const FEATURES: [Feature; 13] = [
    Feature {
        title: "alias",
        write: r#"POST /aliases {"address": "NAME@one.example", "targets": ["ann@one.example"]}"#,
        read: "GET /domains/one.example/aliases",
        report: "NAME",
    },
    Feature {
        title: "group",
        write: r#"POST /groups {"address": "NAME@two.example", "owners": ["cat@two.example"]}"#,
        read: "GET /domains/two.example/groups",
        report: "NAME",
    },
    Feature {
        title: "domain alias",
        write: r#"POST /alias-domains {"name": "NAME.example", "target": "one.example"}"#,
        read: "GET /alias-domains",
        report: "NAME",
    },
    Feature {
        title: "script",
        write: r#"PUT /accounts/ann@one.example/scripts/NAME {"text": "keep;"}"#,
        read: "GET /accounts/ann@one.example/scripts",
        report: "NAME",
    },
    Feature {
        title: "domain's script",
        write: r#"PUT /domains/two.example/scripts/NAME {"text": "keep;"}"#,
        read: "GET /domains/two.example/scripts",
        report: "two.example",
    },
    Feature {
        title: "app password",
        write: r#"POST /accounts/ann@one.example/app-passwords {"name": "NAME"}"#,
        read: "GET /accounts/ann@one.example/app-passwords",
        report: "ann@one.example",
    },
    Feature {
        title: "blocked sender",
        write: r#"PATCH /accounts/ann@one.example/senders {"block": ["NAME@remote.example"]}"#,
        read: "GET /accounts/ann@one.example/senders",
        report: "ann@one.example",
    },
    Feature {
        title: "webhook",
        write: r#"POST /webhooks {"url": "https://NAME.remote.example/", "events": ["trace.failed"]}"#,
        read: "GET /webhooks",
        report: "webhook",
    },
    Feature { title: "folder", write: "IMAP CREATE NAME", read: r#"IMAP LIST "" *"#, report: "NAME" },
    Feature {
        title: "subscription",
        write: "IMAP SUBSCRIBE NAME",
        read: r#"IMAP LSUB "" *"#,
        report: "NAME",
    },
    Feature {
        title: "annotation",
        write: r#"IMAP SETMETADATA INBOX (/private/vendor/test/NAME "value")"#,
        read: "IMAP GETMETADATA (DEPTH infinity) INBOX /private/vendor/test",
        report: "annotations",
    },
    Feature {
        title: "share",
        write: "IMAP CREATE NAME\nSETACL NAME bob@one.example lr",
        read: "GET /accounts/ann@one.example/shares",
        report: "ann@one.example",
    },
    Feature {
        title: "identity",
        write: r#"JMAP ["Identity/set", {"accountId": "ACCOUNT", "create": {"a": {"name": "NAME", "email": "ann@one.example"}}}, "0"]"#,
        read: r#"JMAP ["Identity/get", {"accountId": "ACCOUNT"}, "0"]"#,
        report: "ann@one.example",
    },
];

impl Company {
    pub(super) async fn store_feature(&self, random: &mut StdRng, node: &Node) -> Result<()> {
        let feature = random.random_range(0..FEATURES.len());
        let Feature { title, write, .. } = FEATURES[feature];
        ensure!(self.ledger().stored.iter().filter(|it| it.feature == feature).count() < USES, "used enough");
        let name = self.new_name("item");
        let mut attempt = self.attempt();
        let result = self.it.within(CLIENT_TIMEOUT, self.request(node, &write.replace("NAME", &name))).await;
        attempt.acknowledged = self.outcome(node, &format!("{title} {name}"), &result);
        self.ledger().stored.push(Stored { feature, name, attempt });
        result.map(|_| self.it.world.count(format!("load: {title}")))
    }

    /// Returns a text with the names of all that a feature has stored.
    pub(crate) async fn read_feature(&self, node: &Node, feature: &Feature) -> Result<String> {
        self.it.within(CLIENT_TIMEOUT, self.request(node, feature.read)).await
    }

    async fn request(&self, node: &Node, request: &str) -> Result<String> {
        if let Some(commands) = request.strip_prefix("IMAP ") {
            let imap = self.it.imap(node, ACCOUNTS[0], PASSWORD).await?;
            let mut text = String::new();
            for command in commands.lines() {
                text.extend(imap.command(command).await?.into_iter().map(|response| response.line));
            }
            return Ok(text);
        }
        if let Some(call) = request.strip_prefix("JMAP ") {
            return self.jmap(node, call).await;
        }
        let (request, body) = request.find(" {").map_or((request, "null"), |at| request.split_at(at));
        Ok(self.it.call(node, request, serde_json::from_str(body)?).await?.to_string())
    }

    async fn jmap(&self, node: &Node, call: &str) -> Result<String> {
        let login = format!("Basic {}", BASE64_STANDARD.encode(format!("{}:{PASSWORD}", ACCOUNTS[0])));
        let send = async |request: &str, body: Value| {
            let (status, text) =
                http::request(&self.it.connect(node, 8425).await?, request, &login, &body).await?;
            ensure!(
                status == 200 && !text.contains(r#"["error""#) && !text.contains(r#""notCreated":{"#),
                "{status} {text}"
            );
            Ok(text)
        };
        let session: Value = serde_json::from_str(&send("GET /jmap/session", Value::Null).await?)?;
        let account = session["primaryAccounts"]["urn:ietf:params:jmap:mail"].as_str().unwrap_or_default();
        let call: Value = serde_json::from_str(&call.replace("ACCOUNT", account))?;
        let using = ["core", "mail", "submission"].map(|name| format!("urn:ietf:params:jmap:{name}"));
        send("POST /jmap/api", serde_json::json!({"using": using, "methodCalls": [call]})).await
    }
}
