//! Passes the opened mail of an account from one reading call of a request to the next. Opening it takes round
//! trips, and after a change compares all mailboxes with the index.

use std::time::Duration;

use parking_lot::Mutex;
use sterna_storage_mail::mailstore::MailStore;
use sterna_storage_types::Result;
use tokio::time::Instant;

use super::emails::Mail;
use super::folder_cache::FolderCache;
use super::folders::Viewer;

/// How long opened mail is used again. Most of the lifetime of its transaction must be left for the next call.
const REUSE_TIME: Duration = Duration::from_secs(1);

/// The mail that the calls of a request pass on. It has all changes that were acknowledged before the request.
#[derive(Default)]
pub(crate) struct PassedMail(Mutex<Slots>);

#[derive(Default)]
struct Slots {
    /// What the previous call has left.
    offered: Option<Box<Mail>>,
    /// What the running call leaves.
    left: Option<Box<Mail>>,
    /// When mail was last opened.
    opened: Option<Instant>,
}

impl PassedMail {
    /// Begins a call. It gets only what the call directly before it has left, so that no call sees an earlier state
    /// than another one has seen or made.
    pub(crate) fn begin_call(&self, may_change: bool) {
        let mut slots = self.0.lock();
        slots.offered = slots.left.take().filter(|_| !may_change);
    }

    /// Returns the mail that the previous call has left, or else opens it.
    pub(crate) async fn open(&self, store: &MailStore, cache: &FolderCache, viewer: Viewer) -> Result<Mail> {
        if let Some(mail) = self.take(viewer) {
            return Ok(*mail);
        }
        if viewer.is_owner() {
            store.prepare_email_index(viewer.account).await?;
        }
        Mail::of_folders(store, viewer, cache.read_for(store, viewer).await?).await
    }

    /// Takes the offered mail if it fits. Otherwise notes the time, since the caller then opens the mail.
    fn take(&self, viewer: Viewer) -> Option<Box<Mail>> {
        let mut slots = self.0.lock();
        let is_fresh = slots.opened.is_some_and(|opened| opened.elapsed() < REUSE_TIME);
        let fits = |mail: &Mail| viewer.is_owner() && mail.index.view().account == viewer.account;
        let mail = slots.offered.take().filter(|mail| is_fresh && fits(mail));
        if mail.is_none() {
            slots.opened = Some(Instant::now());
        }
        mail
    }

    /// Leaves the mail to the next call. That of another account is dropped, because each call checks its rights.
    pub(crate) fn leave(&self, mail: Mail) {
        if mail.index.view().shared.is_none() && !mail.index.is_mixed() {
            self.0.lock().left = Some(Box::new(mail));
        }
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_bodies::{BodyStore, BodyStoreConfig};
    use sterna_storage_kv::Database;
    use sterna_storage_kv::testing::counting::CountingEngine;
    use sterna_storage_mail::mailstore::MailStoreConfig;
    use sterna_storage_types::{AccountId, DomainId, Secret};

    use super::*;

    const ACCOUNT: AccountId = AccountId(7);

    /// Runs a call that opens the mail and leaves it. Returns whether it has read a key.
    async fn reads(engine: &CountingEngine, store: &MailStore, passed: &PassedMail) -> bool {
        engine.take();
        passed.begin_call(false);
        passed.leave(passed.open(store, &FolderCache::new(), Viewer::owner(ACCOUNT)).await.expect("opens"));
        engine.take().keys_read > 0
    }

    #[tokio::test]
    async fn reading_calls_compare_mailboxes_once() {
        let folder = tempfile::tempdir().expect("a folder");
        let engine = CountingEngine::new();
        let db = Database::new(engine.clone());
        let objects = BodyStore::local_folder(folder.path()).await.expect("a folder");
        let bodies = BodyStore::open(db.clone(), objects, Secret::new([7; 32]), BodyStoreConfig::default());
        let bodies = bodies.await.expect("opens");
        let store = MailStore::new(db, bodies, MailStoreConfig::default());
        store.init_account(ACCOUNT, DomainId(1)).await.expect("commits");
        tokio::time::pause();
        let passed = PassedMail::default();
        for expected in [true, false, false] {
            assert_eq!(reads(&engine, &store, &passed).await, expected);
        }
        for may_change in [true, false] {
            passed.begin_call(may_change);
            assert!(reads(&engine, &store, &passed).await, "another call was between them");
        }
        tokio::time::advance(REUSE_TIME).await;
        assert!(reads(&engine, &store, &passed).await, "the mail is too old");
    }
}
