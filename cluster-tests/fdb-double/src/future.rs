//! Results of asynchronous calls, with a callback. Each result is completed on the network thread.

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use sterna_fdb_server::errors::{self, Code};
use sterna_fdb_server::protocol::Reply;

use crate::c::types::RawPair;
use crate::network;

/// A result. The C functions return pointers into it, which are valid until the future is destroyed.
#[derive(Debug)]
pub(crate) enum Output {
    Void,
    Number(i64),
    Key(Vec<u8>),
    Value(Option<Vec<u8>>),
    Pairs { raw: Vec<RawPair>, _pairs: Vec<(Vec<u8>, Vec<u8>)>, more: bool },
}

impl From<Reply> for Output {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Void => Self::Void,
            Reply::Number(number) => Self::Number(number),
            Reply::Key(key) => Self::Key(key),
            Reply::Value(value) => Self::Value(value),
            Reply::Pairs(pairs, more) => {
                // Moving the outer vector does not move the octets that `raw` points to.
                let raw = pairs.iter().map(|(key, value)| RawPair::new(key, value)).collect();
                Self::Pairs { raw, _pairs: pairs, more }
            }
        }
    }
}

type Callback = Box<dyn FnOnce() + Send>;

/// A result that may not be available yet.
#[derive(Default)]
pub(crate) struct Future {
    result: OnceLock<Result<Output, Code>>,
    callback: Mutex<Option<Callback>>,
    on_cancel: Mutex<Option<Callback>>,
}

impl Future {
    /// Creates a future without a result.
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Creates a future that fails with this code, on the network thread.
    pub(crate) fn failing(code: Code) -> Arc<Self> {
        let future = Self::new();
        let later = future.clone();
        network::spawn(move || later.complete(Err(code)));
        future
    }

    /// Returns the result if it is available.
    pub(crate) fn result(&self) -> Option<&Result<Output, Code>> {
        self.result.get()
    }

    /// Sets the result, unless one is already set, and calls the callback. The caller must hold no locks.
    pub(crate) fn complete(&self, result: Result<Output, Code>) {
        let callback = {
            let mut callback = self.callback.lock();
            let _ = self.result.set(result);
            callback.take()
        };
        if let Some(callback) = callback {
            callback();
        }
    }

    /// Registers a callback. It runs on the network thread, or immediately if the result is available.
    pub(crate) fn call(&self, callback: Callback) {
        let mut waiting = self.callback.lock();
        if self.result.get().is_none() {
            *waiting = Some(callback);
            return;
        }
        drop(waiting);
        callback();
    }

    /// Sets the function that withdraws the future's request.
    pub(crate) fn on_cancel(&self, withdraw: Callback) {
        *self.on_cancel.lock() = Some(withdraw);
    }

    /// Cancels the future. The future then fails, unless it already has a result.
    pub(crate) fn cancel(self: Arc<Self>) {
        if self.result.get().is_none() {
            let withdraw = self.on_cancel.lock().take();
            withdraw.into_iter().for_each(|withdraw| withdraw());
            network::spawn(move || self.complete(Err(errors::OPERATION_CANCELLED)));
        }
    }
}
