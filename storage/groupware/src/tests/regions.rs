//! Data losses, the restore of an account, and the merge of a former primary region.

use sterna_storage_auxiliary::webhooks::WebhookStore;
use sterna_storage_kv::merge::{EraVersion, note_promotion};
use sterna_storage_kv::moving::DatabaseRole;
use sterna_storage_mail::former_changes::{DatabasePair, FormerChanges, record_baseline};
use sterna_storage_mail::mailstore::Grantee;
use sterna_storage_types::{AccountId, Result, Timestamp, boxed};

use super::{Region, change, event, read};
use crate::{
    Attributes, Memory, MergeRules, MergedHome, NoMeetings, OBJECT_OCTETS, Object, Properties, RestoredHome,
    Rewritten, Side,
};

const CANCELLED: Memory = Memory { revision: 0, is_cancelled: true, details: Vec::new() };

fn meeting(name: &str) -> Attributes {
    Attributes { schedule_tag: Some("tag".into()), ..event(name) }
}

/// Waits until the next change gets a later time.
async fn later() {
    let now = Timestamp::now();
    while Timestamp::now() == now {
        tokio::task::yield_now().await;
    }
}

impl Region {
    async fn merge(&self, former: &Self) -> MergedHome {
        self.store.merge(&former.store, self.ann, self.ann, &NoMeetings).await.unwrap()
    }
}

#[tokio::test]
async fn deletions_reach_calendar_of_same_name() {
    let south = Region::new().await;
    let north = south.promoted().await;
    for name in ["kept", "gone"] {
        let calendar = north.create(name).await;
        north.put_in(calendar, &event("both"), "north").await;
        north.put_in(calendar, &event("own"), "north").await;
    }
    later().await;
    let kept = south.create("kept").await;
    south.delete(&south.put_in(kept, &event("both"), "south").await).await;
    let gone = south.create("gone").await;
    south.put_in(gone, &event("new"), "south").await;
    change!(south, south.ann, |home| home.delete_collection(gone).await).unwrap();
    north.merge(&south).await;
    assert_eq!(north.texts().await, ["gone/both=north", "gone/own=north", "kept/own=north"]);
}

#[tokio::test]
async fn merge_gives_objects_no_new_readers() {
    let south = Region::new().await;
    let ann = south.ann;
    let mut north = south.promoted().await;
    let private = south.create("plans").await;
    south.put_in(private, &event("secret"), "south").await;
    north.calendar = north.create("plans").await;
    north.share(Grantee::Domain, "lr").await.unwrap();
    north.merge(&south).await;
    let name = format!("merged-{:x}", private.get());
    assert_eq!(north.texts().await, [format!("{name}/secret=south")]);
    assert_eq!(north.store.merge_substitutes(&south.store, ann, ann).await.unwrap(), [name]);
}

#[tokio::test]
async fn tokens_from_before_loss_are_refused() {
    let south = Region::new().await;
    let shared = south.token().await;
    let north = south.promoted().await;
    let twice = south.promoted().await;
    south.put("a", "lost").await;
    let unwritten = north.token().await;
    north.put("b", "text").await;
    twice.put("c", "text").await;
    for token in [shared, south.token().await, twice.token().await] {
        assert!(!north.accepts(token).await);
    }
    assert!(north.accepts(unwritten).await && north.accepts(north.token().await).await);
}

#[tokio::test]
async fn restore_adds_missing_objects_and_sends_nothing() {
    let region = Region::new().await;
    let Region { ann, calendar, .. } = region;
    let bob = region.account("bob@a.example").await;
    region.share(Grantee::Account(bob), "lr").await.unwrap();
    let home = region.create("home").await;
    region.put_in(home, &event("changed"), "twin").await;
    let mut objects = Vec::new();
    for name in ["changed", "deleted", "cancelled", "moved"] {
        objects.push(region.put_in(calendar, &meeting(name), "old").await);
    }
    region.add_task("invitation").await;
    let backup = region.copy().await;
    region.store.finish_task(&region.claim().await.unwrap()).await.unwrap();
    region.put("changed", "new").await;
    for object in &objects[1..] {
        region.delete(object).await;
    }
    region.put_in(region.create("new").await, &event("moved"), "old").await;
    change!(region, ann, |edit| edit.remember("uid of cancelled", &CANCELLED).await).unwrap();
    change!(region, ann, |edit| edit.delete_collection(home).await).unwrap();
    let token = region.token().await;

    for (restored, present) in [(2, 3), (0, 5)] {
        let totals = region.store.restore(&backup.store, ann, ann).await.unwrap();
        assert_eq!(totals, RestoredHome { restored, present, failed: 0 });
    }
    assert_eq!(
        region.texts().await,
        ["home/changed=twin", "new/moved=old", "work/changed=new", "work/deleted=old"]
    );
    let changes = read!(region, ann, |home| home.sync(calendar, Some(token), 10).await).unwrap().unwrap();
    assert_eq!((changes.changed.len(), region.claim().await), (1, None));

    let anew = region.account("anna@a.example").await;
    region.store.restore(&backup.store, ann, anew).await.unwrap();
    assert_eq!(region.texts_of(anew).await, backup.texts().await);
    assert_eq!(read!(region, anew, |home| home.rights_of(bob).await).unwrap().collections, []);
}

#[tokio::test]
async fn merge_applies_changes_of_gap_once() {
    let south = Region::new().await;
    let doomed = south.create("doomed").await;
    let deleted = south.put("deleted", "deleted").await;
    let moved = south.put("moved", "moved").await;
    south.put("changed", "old").await;
    let north = south.promoted().await;
    let created = south.put("created", "created").await;
    let lagging = south.copy().await;
    south.put("changed", "new").await;
    south.delete(&deleted).await;
    south.delete(&south.put("brief", "brief").await).await;
    let home = south.create("home").await;
    change!(south, south.ann, |edit| edit.move_object(moved.id, home, "there").await).unwrap();
    change!(south, south.ann, |edit| edit.delete_collection(doomed).await).unwrap();
    south.add_task("invitation").await;
    let token = north.token().await;

    assert_eq!(north.merge(&lagging).await.applied, 1);
    assert_eq!(north.merge(&south).await, MergedHome { applied: 5, superseded: 0, failed: 0 });
    assert_eq!((north.texts().await, north.usage().await), (south.texts().await, south.usage().await));
    assert_eq!(north.history().await, ["old", "deleted", "brief"]);
    assert!(north.accepts(token).await);
    let task = north.claim().await.unwrap();
    assert_eq!(task.id, south.claim().await.unwrap().id);
    north.store.finish_task(&task).await.unwrap();
    north.delete(&created).await;
    assert_eq!([north.merge(&south).await, north.merge(&lagging).await], [MergedHome::default(); 2]);
    assert_eq!((north.texts().await.len(), north.claim().await), (2, None));
}

#[tokio::test]
async fn damaged_account_does_not_end_merge() {
    let south = Region::new().await;
    let north = south.promoted().await;
    south.put("a", "text").await;
    let damaged = south.copy().await;
    damaged.store.delete_keys(south.ann).await.unwrap();
    assert_eq!(north.merge(&damaged).await.failed, 1);
    assert_eq!(north.merge(&south).await.applied, 1);
}

#[tokio::test]
async fn later_change_wins_and_other_is_kept() {
    let south = Region::new().await;
    let mut objects = Vec::new();
    for name in ["a", "b", "c", "d"] {
        objects.push(south.put(name, "old").await);
    }
    let north = south.promoted().await;
    north.put("a", "a north").await;
    south.put("b", "b south").await;
    south.put("c", "c south").await;
    south.delete(&objects[3]).await;
    south.put_in(south.create("both").await, &event("e"), "e south").await;
    later().await;
    south.put("a", "a south").await;
    north.put("b", "b north").await;
    north.delete(&objects[2]).await;
    north.put("d", "d north").await;
    north.put_in(north.create("both").await, &event("e"), "e north").await;

    assert_eq!(north.merge(&south).await.superseded, 5);
    // The report must stay until the operator confirms it.
    assert_eq!(north.merge(&south).await, MergedHome::default());
    assert_eq!(north.store.finish_merge(&south.store, south.ann, north.ann, &NoMeetings).await.unwrap(), 5);
    assert_eq!(north.texts().await, ["both/e=e north", "work/a=a south", "work/b=b north", "work/d=d north"]);
    assert_eq!(north.history().await[4..], ["b south", "c south", "e south", "a north"]);
}

/// Combines any two versions, and takes the first octet of each.
struct Initials;

#[boxed]
impl MergeRules for Initials {
    async fn combine(&self, _: AccountId, here: &Object, sides: [Side<'_>; 2]) -> Result<Option<Rewritten>> {
        let octets = sides.iter().map(|side| side.octets[0]).collect();
        Ok(Some(Rewritten { attributes: here.attributes.clone(), octets, task: None, supersedes: false }))
    }

    async fn is_room(&self, _: AccountId) -> Result<bool> {
        Ok(false)
    }

    async fn decline_overlap(&self, _: AccountId, _: &Object) -> Result<Option<Rewritten>> {
        Ok(None)
    }
}

#[tokio::test]
async fn larger_meeting_is_not_combined_but_kept() {
    let limit = OBJECT_OCTETS / 2;
    for (octets, text, superseded) in [(limit, "work/a=sn", 0), (limit + 1, "work/a=north", 1)] {
        let south = Region::new().await;
        south.put_in(south.calendar, &meeting("a"), "old").await;
        let north = south.promoted().await;
        let tagged = |tag: &str| Attributes { schedule_tag: Some(tag.into()), ..event("a") };
        south.put_in(south.calendar, &tagged("south"), &"s".repeat(octets)).await;
        later().await;
        north.put_in(north.calendar, &tagged("north"), "north").await;
        let merged = north.store.merge(&south.store, south.ann, north.ann, &Initials).await.unwrap();
        assert_eq!((merged.superseded, merged.failed), (superseded, 0));
        assert_eq!(north.texts().await, [text]);
        assert!(north.history().await.iter().any(|version| version.len() == octets));
    }
}

#[tokio::test]
async fn cancellations_of_gap_stay_in_force() {
    let south = Region::new().await;
    south.put("marked", "old").await;
    let deleted = south.put("deleted", "old").await;
    let north = south.promoted().await;
    south.put_in(south.calendar, &Attributes { is_cancelled: true, ..event("marked") }, "cancelled").await;
    south.delete(&deleted).await;
    change!(south, south.ann, |home| home.remember("uid of deleted", &CANCELLED).await).unwrap();
    change!(north, north.ann, |home| home.remember("uid of invited", &CANCELLED).await).unwrap();
    later().await;
    south.put_in(south.calendar, &meeting("invited"), "cancelled in the north").await;
    north.put("marked", "with an alarm").await;
    north.put_in(north.calendar, &meeting("deleted"), "with an alarm").await;

    north.merge(&south).await;
    assert_eq!(north.texts().await, ["work/marked=cancelled"]);
    assert_eq!(read!(north, north.ann, |home| home.memory("uid of deleted").await).unwrap(), Some(CANCELLED));
}

#[tokio::test]
async fn merge_withdraws_and_grants_shares_of_calendar() {
    let south = Region::new().await;
    let bob = south.account("bob@a.example").await;
    let cai = south.account("cai@a.example").await;
    south.share(Grantee::Account(bob), "lrw").await.unwrap();
    let north = south.promoted().await;
    let Region { database: here, directory, mail, .. } = &north;
    for role in [DatabaseRole::Config, DatabaseRole::Mail] {
        note_promotion(here, role, EraVersion { era: 0, version: 1 }).await.unwrap();
    }
    record_baseline(here, here).await.unwrap();
    mail.skip_lost_ids().await.unwrap();
    south.share(Grantee::Account(bob), "l").await.unwrap();
    south.share(Grantee::Account(cai), "lr").await.unwrap();

    let pair =
        || DatabasePair { former: &south.database, former_version: EraVersion { era: 0, version: 2 }, here };
    let webhooks = &WebhookStore::new(here.clone(), north.key.clone());
    let changes = FormerChanges {
        config_db: pair(),
        mail_db: pair(),
        directory,
        mail,
        webhooks,
        cluster_key: &north.key,
        former_key: &south.key,
        is_dry_run: false,
    };
    assert_eq!(changes.run().await.unwrap().changes, []);
    assert_eq!([north.rights_of(bob).await, north.rights_of(cai).await], ["l", "lr"]);
}

#[tokio::test]
async fn merge_brings_own_colours_of_shared_calendars() {
    let south = Region::new().await;
    let set = async |region: &Region, owner: u64, colour: &str| {
        let mut properties = Properties::from([("colour".to_owned(), colour.to_owned())]);
        properties.retain(|_, value| !value.is_empty());
        let id = south.calendar;
        change!(region, region.ann, |home| home
            .set_sharee_properties(AccountId(owner), id, &properties)
            .await)
        .unwrap();
    };
    for owner in [1, 2, 3, 5, 6] {
        set(&south, owner, "old").await;
    }
    let north = south.promoted().await;
    for owner in [1, 2, 4, 6] {
        set(&south, owner, "south").await;
    }
    for owner in [2, 3] {
        set(&north, owner, "north").await;
    }
    // A reset is a change like any other.
    set(&south, 5, "").await;
    set(&north, 6, "").await;
    assert_eq!(north.merge(&south).await, MergedHome { applied: 3, superseded: 2, failed: 0 });
    let all = read!(north, north.ann, |home| home.sharee_properties().await).unwrap();
    let colours: Vec<_> = all.iter().map(|(.., properties)| properties["colour"].as_str()).collect();
    assert_eq!(colours, ["south", "north", "north", "south"]);
}

#[tokio::test]
async fn restore_gives_objects_no_new_readers() {
    let region = Region::new().await;
    let ann = region.ann;
    let bob = Grantee::Account(region.account("bob@a.example").await);
    region.put("kept", "old").await;
    let secret = region.put("secret", "old").await;
    let backup = region.copy().await;
    region.share(bob, "lr").await.unwrap();
    let restore = async || region.store.restore(&backup.store, ann, ann).await.unwrap().restored;
    assert_eq!(restore().await, 0);
    assert_eq!(read!(region, ann, |home| home.collections.len()), 1);
    region.delete(&secret).await;
    // Only a meeting can be cancelled.
    change!(region, ann, |home| home.remember("uid of secret", &CANCELLED).await).unwrap();
    assert_eq!([restore().await, restore().await], [1, 0]);
    let aside = format!("restored-{:x}-1/secret=old", region.calendar.get());
    assert_eq!(region.texts().await, [aside.as_str(), "work/kept=old"]);
}
