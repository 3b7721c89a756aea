//! A search that leaves messages open reads none of them, and finds the same in the end.

use sterna_gateway_net::budget::Budget;
use sterna_node_mailbox::columns::ColumnCache;
use sterna_node_mailbox::context::MailboxContext;
use sterna_node_mailbox::message_loader::MessageLoader;
use sterna_node_mailbox::progress::Progress;
use sterna_node_mailbox::query::{CompiledQuery, Criterion, MailboxSearch, PartialResult, Query};
use sterna_storage_kv::Database;
use sterna_storage_kv::testing::counting::CountingEngine;
use sterna_storage_types::MailboxKey;

use super::TestMailbox;

#[tokio::test]
async fn open_messages_are_read_only_on_demand() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let engine = CountingEngine::new();
    let mut test = TestMailbox::create_in(Database::new(engine.clone()), folder.path()).await;
    test.add(300).await;
    test.index().await;
    test.add(100).await;
    let MailboxKey { account, mailbox } = test.mailbox;
    let known = test.store.open(account, mailbox).await.expect("opens").snapshot();
    let budget = Budget::new(256 << 20);
    let columns = ColumnCache::default();
    let context =
        MailboxContext { store: &test.store, budget: &budget, columns: &columns, search_index: true };
    let subject = Criterion::Field { name: "subject".into(), text: "gamma".into() };
    let query = Query::All(vec![Query::Test(Criterion::Text("gamma".into())), Query::Test(subject)]);
    let query = CompiledQuery::new(query);
    let search =
        MailboxSearch { loader: MessageLoader { context, account, mailbox }, known: &known, query: &query };

    engine.take();
    let PartialResult { mut found, open } = search.begin(400).await.expect("searches");
    let keys_read = engine.take().keys_read;
    assert!(open.len() >= 100 && keys_read < 30, "{} open, {keys_read} keys, seed {}", open.len(), test.seed);

    found.extend(search.among(&open).await.expect("searches").iter());
    assert_eq!(found, search.all(&mut Progress::unreported()).await.expect("searches"), "seed {}", test.seed);
    let complete = search.begin(99).await.expect("searches");
    assert_eq!((complete.found, complete.open.len()), (found, 0), "seed {}", test.seed);
}
