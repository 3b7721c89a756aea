//! The messages that a search across accounts examines.

use std::collections::HashSet;

use sterna_storage_types::QueueId;

use super::*;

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
