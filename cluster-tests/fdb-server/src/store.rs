//! Answers requests. Commits that arrive together share one version, as in FoundationDB's commit proxies.

use std::collections::BTreeMap;
use std::sync::mpsc::Sender;
use std::time::Instant;

use crate::control::{Control, Told};
use crate::counters::Counters;
use crate::errors::{self, Code};
use crate::history::{self, History, Value};
use crate::protocol::{self, Commit, Limits, Pairs, Reply, Request, Response};

/// A storage server ends its reply to a range read at this size, whatever the client asks for.
const REPLY_OCTETS: usize = 80_000;

/// Where the result of a request goes.
pub(crate) struct Caller {
    /// The numbers of the connection and of the request.
    pub(crate) id: (usize, u64),
    /// Takes frames, with the time at which to send them.
    pub(crate) frames: Sender<(Instant, Vec<u8>)>,
}

struct Watch {
    caller: Caller,
    key: Vec<u8>,
    value: Option<Value>,
}

/// One database.
pub(crate) struct Store {
    pub(crate) history: History,
    pub(crate) control: Control,
    pub(crate) counters: Counters,
    /// Requests that wait for [`Self::work`], or for the cluster to return.
    waiting: Vec<(Caller, Request)>,
    watches: BTreeMap<(usize, u64), Watch>,
}

impl Store {
    pub(crate) fn new() -> Self {
        Self {
            history: History::default(),
            control: Control::parse("").expect("no settings"),
            counters: Counters::for_ranges(&Pairs::new(), 1),
            waiting: Vec::new(),
            watches: BTreeMap::new(),
        }
    }

    pub(crate) fn receive(&mut self, caller: Caller, request: Request) {
        match request {
            Request::Status => {
                let minor = if self.control.upgraded { 4 } else { 3 };
                let status = format!(r#"{{"Connections":[{{"ProtocolVersion":"fdb00b07{minor}000000"}}]}}"#);
                self.respond(&caller, &Ok(Reply::Key(status.into())));
            }
            Request::Cancel => self.forget(|id| id == caller.id),
            request => self.waiting.push((caller, request)),
        }
    }

    /// Drops the selected requests and watches.
    pub(crate) fn forget(&mut self, is_selected: impl Fn((usize, u64)) -> bool) {
        self.watches.retain(|id, _| !is_selected(*id));
        self.waiting.retain(|(caller, _)| !is_selected(caller.id));
    }

    /// Answers the waiting requests.
    pub(crate) fn work(&mut self) {
        if self.control.away || self.control.upgraded {
            return;
        }
        let mut commits = Vec::new();
        for (caller, request) in std::mem::take(&mut self.waiting) {
            let response = match request {
                Request::Version { is_batch, transactions } => self.version(is_batch, transactions),
                Request::Get(at, key) => {
                    self.value(at, &key).map(|value| Reply::Value(value.as_deref().map(Vec::from)))
                }
                Request::GetRange(at, (begin, end), limits) => self.range(at, (&begin, &end), limits),
                Request::Watch(at, key) => match self.value(at, &key) {
                    Ok(value) if value.as_ref() == self.history.value(i64::MAX, &key) => {
                        self.watches.insert(caller.id, Watch { caller, key, value });
                        continue;
                    }
                    changed => changed.map(|_| Reply::Void),
                },
                Request::Commit(commit) => {
                    commits.push((caller, commit));
                    continue;
                }
                Request::Cancel | Request::Status => continue,
            };
            self.respond(&caller, &response);
        }
        if !commits.is_empty() {
            self.commit(commits);
        }
    }

    fn respond(&self, caller: &Caller, response: &Response) {
        // The client may be gone.
        let _ =
            caller.frames.send((Instant::now() + self.control.delay, protocol::frame(caller.id.1, response)));
    }

    fn version(&mut self, is_batch: bool, transactions: usize) -> Response {
        self.counters.batch_versions += u64::from(is_batch);
        if transactions > self.control.transactions {
            return Err(errors::OPERATION_FAILED);
        }
        self.control
            .next_throttling(is_batch)
            .map_or_else(|| Ok(Reply::Number(self.history.read_version())), Err)
    }

    fn begin_read(&mut self, at: i64) -> Result<(), Code> {
        self.counters.reads += 1;
        if self.control.next_read_is_behind() {
            return Err(errors::PROCESS_BEHIND);
        }
        self.history.check(at, self.control.life)
    }

    fn value(&mut self, at: i64, key: &[u8]) -> Result<Option<Value>, Code> {
        self.begin_read(at)?;
        Ok(self.history.value(at, key).cloned())
    }

    fn range(&mut self, at: i64, range: (&[u8], &[u8]), limits: Limits) -> Response {
        self.begin_read(at)?;
        let mut stored = self.history.pairs(at, range);
        let mut pairs = Pairs::new();
        let mut octets = 0;
        while let Some((key, value)) = if limits.reverse { stored.next_back() } else { stored.next() } {
            octets += key.len() + value.len();
            pairs.push((key.to_vec(), value.to_vec()));
            if pairs.len() >= limits.pairs || octets >= limits.octets.min(REPLY_OCTETS) {
                return Ok(Reply::Pairs(pairs, true));
            }
        }
        Ok(Reply::Pairs(pairs, false))
    }

    fn commit(&mut self, batch: Vec<(Caller, Commit)>) {
        let version = self.history.next_version();
        for (order, (caller, commit)) in (0..).zip(batch) {
            let outcome = self.control.next_commit();
            let refusal = self.history.refusal(&commit, self.control.life);
            let refusal = refusal.filter(|code| !(self.control.blind && *code == errors::NOT_COMMITTED));
            let stamp = history::stamp(version, order);
            if outcome.applied && refusal.is_none() {
                self.counters.add_commit(&commit, stamp);
                self.history.apply(version, order, commit);
            }
            match outcome.told {
                Told::Truth => self.respond(&caller, &refusal.map_or(Ok(Reply::Key(stamp.into())), Err)),
                Told::Error(code) => self.respond(&caller, &Err(code)),
                Told::Nothing => {}
            }
        }
        self.history.forget(self.control.life);
        let changed = self
            .watches
            .extract_if(.., |_, watch| self.history.value(version, &watch.key) != watch.value.as_ref());
        for (_, watch) in changed.collect::<Vec<_>>() {
            self.respond(&watch.caller, &Ok(Reply::Void));
        }
    }
}
