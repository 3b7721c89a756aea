//! The calls to the leader that a request takes on a voter.

use std::sync::Arc;

use serde_json::{Value, json};
use sterna_gateway_checks::PolicyConfig;
use sterna_gateway_checks::filters::milter::Milters;
use sterna_gateway_delivery::deliver::{Deliverer, DelivererParts};
use sterna_gateway_delivery::inbound::recipients::RecipientResolver;
use sterna_gateway_delivery::inbound::submission::Submission;
use sterna_gateway_delivery::trace::Trace;
use sterna_gateway_login::{Authenticator, LoginConfig};
use sterna_gateway_net::Drain;
use sterna_gateway_net::budget::Budget;
use sterna_gateway_smtp::Peer;
use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
use sterna_storage_directory::{Directory, NewAccount, NewDomain};
use sterna_storage_kv::testing::voter::{LeaderCalls, VoterEngine};
use sterna_storage_kv::{Database, MemoryEngine};
use sterna_storage_mail::mailstore::{MailStore, MailStoreConfig};
use sterna_storage_mail::queue::{Queue, QueueConfig};
use sterna_storage_types::{Credential, Secret};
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
    let submission = Arc::new(Submission {
        authenticator: authenticator.clone(),
        recipients: RecipientResolver::new(directory.clone(), store.clone(), HOST.parse().expect("a name")),
        acceptor: deliverer.into(),
        signers: Arc::default(),
        milters: Milters::default(),
        outgoing_filter: None,
        recipients_per_day: 1,
        policy: PolicyConfig::default(),
        intake: None,
        advisor: None,
    });
    let services = JmapServices {
        store,
        bodies,
        directory,
        authenticator,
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

#[tokio::test]
async fn request_on_voter_takes_one_read_version() {
    let folder = tempfile::tempdir().expect("a folder");
    let engine = VoterEngine::new(MemoryEngine::new());
    let context = &Box::pin(start(Database::new(engine.clone()), &folder)).await;
    let JmapServices { store, directory, .. } = &context.services;
    directory
        .create_domain(NewDomain::named("example.org".parse().expect("a name")))
        .await
        .expect("a domain");
    let new = NewAccount::at("ann@example.org".parse().expect("an address"));
    let account = directory.create_account(new, |id, domain| store.init_account(id, domain));
    let account = account.await.expect("an account");
    let peer = Peer { address: "127.0.0.1:1".parse().expect("an address"), tls: None };
    let arguments = json!({"accountId": ids::account(account.id)});
    let request = json!({
        "using": ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"],
        "methodCalls": [["Mailbox/get", arguments, "a"], ["Mailbox/query", arguments, "b"]],
    });
    let mut runs = Vec::new();
    for _ in 0..9 {
        let Ok(request) = RequestObject::from_value(request.clone()) else { panic!("not a request") };
        let caller = Caller { account: account.clone(), credential: Credential::Password, peer: &peer };
        let work = |budget: RequestBudget| async move {
            answer(context, &budget, caller, request, json!({"sessionState": "0"})).await
        };
        engine.take();
        let answered = Box::pin(RequestBudget::run(&context.services.budget, work)).await;
        runs.push(engine.take());
        let Ok(text) = answered else { panic!("the request has failed") };
        let response: Value = serde_json::from_slice(&text).expect("JSON");
        assert_eq!(response["methodResponses"][0][0], "Mailbox/get", "{response}");
        assert_eq!(response["methodResponses"][1][0], "Mailbox/query", "{response}");
    }
    assert_eq!(LeaderCalls::median(runs), LeaderCalls { read_versions: 1, commits: 0 });
}
