//! Imports: what is repeated, what is kept, and where objects go.

use sterna_storage_groupware::{Lane, Memory};
use sterna_storage_kv::Transaction;

use super::{MEETING, outcome, text};
use crate::Imported::{Conflict, Created, Known, Updated};
use crate::testing::{Fixture, card, event};
use crate::{CollectionKey, Imported, Item, Query, Scope, Select};

async fn import(fixture: &Fixture, key: CollectionKey, texts: &[String], replaces: bool) -> Vec<Imported> {
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    let outcomes = fixture.groupware.import(key, &texts, replaces).await.expect("imports");
    outcomes.into_iter().map(|outcome| outcome.expect("valid")).collect()
}

async fn item(fixture: &Fixture, key: CollectionKey, uid: &str) -> Option<Item> {
    let query = Query::with_content(Select::Uid(uid.to_owned()));
    let mut items = fixture.groupware.select(key.owner, Scope::Collection(key), query).await.expect("starts");
    items.next().await.expect("reads")
}

#[tokio::test]
async fn repeated_import_keeps_changes_made_here() {
    let fixture = Fixture::new().await;
    let ann = fixture.ann;
    let key = fixture.calendar(ann).await;
    let all = |lines: &str| ["same", "changed", "deleted"].map(|uid| event(uid, lines));
    assert_eq!(import(&fixture, key, &all("SUMMARY:1\n"), false).await, [Created; 3]);
    let name = item(&fixture, key, "changed").await.expect("stored").name;
    fixture.put(ann, key, &name, &event("changed", "SUMMARY:here\n")).await.expect("stores");
    let name = item(&fixture, key, "deleted").await.expect("stored").name;
    fixture.remove(ann, key, &name).await.expect("deletes");

    let exported_later = all("SUMMARY:1\n").map(|text| text.replace("DTSTAMP:2026", "DTSTAMP:2027"));
    assert_eq!(import(&fixture, key, &exported_later, false).await, [Known; 3]);
    let newer = all("SUMMARY:2\nSEQUENCE:1\n");
    assert_eq!(import(&fixture, key, &newer, false).await, [Updated, Conflict, Known]);
    assert_eq!(import(&fixture, key, &all("SUMMARY:1\n"), false).await, [Known; 3], "an older file");
    assert!(text(&item(&fixture, key, "changed").await.expect("kept")).contains("here"));
    assert_eq!(import(&fixture, key, &newer, true).await, [Known, Updated, Created]);
}

#[tokio::test]
async fn imported_meeting_is_unique_and_sends_nothing() {
    let fixture = Fixture::new().await;
    let ann = fixture.ann;
    let key = fixture.calendar(ann).await;
    let other = fixture.new_calendar(ann, ann, "other").await.expect("creates");
    let edit = fixture.store.edit();
    let memory = Memory { is_cancelled: true, ..Memory::default() };
    let cancel = async |tx: &mut Transaction| edit.open(tx, ann).await?.remember("cancelled", &memory).await;
    edit.run(cancel).await.expect("commits");
    let texts = [event("meeting", MEETING), event("plain", ""), event("cancelled", MEETING)];
    assert_eq!(import(&fixture, key, &texts, false).await, [Created, Created, Known]);
    assert_eq!(import(&fixture, other, &texts, false).await, [Imported::Elsewhere, Created, Known]);
    let meeting = item(&fixture, key, "meeting").await.expect("stored");
    assert!(meeting.schedule_tag.is_some() && text(&meeting) == texts[0]);
    assert!(fixture.store.claim(ann, Lane::Outgoing).await.expect("reads").is_none());
}

#[tokio::test]
async fn each_valid_object_finds_a_collection() {
    let fixture = Fixture::new().await;
    let key = fixture.calendar(fixture.ann).await;
    let of_kind =
        |name: &str| event(name, "").replace("DTEND:21000301T110000Z\r\n", "").replace("VEVENT", name);
    let mut texts =
        vec![card("c", "Cid"), event(&"u".repeat(2_000), ""), of_kind("VTODO"), of_kind("VJOURNAL")];
    texts.push(event("\0import", MEETING));
    texts.extend((0..60).map(|number| event(&number.to_string(), "")));
    let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
    let outcomes = fixture.groupware.import(key, &texts, false).await.expect("imports");
    let refused: Vec<String> = outcomes.into_iter().map(outcome).filter(|name| name != "ok").collect();
    assert_eq!(refused, ["Calendar", "Invalid", "Calendar"]);
    let stored = fixture.groupware.stored_collections(fixture.ann).await.expect("lists");
    let counts: Vec<_> = stored.iter().map(|one| (one.settings.name.as_str(), one.objects)).collect();
    assert_eq!(counts, [("calendar", 61), ("tasks", 1), ("contacts", 0)]);
}
