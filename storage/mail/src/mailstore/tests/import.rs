//! Import: every message is stored once, however often it is sent.

use sterna_storage_types::Error;

use super::*;

fn id(text: &str) -> ImportId {
    ImportId(*blake3::hash(text.as_bytes()).as_bytes().first_chunk().expect("a hash has 32 octets"))
}

async fn imported(fixture: &Fixture, name: &str, text: &str) -> ImportedMessage {
    let message = Some(fixture.message(text, seen()).await);
    ImportedMessage {
        copy: id(&format!("{name} copy")),
        source: id(name),
        content: id(text),
        message,
        flags: seen(),
    }
}

#[tokio::test]
async fn repeated_import_stores_each_message_once() {
    let fixture = Fixture::new().await;
    let import = async |messages: &[ImportedMessage]| {
        let outcomes = fixture.store.import(ACCOUNT, fixture.inbox, messages, Quota::default()).await;
        outcomes.expect("imports").into_iter().map(|one| one.expect("valid")).collect::<Vec<_>>()
    };
    let first = [imported(&fixture, "a", "one").await, imported(&fixture, "b", "two").await];
    assert_eq!(import(&first).await, [ImportOutcome::Stored; 2]);
    let third = imported(&fixture, "c", "three").await;
    let again = [first[0].clone(), third.clone(), first[1].clone(), third];
    let [existed, stored] = [ImportOutcome::Existed, ImportOutcome::Stored];
    assert_eq!(import(&again).await, [existed, stored, existed, existed]);
    let known =
        fixture.store.imported(ACCOUNT, &[id("a"), id("unknown"), id("c copy")]).await.expect("reads");
    assert_eq!(known, [Some(id("one")), None, Some(id("three"))]);

    // The same message from another source.
    let elsewhere = ImportedMessage { source: id("elsewhere"), message: None, ..first[0].clone() };
    let missing = ImportedMessage { copy: id("missing"), ..elsewhere.clone() };
    assert_eq!(import(&[elsewhere, missing]).await, [existed, ImportOutcome::TextNeeded]);
    assert_eq!(fixture.store.imported(ACCOUNT, &[id("elsewhere")]).await.expect("reads"), [Some(id("one"))]);
    assert_eq!(fixture.store.status(ACCOUNT, fixture.inbox).await.expect("exists").messages, 3);

    fixture.store.forget_imports(ACCOUNT).await.expect("forgets");
    assert_eq!(import(&first).await, [stored; 2]);
    fixture.check().await;
}

#[tokio::test]
async fn too_many_keywords_spare_other_imported_messages() {
    let fixture = Fixture::new().await;
    let first = imported(&fixture, "a", "one").await;
    let keywords = (0..1200).map(|number| format!("k{number:099}").parse().expect("an atom")).collect();
    let flags = Flags { keywords, ..Flags::default() };
    let elsewhere = ImportedMessage { source: id("elsewhere"), flags, ..first.clone() };
    let changed = ImportedMessage { copy: first.source, source: first.source, ..elsewhere.clone() };
    let messages = [first, elsewhere, changed, imported(&fixture, "b", "two").await];
    let outcomes = fixture.store.import(ACCOUNT, fixture.inbox, &messages, Quota::default()).await;
    assert!(matches!(
        outcomes.expect("imports")[..],
        [
            Ok(ImportOutcome::Stored),
            Ok(ImportOutcome::Existed),
            Err(Error::TooLarge(_)),
            Ok(ImportOutcome::Stored)
        ]
    ));
}

#[tokio::test]
async fn import_respects_quota_and_can_be_continued() {
    let fixture = Fixture::new().await;
    let messages = [imported(&fixture, "a", "0123456789").await, imported(&fixture, "b", "0123456789").await];
    let size = messages[0].message.as_ref().expect("has a text").size_octets();
    let import = async |octets| {
        let limits = Quota { account_octets: Some(octets), domain_octets: None };
        fixture.store.import(ACCOUNT, fixture.inbox, &messages, limits).await
    };
    assert!(matches!(import(size).await, Err(Error::OverQuota(_))));
    assert_eq!(
        fixture.store.usage(ACCOUNT).await.expect("reads").messages,
        0,
        "the failed batch stores none"
    );
    assert_eq!(import(size * 2).await.expect("fits").len(), 2);
    assert!(import(0).await.expect("nothing new").iter().all(Result::is_ok));
    fixture.check().await;
}
