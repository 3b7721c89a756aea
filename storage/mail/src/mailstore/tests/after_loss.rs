//! Recovery after data loss: no id is assigned twice, and clients that saw lost changes must resynchronize.

use sterna_storage_kv::data_loss;
use sterna_storage_types::ModSeq;

use super::*;
use crate::mailstore::commands::mailboxes::SKIPPED_MAILBOXES;
use crate::mailstore::records::at_loss::{self, MailboxAtLoss};
use crate::mailstore::records::loss_epoch::SKIPPED_MODSEQ_BITS;
use crate::mailstore::recovery::{SKIPPED_STEP_RECORDS, SKIPPED_UIDS};

#[tokio::test]
async fn mailstore_skips_possibly_lost_ids_once() {
    let mut fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &seen()).await;
    fixture.write_checkpoint(fixture.inbox).await;
    // Unpublished messages of a bulk insert occupy the UIDs that come next.
    fixture.store.begin_bulk_insert(mailbox_key(fixture.archive), 10).await.expect("reserves");
    let before = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists");
    let last = fixture.store.create_mailbox(ACCOUNT, &named("last"), None).await.expect("creates");
    assert!(
        fixture.store.mailboxes(ACCOUNT).await.expect("lists").len() > SKIPPED_STEP_RECORDS,
        "the skip must take several steps"
    );
    assert!(!fixture.store.has_lost_ids().await.expect("reads"));

    data_loss::record_data_loss(&fixture.db).await.expect("commits");
    fixture.store = fixture.other_node();
    assert!(fixture.store.has_lost_ids().await.expect("reads"));
    for _ in 0..2 {
        fixture.store.skip_lost_ids().await.expect("skips ids");
        assert!(!fixture.store.has_lost_ids().await.expect("reads"));
        let after = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists");
        assert_eq!(after.uid_next, before.uid_next + SKIPPED_UIDS);
        assert_eq!(after.highest_modseq, ModSeq(1 << SKIPPED_MODSEQ_BITS));
        assert_eq!((after.uid_validity, after.messages), (before.uid_validity, before.messages));
    }
    fixture.check().await;
    assert_eq!(fixture.append(fixture.inbox, 1, &seen()).await, [uid(before.uid_next + SKIPPED_UIDS)]);
    fixture.append(fixture.archive, 1, &seen()).await;
    fixture
        .store
        .begin_bulk_insert(mailbox_key(fixture.archive), 10)
        .await
        .expect("no bulk insert is in progress");
    let next = fixture.store.create_mailbox(ACCOUNT, &named("next"), None).await.expect("creates");
    assert!(next.id.0 > last.id.0 + u64::from(SKIPPED_MAILBOXES));
    assert!(next.uid_validity > last.uid_validity + SKIPPED_MAILBOXES);
    fixture.check().await;
}

#[tokio::test]
async fn users_keep_own_seen_marks_after_data_loss() {
    let mut fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 2, &seen()).await;
    // Some keys of a user's own `\Seen` flags end in the same octet as the key of the mailbox's counters.
    let mailbox = mailbox_key(fixture.inbox);
    let user = AccountId(256);
    fixture.store.open_with_own_seen(mailbox, user).await.expect("opens");
    data_loss::record_data_loss(&fixture.db).await.expect("commits");
    fixture.store = fixture.other_node();
    fixture.store.skip_lost_ids().await.expect("skips ids");
    assert_eq!(fixture.store.unseen_by(mailbox, user).await.expect("reads"), Some(0));
}

#[tokio::test]
async fn clients_resync_fully_after_data_loss() {
    let mut fixture = Fixture::new().await;
    fixture.append(fixture.inbox, 3, &seen()).await;
    let known = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists").highest_modseq;
    data_loss::record_data_loss(&fixture.db).await.expect("commits");
    fixture.store = fixture.other_node();
    fixture.store.skip_lost_ids().await.expect("skips ids");
    let changed = async |since: ModSeq| {
        let view = fixture.store.open(ACCOUNT, fixture.inbox).await.expect("opens").snapshot();
        view.changed_since(since).map(|message| message.uid.get()).collect::<Vec<_>>()
    };
    let complete =
        async |since: ModSeq| fixture.store.vanished(ACCOUNT, fixture.inbox, since).await.expect("reads").1;
    // The client may also have seen a change after the last one that was recovered.
    for since in [known, ModSeq(known.0 + 5)] {
        assert_eq!(changed(since).await, [1, 2, 3]);
        assert!(!complete(since).await);
    }
    let now = fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists").highest_modseq;
    assert!(changed(now).await.is_empty() && complete(now).await);
    let new = fixture.append(fixture.inbox, 1, &seen()).await;
    assert_eq!(changed(now).await, [new[0].get()]);
}

#[test]
fn uids_suffice_for_hundreds_of_losses() {
    let mut counters = Counters::new(1);
    for _ in 0..250 {
        let before = counters;
        counters.pass_over_lost();
        assert!(counters.uid_next > before.uid_next && counters.highest_modseq > before.highest_modseq);
    }
    assert!(counters.uid_next < Uid::MAX.get());
}

#[tokio::test]
async fn later_loss_completes_interrupted_records() {
    let fixture = Fixture::new().await;
    let inbox = mailbox_key(fixture.inbox);
    let archive = mailbox_key(fixture.archive);
    let mut tx = fixture.db.begin();
    let at = |uid_next: u32| MailboxAtLoss { uid_next, ..MailboxAtLoss::default() };
    at_loss::record(&mut tx, 1, inbox, at(5));
    at_loss::record(&mut tx, 2, inbox, at(5 + SKIPPED_UIDS));
    assert_eq!(at_loss::next_recorded(&mut tx, 0).await.expect("reads"), None);
    at_loss::record(&mut tx, 2, archive, at(7));
    at_loss::finish(&mut tx, 2);
    let loss = at_loss::next_recorded(&mut tx, 0).await.expect("reads").expect("a loss is recorded");
    assert_eq!(at_loss::first_lost_uid(&mut tx, loss, inbox).await.expect("reads"), uid(5));
    assert_eq!(at_loss::first_lost_uid(&mut tx, loss, archive).await.expect("reads"), uid(7));

    // A mailbox that was created after the complete recovery has no old messages.
    let created = fixture.store.create_mailbox(ACCOUNT, &named("new"), None).await.expect("creates");
    at_loss::record(&mut tx, 3, mailbox_key(created.id), at(9));
    at_loss::finish(&mut tx, 3);
    assert_eq!(at_loss::first_lost_uid(&mut tx, loss, mailbox_key(created.id)).await.expect("reads"), uid(1));
}
