//! A client's transaction. If a write is invalid, the commit reports the error.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use sterna_fdb_server::errors::{self, Code};
use sterna_fdb_server::protocol::{
    Commit, Limits, Mutation, Range, Reply, Request, Response, VALUE_OCTETS, after,
};

use crate::database::Database;
use crate::future::{Future, Output};

/// Maximum length of a key.
const KEY_OCTETS: usize = 10_000;
/// Maximum size of a transaction.
const TRANSACTION_OCTETS: usize = 10_000_000;
/// End of the range of user keys.
const END: &[u8] = b"\xff";

pub(crate) struct Transaction {
    database: Arc<Database>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    commit: Commit,
    is_batch: bool,
    hides_own_writes: bool,
    first_error: Option<Code>,
    /// Watches become active with the commit.
    watches: Vec<(Vec<u8>, Arc<Future>)>,
    /// Futures that wait for the versionstamp.
    stamps: Vec<Arc<Future>>,
}

impl Transaction {
    pub(crate) fn new(database: Arc<Database>) -> Arc<Self> {
        database.transactions.fetch_add(1, Ordering::Relaxed);
        Arc::new(Self { database, state: Mutex::default() })
    }

    /// `fdb_transaction_destroy`.
    pub(crate) fn destroy(&self) {
        self.database.transactions.fetch_sub(1, Ordering::Relaxed);
        self.end(Err(errors::TRANSACTION_CANCELLED));
    }

    /// `fdb_transaction_set_option`.
    pub(crate) fn set_option(&self, option: u32) -> Result<(), Code> {
        let mut state = self.state.lock();
        match option {
            51 => state.hides_own_writes = true,
            201 => state.is_batch = true,
            _ => return Err(errors::UNSUPPORTED_OPERATION),
        }
        Ok(())
    }

    /// `fdb_transaction_set_read_version`.
    pub(crate) fn set_read_version(&self, version: i64) {
        self.state.lock().commit.read_version = version;
    }

    /// Returns a future, which `then` completes once the transaction has a read version.
    fn with_version(
        self: &Arc<Self>,
        then: impl FnOnce(Arc<Self>, i64, Arc<Future>) + Send + 'static,
    ) -> Arc<Future> {
        let future = Future::new();
        let waiting = future.clone();
        let transaction = self.clone();
        let State { commit: Commit { read_version, .. }, is_batch, .. } = *self.state.lock();
        if read_version != 0 {
            then(transaction, read_version, waiting);
            return future;
        }
        let request =
            Request::Version { is_batch, transactions: self.database.transactions.load(Ordering::Relaxed) };
        self.database.send(&request, &future, move |response| match response {
            Ok(Reply::Number(version)) => {
                transaction.set_read_version(version);
                then(transaction, version, waiting);
            }
            failed => waiting.complete(failed.map(Into::into)),
        });
        future
    }

    /// `fdb_transaction_get_read_version`.
    pub(crate) fn read_version(self: &Arc<Self>) -> Arc<Future> {
        self.with_version(|_, version, future| future.complete(Ok(Output::Number(version))))
    }

    /// `fdb_transaction_get`.
    pub(crate) fn get(self: &Arc<Self>, key: Vec<u8>, snapshot: bool) -> Arc<Future> {
        self.read((key.clone(), after(&key)), snapshot, |at| Request::Get(at, key))
    }

    /// `fdb_transaction_get_range`.
    pub(crate) fn get_range(self: &Arc<Self>, range: Range, limits: Limits, snapshot: bool) -> Arc<Future> {
        self.read(range.clone(), snapshot, move |at| Request::GetRange(at, range, limits))
    }

    fn read(
        self: &Arc<Self>,
        range: Range,
        snapshot: bool,
        request: impl FnOnce(i64) -> Request + Send + 'static,
    ) -> Arc<Future> {
        if !self.state.lock().hides_own_writes {
            return Future::failing(errors::UNSUPPORTED_OPERATION);
        }
        if *range.1 > *END {
            return Future::failing(errors::KEY_OUTSIDE_LEGAL_RANGE);
        }
        if !snapshot {
            self.add_conflict(range, false);
        }
        self.with_version(|transaction, at, future| transaction.database.ask(&request(at), &future))
    }

    /// `fdb_transaction_watch`.
    pub(crate) fn watch(&self, key: Vec<u8>) -> Arc<Future> {
        let mut state = self.state.lock();
        if state.hides_own_writes {
            return Future::failing(errors::WATCHES_DISABLED);
        }
        let future = Future::new();
        state.watches.push((key, future.clone()));
        future
    }

    /// `fdb_transaction_atomic_op`.
    pub(crate) fn atomic(&self, key: Vec<u8>, operand: Vec<u8>, operation: u32) {
        let mutation = match operation {
            14 => placed(&key).map(|(key, at)| Mutation::StampedKey(key, at, operand)),
            15 => placed(&operand).map(|(value, at)| Mutation::StampedValue(key, value, at)),
            _ => Ok(Mutation::Atomic(key, operation, operand)),
        };
        match mutation {
            Ok(mutation) => self.write(mutation),
            Err(code) => self.state.lock().first_error = Some(code),
        }
    }

    pub(crate) fn write(&self, mutation: Mutation) {
        let (key, value) = mutation.parts();
        let error = match &mutation {
            _ if key >= END => Some(errors::KEY_OUTSIDE_LEGAL_RANGE),
            Mutation::ClearRange(_) | Mutation::Clear(_) => (key > value).then_some(errors::INVERTED_RANGE),
            _ if key.len() > KEY_OCTETS => Some(errors::KEY_TOO_LARGE),
            _ => (value.len() > VALUE_OCTETS).then_some(errors::VALUE_TOO_LARGE),
        };
        match &mutation {
            Mutation::ClearRange(range) => self.add_conflict(range.clone(), true),
            // The conflict range is known only at commit.
            Mutation::StampedKey(..) => {}
            _ => self.add_conflict((key.to_vec(), after(key)), true),
        }
        let mut state = self.state.lock();
        state.first_error = state.first_error.or(error);
        state.commit.mutations.push(mutation);
    }

    /// `fdb_transaction_add_conflict_range`.
    pub(crate) fn add_conflict(&self, range: Range, writes: bool) {
        let commit = &mut self.state.lock().commit;
        if range.0 < range.1 {
            if writes { &mut commit.write_conflicts } else { &mut commit.read_conflicts }.push(range);
        }
    }

    /// `fdb_transaction_get_versionstamp`. The result is available after the commit.
    pub(crate) fn versionstamp(&self) -> Arc<Future> {
        let future = Future::new();
        self.state.lock().stamps.push(future.clone());
        future
    }

    /// `fdb_transaction_commit`.
    pub(crate) fn commit(self: &Arc<Self>) -> Arc<Future> {
        self.with_version(|transaction, read_version, future| {
            let mut state = transaction.state.lock();
            let commit = std::mem::replace(&mut state.commit, Commit { read_version, ..Commit::default() });
            let too_large = (commit.octets() > TRANSACTION_OCTETS).then_some(errors::TRANSACTION_TOO_LARGE);
            let error = state.first_error.or(too_large);
            drop(state);
            let database = transaction.database.clone();
            let waiting = future.clone();
            let done = move |response: Response| {
                let result = response.as_ref().map(|_| Output::Void).map_err(|code| *code);
                transaction.end(response);
                waiting.complete(result);
            };
            match error {
                Some(code) => done(Err(code)),
                None if commit.mutations.is_empty() && commit.write_conflicts.is_empty() => {
                    done(Ok(Reply::Void))
                }
                None => database.send(&Request::Commit(commit), &future, done),
            }
        })
    }

    /// Passes the result of the commit to the versionstamps and watches.
    fn end(&self, response: Response) {
        let State { commit, watches, stamps, .. } = std::mem::take(&mut *self.state.lock());
        for future in stamps {
            future.complete(match &response {
                Ok(Reply::Key(stamp)) => Ok(Output::Key(stamp.clone())),
                Ok(_) => Err(errors::NO_COMMIT_VERSION),
                Err(code) => Err(*code),
            });
        }
        for (key, future) in watches {
            match response {
                Ok(_) => self.database.ask(&Request::Watch(commit.read_version, key), &future),
                Err(code) => future.complete(Err(code)),
            }
        }
    }
}

/// Splits off the last four octets, which hold the versionstamp's offset as a little-endian number.
fn placed(octets: &[u8]) -> Result<(Vec<u8>, usize), Code> {
    let (template, at) = octets.split_last_chunk::<4>().ok_or(errors::CLIENT_INVALID_OPERATION)?;
    let at = u32::from_le_bytes(*at) as usize;
    if at + 10 > template.len() { Err(errors::CLIENT_INVALID_OPERATION) } else { Ok((template.to_vec(), at)) }
}
