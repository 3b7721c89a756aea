//! The history, its purge, and the tokens that a purge ends.

use sterna_storage_mail::mailstore::Quota;
use sterna_storage_types::Error;

use super::{CALENDAR, Region, UNLIMITED, change, event, read, settings};
use crate::memory::{MEMORIES_PER_ACCOUNT, MemoryCause};
use crate::write::{FREE_HISTORY_OCTETS, TOMBSTONES_PER_COLLECTION, VERSIONS_PER_OBJECT};
use crate::{Memory, SyncToken};

impl Region {
    pub(super) async fn token(&self) -> SyncToken {
        read!(self, self.ann, |home| home.sync_token(self.calendar)).unwrap()
    }

    pub(super) async fn accepts(&self, token: SyncToken) -> bool {
        read!(self, self.ann, |home| home.sync(self.calendar, Some(token), 10).await).unwrap().is_some()
    }
}

#[tokio::test]
async fn versions_return_and_block_no_uid() {
    let region = Region::new().await;
    let Region { ann, calendar, .. } = region;
    region.put("a", "first").await;
    region.put("a", "second").await;
    region.delete(&region.put("b", "deleted").await).await;
    let again = region.put("b", "again").await;
    let versions = read!(region, ann, |home| home.versions(None, 10).await).unwrap();
    let undelete = async |at: usize| {
        change!(region, ann, |home| home.undelete(versions[at].number, calendar, UNLIMITED).await)
    };
    assert!(matches!(undelete(0).await, Err(Error::Exists(_))));
    region.delete(&again).await;
    undelete(0).await.unwrap();
    undelete(1).await.unwrap();
    assert_eq!(region.texts().await, ["work/a=first", "work/b=deleted"]);
    assert_eq!(region.history().await, ["first", "deleted", "again", "second"]);
    assert_eq!(region.usage().await, 12);
}

#[tokio::test]
async fn endless_rewrites_keep_oldest_and_newest_versions() {
    for is_held in [false, true] {
        let region = Region::new().await;
        if is_held {
            region.mail.begin_hold(region.ann, "case", "legal").await.unwrap();
        }
        for number in 0..=30 {
            region.put("a", &number.to_string()).await;
        }
        let history = region.history().await;
        assert_eq!(history.len(), if is_held { 30 } else { VERSIONS_PER_OBJECT });
        assert_eq!([&history[0], &history[history.len() - 1]], ["0", "29"]);
    }
}

#[tokio::test]
async fn large_history_counts_against_quota() {
    let region = Region::new().await;
    let Region { ann, calendar, .. } = region;
    let filled = change!(region, ann, |home| {
        home.add_history(FREE_HISTORY_OCTETS.cast_signed());
        home.save();
        Ok(())
    });
    filled.unwrap();
    let limits = Quota { account_octets: Some(10), ..UNLIMITED };
    let put = async || change!(region, ann, |home| home.put(calendar, &event("a"), b"12345", limits).await);
    region.delete(&put().await.unwrap()).await;
    let other = region.create("home").await;
    region.put_in(other, &event("b"), "123").await;
    change!(region, ann, |home| home.delete_collection(other).await).unwrap();
    assert!(matches!(put().await, Err(Error::OverQuota(_))));
    change!(region, ann, |home| home.undelete_collection(other, limits).await).unwrap();
    change!(region, ann, |home| home.delete_collection(other).await).unwrap();
    region.mail.begin_hold(ann, "case", "legal").await.unwrap();
    region.delete(&put().await.unwrap()).await;
    region.mail.release_hold(ann, None, "legal").await.unwrap();
    region.purge_after(16).await;
    assert_eq!(read!(region, ann, |home| home.record.history_octets), FREE_HISTORY_OCTETS);
    put().await.unwrap();
}

#[tokio::test]
async fn deleted_collection_returns_with_its_objects() {
    let region = Region::new().await;
    let Region { ann, calendar, .. } = region;
    let object = region.put("a", "text").await;
    let token = region.token().await;
    let [objects, collections] =
        read!(region, ann, |home| [home.objects_state(CALENDAR), home.collections_state(CALENDAR)]);
    change!(region, ann, |home| home.delete_collection(calendar).await).unwrap();
    let namesake = region.create("work").await;
    read!(region, ann, |home| {
        assert_eq!(home.object(object.id).await.unwrap(), None);
        assert_eq!(home.objects_with_uid(CALENDAR, "uid of a").await.unwrap(), []);
        assert_eq!(home.sync(namesake, Some(token), 10).await.unwrap(), None);
        assert_eq!(home.object_changes(CALENDAR, &[namesake], objects, 10).await.unwrap(), None);
        let changes = home.collection_changes(CALENDAR, collections).await.unwrap().unwrap();
        assert_eq!([changes.created, changes.destroyed], [[namesake], [calendar]]);
        assert_eq!(
            home.deleted_collections(None, 10).await.unwrap()[0].collection.settings,
            settings("work")
        );
    });
    assert_eq!(region.usage().await, 0);
    change!(region, ann, |home| home.undelete_collection(calendar, UNLIMITED).await).unwrap();
    region.purge_after(20).await;
    assert!(region.texts().await[0].ends_with("/a=text") && !region.accepts(token).await);
    assert_eq!(region.usage().await, 4);
}

#[tokio::test]
async fn purge_waits_for_window_and_hold() {
    let region = Region::new().await;
    let Region { ann, calendar, .. } = region;
    for number in 0..20 {
        region.put(&number.to_string(), "old").await;
        region.put(&number.to_string(), "new").await;
    }
    region.delete(&region.put("gone", "gone").await).await;
    change!(region, ann, |home| home.remember("uid", &Memory::default()).await).unwrap();
    change!(region, ann, |home| home.delete_collection(calendar).await).unwrap();
    region.purge_after(13).await;
    region.mail.begin_hold(ann, "case", "legal").await.unwrap();
    region.purge_after(100).await;
    assert_eq!(region.history().await.len(), 21);
    assert!(read!(region, ann, |home| home.deleted_collections(None, 10).await).unwrap()[0].is_complete);
    region.mail.release_hold(ann, None, "legal").await.unwrap();
    region.purge_after(16).await;
    let left = ["GROUPWARE_HOMES", "GROUPWARE_KEYS", "GROUPWARE_PURGES", "MEETING_MEMORIES"];
    assert_eq!(region.filled_tables().await, left);
    region.purge_after(300).await;
    assert_eq!(region.filled_tables().await, left[..2]);
}

#[tokio::test]
async fn token_before_dropped_tombstone_is_refused() {
    let region = Region::new().await;
    let object = region.put("a", "text").await;
    region.put("b", "text").await;
    let before = region.token().await;
    region.delete(&object).await;
    let after = region.token().await;
    region.purge_after(80).await;
    assert!(region.accepts(before).await);
    region.purge_after(30).await;
    assert!(!region.accepts(before).await && region.accepts(after).await);
    region.delete(&region.put("a", "text").await).await;
    let object = region.put("a", "text").await;
    let at_limit = change!(region, region.ann, |home| {
        home.collections.entry(region.calendar).and_modify(|one| one.tombstones = TOMBSTONES_PER_COLLECTION);
        home.delete(object.id).await
    });
    at_limit.unwrap();
    assert!(!region.accepts(after).await);
    // A first sync needs no tombstones, however old its position is.
    region.put("c", "text").await;
    let first = read!(region, region.ann, |home| home.sync(region.calendar, None, 1).await).unwrap().unwrap();
    assert!(first.has_more && first.removed.is_empty() && region.accepts(first.token).await);
}

#[tokio::test]
async fn memories_have_limit_until_their_purge() {
    let region = Region::new().await;
    let Region { ann, .. } = region;
    let memory = |revision| Memory { revision, ..Memory::default() };
    let filled = change!(region, ann, |home| {
        assert!(home.may_remember("last", MemoryCause::Refused).await?);
        home.record.memories = MEMORIES_PER_ACCOUNT - 1;
        assert!(!home.may_remember("last", MemoryCause::Applied).await?);
        for (uid, revision) in [("\0note", 1), ("last", 1), ("more", 1), ("last", 2)] {
            home.remember(uid, &memory(revision)).await?;
        }
        Ok([home.memory("last").await?, home.memory("more").await?])
    });
    assert_eq!(filled.unwrap(), [Some(memory(2)), None]);
    region.purge_after(420).await;
    assert_eq!(read!(region, ann, |home| home.record.memories), MEMORIES_PER_ACCOUNT - 1);
}
