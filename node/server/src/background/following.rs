//! Workers that are built from settings, and replaced when those change.

use std::sync::Arc;
use std::time::Duration;

use sterna_node_config::{Config, LiveConfig};
use sterna_storage_kv::shards::{Outcome, Shards, Work, WorkSharing, Worker};
use sterna_storage_types::{Result, boxed};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Returns a worker that runs the workers from `build`. When `input` changes, it stops them as a shutdown does, and
/// builds new ones.
pub(super) fn following<I: Clone + PartialEq + Send + 'static>(
    config: &LiveConfig,
    sharing: &WorkSharing,
    input: fn(&Config) -> I,
    build: impl Fn(I) -> Vec<Worker> + Send + 'static,
) -> Worker {
    let mut last = None;
    let rebuild = move |config: &Config| {
        let input = input(config);
        (last.replace(input.clone()).as_ref() != Some(&input)).then(|| build(input))
    };
    let group = Group {
        config: config.subscribe(),
        rebuild: Box::new(rebuild),
        sharing: sharing.clone(),
        tasks: TaskTracker::new(),
        stop: CancellationToken::new(),
    };
    Worker::new("following", Duration::MAX, Box::new(group))
}

/// Returns new workers, unless the running ones fit the configuration.
type Rebuild = Box<dyn FnMut(&Config) -> Option<Vec<Worker>> + Send>;

struct Group {
    config: watch::Receiver<Arc<Config>>,
    rebuild: Rebuild,
    sharing: WorkSharing,
    tasks: TaskTracker,
    stop: CancellationToken,
}

#[boxed]
impl Work for Group {
    async fn round(&mut self, _: &Shards) -> Result<Outcome> {
        let config = self.config.borrow_and_update().clone();
        if let Some(workers) = (self.rebuild)(&config) {
            self.last_round().await?;
            self.stop = CancellationToken::new();
            self.sharing.spawn(workers, &self.tasks, &self.stop);
        }
        Ok(Outcome::CAUGHT_UP)
    }

    async fn woken(&mut self) {
        if self.config.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    async fn last_round(&mut self) -> Result<()> {
        self.stop.cancel();
        // A closed tracker still takes new tasks.
        self.tasks.close();
        self.tasks.wait().await;
        Ok(())
    }
}
