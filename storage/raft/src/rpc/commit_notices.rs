//! Delays the requests that only report a commit to a follower, so that the next entry can carry that report
//! instead (`docs/develop/decisions.md#raft`). A follower that waits for the commit gets its notice at once.

use std::collections::HashMap;
use std::pin::Pin;
use std::time::Duration;

use futures::stream::{self, BoxStream, Fuse, StreamExt};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, Sleep};

use crate::transport::NodeId;
use crate::type_config::AppendRequest;

/// For each follower, the number of committed entries that it waits for.
#[derive(Default)]
pub(crate) struct AwaitedCommits(Mutex<HashMap<NodeId, watch::Sender<u64>>>);

impl AwaitedCommits {
    /// Returns a receiver of the follower's number. The node counts as a follower while a receiver exists.
    pub(crate) fn subscribe(&self, node: NodeId) -> watch::Receiver<u64> {
        let mut followers = self.0.lock();
        followers.retain(|_, awaited| !awaited.is_closed());
        followers.entry(node).or_insert_with(|| watch::Sender::new(0)).subscribe()
    }

    /// Records that `caller` is going to read the entries below `next`. `None` stands for a node that may read them
    /// on any voter.
    pub(crate) fn raise(&self, caller: Option<NodeId>, next: u64) {
        let followers = self.0.lock();
        for (node, awaited) in followers.iter() {
            if caller.is_none_or(|caller| caller == *node) && *awaited.borrow() < next {
                awaited.send_replace(next);
            }
        }
    }
}

/// The requests for one follower.
struct Requests {
    input: Fuse<BoxStream<'static, AppendRequest>>,
    awaited: watch::Receiver<u64>,
    delay: Duration,
    /// Serves all requests. A new timer would wake the thread that waits for I/O; postponing one does not.
    timer: Pin<Box<Sleep>>,
    /// The number of committed entries that the last request has reported.
    reported: u64,
}

impl Requests {
    /// Returns the next request to send. A request without entries is dropped if another one follows in time,
    /// because that one starts at the same position and reports at least the same commit.
    async fn next(&mut self) -> Option<AppendRequest> {
        let mut request = self.input.next().await?;
        let due = Instant::now() + self.delay;
        let reported = self.reported;
        while request.entries.is_empty() {
            tokio::select! {
                biased;
                following = self.input.next() => match following {
                    Some(following) => request = following,
                    // A heartbeat is the only request of its stream.
                    None => break,
                },
                () = wait_above(&mut self.awaited, reported) => break,
                () = wait_until(self.timer.as_mut(), due) => break,
            }
        }
        self.reported = request.leader_commit.map_or(0, |committed| committed.index + 1);
        Some(request)
    }
}

async fn wait_until(mut timer: Pin<&mut Sleep>, due: Instant) {
    timer.as_mut().reset(due);
    timer.await;
}

async fn wait_above(awaited: &mut watch::Receiver<u64>, reported: u64) {
    // The sender is dropped only with its group.
    let _ = awaited.wait_for(|next| *next > reported).await;
}

/// Returns the requests of `input`, of which those without entries wait up to `delay` for a following one.
pub(crate) fn merge_notices(
    input: BoxStream<'static, AppendRequest>,
    awaited: watch::Receiver<u64>,
    delay: Duration,
) -> BoxStream<'static, AppendRequest> {
    if delay.is_zero() {
        return input;
    }
    let timer = Box::pin(tokio::time::sleep(delay));
    let requests = Requests { input: input.fuse(), awaited, delay, timer, reported: 0 };
    stream::unfold(requests, |mut requests| async move {
        let request = requests.next().await?;
        Some((request, requests))
    })
    .boxed()
}
