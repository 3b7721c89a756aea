//! An undelete revives nothing that the guests of a meeting have seen ended (invariant I13).

use super::{MEETING, outcome, text};
use crate::CollectionKind::Calendar;
use crate::testing::{Fixture, event};
use crate::{Deletion, Result, Scope, Select, Sending};

#[tokio::test]
async fn undeleted_calendar_lacks_cancelled_and_duplicate_meetings() -> Result<()> {
    let it = Fixture::new().await;
    let ann = it.ann;
    let default = it.calendar(ann).await;
    let key = it.new_calendar(ann, ann, "project").await?;
    for name in ["cancelled", "kept", "twice"] {
        it.put(ann, key, name, &event(name, MEETING)).await?;
    }
    it.groupware.delete_collection(ann, key, Deletion::WithObjects(Sending::Nothing)).await?;
    for name in ["cancelled", "twice"] {
        it.put(ann, default, name, &event(name, MEETING)).await?;
    }
    it.remove(ann, default, "cancelled").await?;
    it.groupware.undelete_collection(key).await?;
    assert_eq!(it.names(ann, Scope::Account(ann, Calendar), Select::All).await?, ["kept", "twice"]);
    assert_eq!(outcome(it.groupware.undelete_collection(key).await), "NotFound");
    assert_eq!(it.names(ann, Scope::Collection(key), Select::All).await?, ["kept"]);
    Ok(())
}

#[tokio::test]
async fn earlier_version_of_meeting_brings_only_texts() -> Result<()> {
    let it = Fixture::new().await;
    let ann = it.ann;
    let key = it.calendar(ann).await;
    let first = format!("{MEETING}DESCRIPTION:Agenda\nATTENDEE:mailto:removed@elsewhere.example\n");
    it.put(ann, key, "one", &event("one", &first)).await?;
    it.put(ann, key, "one", &event("one", &format!("{MEETING}SEQUENCE:5\nSTATUS:CANCELLED\n"))).await?;
    let oldest = it.groupware.versions(ann, None, 100).await?.pop().expect("a version").number;
    it.groupware.undelete(ann, oldest).await?;
    let text = text(&it.groupware.item(ann, key, "one", true).await?);
    assert!(["Agenda", "SEQUENCE:5", "STATUS:CANCELLED"].iter().all(|part| text.contains(part)), "{text}");
    assert!(!text.contains("mailto:removed"), "{text}");
    it.remove(ann, key, "one").await?;
    assert_eq!(outcome(it.groupware.undelete(ann, oldest).await), "Invalid");
    Ok(())
}

#[tokio::test]
async fn meeting_without_organizer_stays_cancelled() -> Result<()> {
    let it = Fixture::new().await;
    let ann = it.ann;
    let key = it.calendar(ann).await;
    it.put(ann, key, "one", &event("one", MEETING)).await?;
    it.put(ann, key, "one", &event("one", &format!("{MEETING}SEQUENCE:5\n"))).await?;
    it.put(ann, key, "one", &event("one", "")).await?;
    let oldest = it.groupware.versions(ann, None, 100).await?.pop().expect("a version").number;
    it.groupware.undelete(ann, oldest).await?;
    let text = text(&it.groupware.item(ann, key, "one", true).await?);
    assert!(text.contains("STATUS:CANCELLED") && text.contains("SEQUENCE:5"), "{text}");
    Ok(())
}
