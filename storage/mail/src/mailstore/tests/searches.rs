//! The messages that a search across accounts examines.

use std::collections::HashSet;

use sterna_storage_types::QueueId;

use super::*;
use crate::mailstore::searches::records::SEARCHES;

#[tokio::test]
async fn search_misses_no_restored_or_moved_message() {
    // More than one step reads, first of the present messages and then of the deleted ones.
    const MANY: usize = 501;
    for flags in [seen(), deleted()] {
        let fixture = Fixture::new().await;
        let store = &fixture.store;
        let create =
            async |name: &str| store.create_mailbox(ACCOUNT, &named(name), None).await.expect("made").id;
        let middle = create("Middle").await;
        let last = create("Last").await;
        fixture.append(middle, MANY, &flags).await;
        let gone = fixture.append(last, 1, &deleted()).await;
        let present: UidSet = fixture.append(last, 1, &seen()).await.into_iter().collect();
        for mailbox in [middle, last] {
            store.expunge(ACCOUNT, mailbox, None).await.expect("expunged");
        }
        let id = QueueId::new(fixture.db.now().await.expect("read").plus(Duration::from_millis(1)));
        fixture.db.advance_clock(Duration::from_secs(1)).await.expect("committed");

        let mut bodies = HashSet::new();
        let mut next = Some(SearchPosition::default());
        while let Some(position) = next {
            let task = SearchTask { id, account: ACCOUNT, position };
            let page = store.kept_messages(task, true).await.expect("read");
            let records = page.mailboxes.into_values().flatten().filter_map(|message| message.record);
            bodies.extend(records.map(|record| record.body));
            next = page.next;
            if position == SearchPosition::default() {
                assert!(next.is_some());
                let restored = store.restore(mailbox_key(last), &gone, fixture.inbox, Quota::default()).await;
                assert_eq!(restored.expect("restored"), 1);
                store.move_messages(ACCOUNT, last, fixture.inbox, &present).await.expect("moved");
            }
        }
        assert_eq!(bodies.len(), MANY + 2);
    }
}

#[tokio::test]
async fn expired_search_leaves_no_keys() {
    let fixture = Fixture::new().await;
    let store = &fixture.store;
    let search = StoredSearch {
        owner: None,
        author: String::new(),
        scope: None,
        reads_mail: true,
        started: Timestamp::now(),
        accounts: 2,
        request: String::new(),
        saved_since: None,
    };
    let id = store.start_search(&search, &[ACCOUNT, AccountId(8)]).await.expect("stored");
    let hit = FoundCopy { state: CopyState::Present, gap: None, id: None };
    let step =
        SearchStep { messages: 1, found: vec![(mailbox_key(fixture.inbox), Uid::MIN, hit)], next: None };
    let task = SearchTask { id, account: ACCOUNT, position: SearchPosition::default() };
    assert!(store.finish_search_step(task, &step).await.expect("stored"));
    for (age, expected) in [(SEARCH_RETENTION / 2, 1), (SEARCH_RETENTION, 0)] {
        fixture.db.advance_clock(age).await.expect("committed");
        store.delete_expired_searches().await.expect("deleted");
        let left = [
            usize::from(SEARCHES.at(id).get_snapshot(&mut fixture.db.begin()).await.expect("read").is_some()),
            store.unfinished_searches().await.expect("read").0.len(),
            store.search_results(id, ResultList::Hits, None, 10).await.expect("read").len(),
            store.search_counts(id).await.expect("read").hits as usize,
        ];
        assert_eq!(left, [expected; 4]);
    }
}
