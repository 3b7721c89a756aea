//! An import that follows its source: the decisions that depend on the order of passes, and on virtual folders.

use sterna_storage_types::{Error, Result};

use super::*;

const INBOX: u64 = 1;
const ARCHIVE: u64 = 2;
/// A virtual folder with the mailbox Archive.
const ALL: u64 = 3;
const STAYED: Applied = Applied::Existed { is_moved: false, has_new_flags: false };
const MOVED: Applied = Applied::Existed { is_moved: true, has_new_flags: false };

struct Pass<'a> {
    fixture: &'a Fixture,
    number: u64,
    follow: Follow,
}

impl<'a> Pass<'a> {
    async fn begin(fixture: &'a Fixture, number: u64, follow: Follow) -> Self {
        let pass = Self { fixture, number, follow };
        pass.run(ImportAction::Begin(number), &[]).await.expect("begins");
        let folder = |(id, name): (u64, &str)| FollowedFolder {
            id,
            name: id.to_string(),
            mailbox_name: named(name),
            mailbox: None,
            origin: 1,
            is_virtual: id == ALL,
            is_file: false,
            is_vanished: false,
            status: FolderStatus::default(),
            followed: None,
            known: 0,
        };
        let folders = [(INBOX, "INBOX"), (ARCHIVE, "Archive"), (ALL, "Archive")].map(folder);
        pass.run(ImportAction::Save(folders.into()), &[]).await.expect("saves");
        pass
    }

    async fn run(&self, action: ImportAction, messages: &[Option<NewMessage>]) -> Result<ImportAnswer> {
        let step = ImportStep { source: 1, pass: self.number, follow: self.follow, action };
        let input = StepInput { account: ACCOUNT, limits: Quota::default(), messages, envelope_of: |_| None };
        self.fixture.store.import_step(&step, &input).await
    }

    async fn apply(&self, folder: u64, difference: Difference) -> Applied {
        let message = [Some(self.fixture.message("text", Flags::default()).await)];
        self.run(ImportAction::Apply(folder, vec![difference]), &message)
            .await
            .expect("applies")
            .applied
            .remove(0)
    }

    /// Offers the one message of these tests.
    async fn offer(&self, folder: u64, position: u64) -> Applied {
        self.offer_with(folder, position, Flags::default()).await
    }

    async fn mark(&self, folder: u64, position: u64) {
        assert_eq!(self.apply(folder, Difference::Listed(position, marked())).await, STAYED);
    }

    async fn offer_with(&self, folder: u64, position: u64, flags: Flags) -> Applied {
        let content = ImportId([1; 16]);
        let offer = Offer {
            position,
            flags,
            internal_date: Timestamp::from_secs(position as i64 % 100),
            octets: 4,
            object: None,
            former_id: None,
            hashes: Some(TextHashes { content, essence: None, envelope: content }),
        };
        self.apply(folder, Difference::New(offer)).await
    }

    async fn miss(&self, folder: u64, position: u64) {
        assert_eq!(self.apply(folder, Difference::Gone(position)).await, Applied::Noted);
    }

    async fn release(&self, folder: u64, position: u64, deletes_before: u64) -> Applied {
        self.apply(folder, Difference::Unclaimed { position, deletes_before }).await
    }
}

fn marked() -> Flags {
    Flags::system(&[SystemFlag::Deleted])
}

/// Returns the numbers of messages in INBOX and Archive.
async fn counts(fixture: &Fixture) -> [u32; 2] {
    fixture.check().await;
    let count = async |mailbox| fixture.store.status(ACCOUNT, mailbox).await.expect("exists").messages;
    [count(fixture.inbox).await, count(fixture.archive).await]
}

#[tokio::test]
async fn pass_that_only_adds_doubles_no_moved_message() {
    let fixture = Fixture::new().await;
    assert_eq!(Pass::begin(&fixture, 1, Follow::Changes).await.offer(INBOX, 1).await, Applied::Stored);
    let second = Pass::begin(&fixture, 2, Follow::AddOnly).await;
    second.miss(INBOX, 1).await;
    assert_eq!(second.offer(ARCHIVE, 1).await, STAYED);
    assert_eq!(counts(&fixture).await, [1, 0]);
    // One pass sees a copy, and the next one sees that the original is expunged.
    assert_eq!(Pass::begin(&fixture, 3, Follow::AddOnly).await.offer(INBOX, 2).await, Applied::Stored);
    let fourth = Pass::begin(&fixture, 4, Follow::AddOnly).await;
    fourth.miss(ARCHIVE, 1).await;
    fourth.release(ARCHIVE, 1, 0).await;
    assert_eq!(counts(&fixture).await, [1, 0]);
}

#[tokio::test]
async fn message_without_label_is_archived_not_deleted() {
    let fixture = Fixture::new().await;
    let first = Pass::begin(&fixture, 1, Follow::ChangesAndDeletions).await;
    assert_eq!([first.offer(INBOX, 1).await, first.offer(ALL, 1).await], [Applied::Stored, Applied::Noted]);
    first.miss(INBOX, 1).await;
    assert_eq!(first.release(INBOX, 1, 2).await, MOVED);
    assert_eq!(counts(&fixture).await, [0, 1]);
    assert_eq!(first.offer(INBOX, 2).await, MOVED);
    assert_eq!(counts(&fixture).await, [1, 0]);
}

#[tokio::test]
async fn deleted_message_returns_with_its_original() {
    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::ChangesAndDeletions).await;
    assert_eq!([pass.offer(INBOX, 1).await, pass.offer(INBOX, 1).await], [Applied::Stored, STAYED]);
    pass.miss(INBOX, 1).await;
    assert_eq!(
        [pass.release(INBOX, 1, 1).await, pass.release(INBOX, 1, 2).await],
        [Applied::Noted, Applied::Deleted]
    );
    assert_eq!(pass.offer(INBOX, 1).await, Applied::Stored);
    assert_eq!(counts(&fixture).await, [1, 0]);
}

#[tokio::test]
async fn hash_of_deleted_message_expires_but_its_uid_stays() {
    use crate::mailstore::records::import::IMPORTS;

    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::Changes).await;
    assert_eq!(pass.offer(ARCHIVE, 1).await, Applied::Stored);
    let has_hash_after_review = async |now: i64, before: i64| {
        let [now, before] = [now, before].map(Timestamp::from_secs);
        fixture.store.expire_imports(ACCOUNT, now, before).await.expect("reviews");
        let mut tx = fixture.db.begin();
        let rows = tx.range(IMPORTS.of(ACCOUNT).range(), sterna_storage_kv::RangeOptions::SNAPSHOT);
        let records = IMPORTS.values(&rows.collect().await.expect("reads")).expect("decodes");
        records.iter().any(|record| record.content == ImportId([1; 16]))
    };
    assert!(has_hash_after_review(1, 0).await && has_hash_after_review(9, 8).await, "the message exists");
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    fixture.store.run_due_tasks(fixture.db.now().await.expect("a time")).await.expect("drains");
    assert!(has_hash_after_review(10, 9).await && has_hash_after_review(19, 10).await, "it is too early");
    assert!(!has_hash_after_review(20, 11).await);
    assert_eq!(pass.offer(ARCHIVE, 1).await, STAYED);
}

#[tokio::test]
async fn erased_file_is_skipped_by_its_date() {
    // The position of a file is a hash. The last two digits are its date here.
    const FILE: u64 = 10_000_000_050;
    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::Changes).await;
    assert_eq!(pass.offer(ARCHIVE, FILE).await, Applied::Stored);
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    fixture.store.run_due_tasks(fixture.db.now().await.expect("a time")).await.expect("drains");
    for now in [10, 20] {
        let [now, before] = [now, now - 1].map(Timestamp::from_secs);
        fixture.store.expire_imports(ACCOUNT, now, before).await.expect("reviews");
    }
    assert_eq!(pass.offer(ARCHIVE, FILE).await, Applied::Skipped);
    assert_eq!(pass.offer(ARCHIVE, FILE + 2).await, Applied::Stored, "it is newer");
    assert_eq!(pass.offer(ARCHIVE, FILE + 1).await, Applied::Stored, "the dates stay those of the erasure");
    assert_eq!(pass.offer(ARCHIVE, FILE - 1).await, Applied::Stored, "it is older");
    assert_eq!(pass.offer(INBOX, FILE).await, Applied::Stored, "no mail of this folder is erased");
}

#[tokio::test]
async fn only_the_latest_pass_changes_the_account() {
    let fixture = Fixture::new().await;
    let first = Pass::begin(&fixture, 1, Follow::Changes).await;
    first.run(ImportAction::Begin(1), &[]).await.expect("a request can be repeated");
    assert!(matches!(first.run(ImportAction::Begin(9), &[]).await, Err(Error::Invalid(_))));
    Pass::begin(&fixture, 2, Follow::Changes).await;
    let stale = first.run(ImportAction::Apply(INBOX, vec![Difference::Gone(1)]), &[]).await;
    assert!(matches!(stale, Err(Error::Invalid(_))));
}

#[tokio::test]
async fn moved_copy_leads_to_its_link() {
    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::Changes).await;
    pass.offer(INBOX, 7).await;
    fixture
        .store
        .move_messages(ACCOUNT, fixture.inbox, fixture.archive, &UidSet::all())
        .await
        .expect("moves");
    assert!(!pass.run(ImportAction::Index(vec![fixture.archive]), &[]).await.expect("indexes").has_more);
    let body = fixture.store.record(ACCOUNT, fixture.archive, Uid::MIN).await.expect("exists").body;
    let place = Place { mailbox: fixture.archive, uid: Uid::MIN, body };
    let links = fixture.store.import_links_of(ACCOUNT, place).await.expect("reads");
    let names: Vec<_> = links.iter().map(|(name, _)| (name.folder, name.position, name.mailbox)).collect();
    assert_eq!(names, [(INBOX, 7, Some(fixture.inbox))]);
}

#[tokio::test]
async fn copy_of_marked_message_is_a_move() {
    let fixture = Fixture::new().await;
    Pass::begin(&fixture, 1, Follow::Changes).await.offer(INBOX, 1).await;
    let pass = Pass::begin(&fixture, 2, Follow::Changes).await;
    pass.mark(INBOX, 1).await;
    assert_eq!(pass.offer(ARCHIVE, 1).await, MOVED);
    assert_eq!(counts(&fixture).await, [0, 1]);
    // The message moves back, and away again, beside its marked originals.
    pass.mark(ARCHIVE, 1).await;
    assert_eq!(pass.offer_with(INBOX, 2, marked()).await, Applied::Noted);
    assert_eq!(pass.offer(INBOX, 3).await, MOVED);
    for position in [1, 2] {
        pass.miss(INBOX, position).await;
        assert_eq!(pass.release(INBOX, position, 3).await, Applied::Noted);
    }
    assert_eq!(counts(&fixture).await, [1, 0]);
    // Without its mark, an original is a second message.
    assert_eq!(pass.offer(ARCHIVE, 1).await, Applied::Stored);
    assert_eq!(counts(&fixture).await, [1, 1]);
}

#[tokio::test]
async fn copy_of_marked_message_stays_deleted_here() {
    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::Changes).await;
    pass.offer(ARCHIVE, 1).await;
    fixture.store.delete_mailbox(ACCOUNT, &named("Archive")).await.expect("deletes");
    pass.mark(ARCHIVE, 1).await;
    assert_eq!(pass.offer(INBOX, 1).await, STAYED);
}

#[tokio::test]
async fn message_imported_with_mark_replaces_no_other() {
    let fixture = Fixture::new().await;
    let pass = Pass::begin(&fixture, 1, Follow::Changes).await;
    assert_eq!(pass.offer_with(INBOX, 1, marked()).await, Applied::Stored);
    assert_eq!(pass.offer(ARCHIVE, 1).await, Applied::Stored);
}

#[tokio::test]
async fn copy_in_trash_is_never_the_one_that_stays() {
    for wanted in [[0, 1], [1, 0]] {
        let fixture = Fixture::new().await;
        let store = &fixture.store;
        let trash = store.mailbox(ACCOUNT, &named("Trash")).await.expect("a standard mailbox");
        Pass::begin(&fixture, 1, Follow::Changes).await.offer(INBOX, 1).await;
        let pass = Pass::begin(&fixture, 2, Follow::Changes).await;
        assert_eq!(pass.offer(ARCHIVE, 1).await, Applied::Stored);
        let from = if wanted[0] == 0 { fixture.inbox } else { fixture.archive };
        store.move_messages(ACCOUNT, from, trash.id, &UidSet::all()).await.expect("moves");
        pass.miss(INBOX, 1).await;
        assert_eq!(pass.release(INBOX, 1, 0).await, Applied::Noted);
        assert_eq!(counts(&fixture).await, wanted);
    }
}

#[tokio::test]
async fn former_releases_recognize_stored_messages() {
    let fixture = Fixture::new().await;
    Pass::begin(&fixture, 1, Follow::Changes).await.offer(INBOX, 1).await;
    let content = ImportId([1; 16]);
    let id = crate::mailstore::records::followed::former_copy_id(&named("INBOX"), content, 0);
    assert_eq!(fixture.store.imported(ACCOUNT, &[id]).await.expect("reads"), [Some(content)]);
}
