//! Counts what a session keeps of its open mailbox towards its account's share of the budget: the node's view,
//! and those parts of the client's snapshot that the view no longer has.
//!
//! Both grow while the session sends no command, or does not read its responses. So a task counts them again
//! after each change of the mailbox, and asks the connection to close if they no longer fit.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use sterna_gateway_net::budget::{Budget, KeepsTooMuch, Kept, KeptPart, Payer};
use sterna_storage_mail::mailstore::{Snapshot, UserView};
use sterna_storage_types::AccountId;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

/// Delay between a change of the mailbox and its count. Most sessions have caught up by then.
const RECOUNT_DELAY: Duration = Duration::from_millis(250);

/// The count of one open mailbox; released when dropped.
pub struct KeptMailbox {
    count: Arc<Mutex<Count>>,
    task: JoinHandle<()>,
}

struct Count {
    kept: Kept,
    view: UserView,
    client_view: Arc<Snapshot>,
    /// Closes the connection.
    close: Arc<Notify>,
}

impl Count {
    fn update(&mut self) -> Result<(), KeepsTooMuch> {
        let current = self.view.snapshot();
        let view = KeptPart { id: self.view.address(), octets: self.view.octets() as usize };
        if Arc::ptr_eq(&current, &self.client_view) {
            return self.kept.set(&[view]);
        }
        let octets = self.client_view.octets_apart_from(&current) as usize;
        self.kept.set(&[view, KeptPart { id: Arc::as_ptr(&self.client_view).addr(), octets }])
    }

    fn update_or_close(&mut self) {
        if self.update().is_err() {
            self.close.notify_one();
        }
    }
}

impl KeptMailbox {
    /// Counts a mailbox that `user` opens. `close` is notified when it no longer fits.
    pub(crate) fn open(
        budget: &Budget,
        user: AccountId,
        view: &UserView,
        client_view: &Arc<Snapshot>,
        close: &Arc<Notify>,
    ) -> Result<Self, KeepsTooMuch> {
        let payer = Payer::Account(user);
        let updates = view.subscribe();
        let mut count = Count {
            kept: budget.kept(payer),
            view: view.clone(),
            client_view: Arc::clone(client_view),
            close: Arc::clone(close),
        };
        count.update()?;
        let count = Arc::new(Mutex::new(count));
        let task = tokio::spawn(budget.metered(payer, follow(Arc::downgrade(&count), updates)));
        Ok(Self { count, task })
    }

    /// Counts the snapshot that the client knows from now on.
    pub(super) fn advance(&self, client_view: &Arc<Snapshot>) {
        let mut count = self.count.lock();
        count.client_view = Arc::clone(client_view);
        count.update_or_close();
    }
}

impl Drop for KeptMailbox {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn follow(count: Weak<Mutex<Count>>, mut updates: watch::Receiver<u64>) {
    while updates.changed().await.is_ok() {
        // Boxed, because the task spends nearly all its time without it.
        Box::pin(tokio::time::sleep(RECOUNT_DELAY)).await;
        updates.mark_unchanged();
        let Some(count) = count.upgrade() else { return };
        count.lock().update_or_close();
    }
}
