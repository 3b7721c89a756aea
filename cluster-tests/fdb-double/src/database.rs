//! The connection to the server. Like the real library, it reconnects until the server answers, reads the cluster
//! file again before it does, and repeats all requests but commits.

use std::collections::BTreeMap;
use std::io::{BufReader, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use sterna_fdb_server::errors::{self, Code};
use sterna_fdb_server::protocol::{self, Request, Response};

use crate::future::Future;
use crate::network;

const RECONNECT_INTERVAL: Duration = Duration::from_millis(50);

/// A connection to a database.
#[derive(Default)]
pub(crate) struct Database {
    /// Number of transactions that the client has not destroyed.
    pub(crate) transactions: AtomicUsize,
    link: Mutex<Link>,
    closed: Condvar,
}

#[derive(Default)]
struct Link {
    stream: Option<TcpStream>,
    pending: BTreeMap<u64, Pending>,
    last_number: u64,
    is_closed: bool,
}

struct Pending {
    frame: Vec<u8>,
    is_commit: bool,
    done: Box<dyn FnOnce(Response) + Send>,
}

impl Link {
    fn write(&self, frame: &[u8]) {
        // The thread that reads notices a broken connection.
        let _ = self.stream.as_ref().map(|mut stream| stream.write_all(frame));
    }
}

impl Database {
    /// Connects to the database that the cluster file names. `None` uses the client library's default path.
    pub(crate) fn open(file: Option<&Path>) -> Result<Arc<Self>, Code> {
        let usual = || std::env::var_os("FDB_CLUSTER_FILE").unwrap_or("/etc/foundationdb/fdb.cluster".into());
        let file = file.map_or_else(|| PathBuf::from(usual()), Path::to_owned);
        coordinator(&file)?;
        let database = Arc::<Self>::default();
        let connecting = database.clone();
        std::thread::spawn(move || connecting.stay_connected(&file));
        Ok(database)
    }

    pub(crate) fn close(&self) {
        let mut link = self.link.lock();
        link.is_closed = true;
        let _ = link.stream.take().map(|stream| stream.shutdown(Shutdown::Both));
        self.closed.notify_all();
    }

    /// Sends a request on behalf of `future`. Calls `done` on the network thread, unless the future is cancelled.
    pub(crate) fn send(
        self: &Arc<Self>,
        request: &Request,
        future: &Future,
        done: impl FnOnce(Response) + Send + 'static,
    ) {
        let mut link = self.link.lock();
        link.last_number += 1;
        let number = link.last_number;
        let frame = request.frame(number);
        link.write(&frame);
        let is_commit = matches!(request, Request::Commit(_));
        link.pending.insert(number, Pending { frame, is_commit, done: Box::new(done) });
        let database = self.clone();
        future.on_cancel(Box::new(move || {
            let mut link = database.link.lock();
            // A commit that is under way cannot be withdrawn.
            if link.pending.remove(&number).is_some() && !is_commit {
                link.write(&Request::Cancel.frame(number));
            }
        }));
    }

    /// Sends a request, and completes the future with its result.
    pub(crate) fn ask(self: &Arc<Self>, request: &Request, future: &Arc<Future>) {
        let waiting = future.clone();
        self.send(request, future, move |response| waiting.complete(response.map(Into::into)));
    }

    fn stay_connected(&self, file: &Path) {
        loop {
            if let Some(stream) = coordinator(file).ok().and_then(|address| TcpStream::connect(address).ok())
            {
                self.exchange(stream);
            }
            let mut link = self.link.lock();
            if link.is_closed {
                return;
            }
            self.closed.wait_for(&mut link, RECONNECT_INTERVAL);
        }
    }

    /// Sends the pending requests, and receives results until the connection breaks.
    fn exchange(&self, stream: TcpStream) {
        {
            let mut link = self.link.lock();
            link.stream = stream.set_nodelay(true).and_then(|()| stream.try_clone()).ok();
            link.pending.values().for_each(|pending| link.write(&pending.frame));
        }
        let mut reader = BufReader::new(stream);
        while let Ok((number, response)) = protocol::read_response(&mut reader) {
            if let Some(pending) = self.link.lock().pending.remove(&number) {
                network::spawn(move || (pending.done)(response));
            }
        }
        let mut link = self.link.lock();
        link.stream = None;
        for (_, commit) in link.pending.extract_if(.., |_, pending| pending.is_commit) {
            network::spawn(move || (commit.done)(Err(errors::COMMIT_UNKNOWN_RESULT)));
        }
    }
}

/// Reads the address from a cluster file.
fn coordinator(file: &Path) -> Result<SocketAddr, Code> {
    let text = std::fs::read_to_string(file).map_err(|_| errors::NO_CLUSTER_FILE)?;
    let address = text.split_once('@').and_then(|(_, address)| address.trim().parse().ok());
    address.ok_or(errors::CONNECTION_STRING_INVALID)
}
