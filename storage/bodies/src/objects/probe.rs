//! Finds out whether a running node writes to a bucket. The asking side writes the object `probe`. Nodes read it at
//! intervals, and answer each new content in the object `probe-answer`. So an idle node is found too, no clocks are
//! compared, and nothing is written while nobody asks.

use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{Error as E, ObjectStoreExt};
use sterna_storage_types::{BodyId, Result, boxed};
use tokio::time::sleep;

use super::bucket::Bucket;
use super::client::ObjectClient;
use super::error::sorted_write;

/// How often a node looks for a probe.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// How often the asking side looks for an answer.
const ANSWER_INTERVAL: Duration = Duration::from_secs(1);
/// How many times it looks: for three intervals of the nodes, so that one failed request hides no node.
const ANSWER_ATTEMPTS: u32 = 15;
/// How long requests are retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(3);
/// Longest name of a node that is taken from an answer, in characters.
const NAME_CHARACTERS: usize = 300;

const PROBE: &str = "probe";
const ANSWER: &str = "probe-answer";

#[boxed]
impl Bucket {
    /// Returns the name of a running node that writes to this bucket, or `None` if no node answers. Also returns
    /// `None` if the caller may not write to the bucket, and therefore cannot disturb such a node.
    pub async fn live_writer(&self) -> Result<Option<String>> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let earlier = client.fresh_text(ANSWER).await?;
        match client.put_text(PROBE, BodyId::random().to_string()).await {
            Ok(()) => {}
            Err(E::PermissionDenied { .. }) => return Ok(None),
            Err(_) if self.remote.is_none() => return Ok(None),
            Err(error) => return Err(sorted_write(error)),
        }
        let answer = client.await_answer(earlier).await;
        for name in [PROBE, ANSWER] {
            // A leftover does no harm, since only a change counts.
            let _ = client.delete_named(&Path::from(name)).await;
        }
        let name = |answer: Bytes| {
            let text = String::from_utf8_lossy(&answer);
            text.chars().take_while(|character| !character.is_control()).take(NAME_CHARACTERS).collect()
        };
        Ok(answer?.map(name))
    }

    /// Answers a probe with the name of this node, unless it is the probe `answered`. Updates `answered`.
    pub async fn answer_probe(&self, node: &str, answered: &mut Option<Bytes>) -> Result<()> {
        let client = ObjectClient::new(self.clone(), RETRY_TIMEOUT, None);
        let probe = client.fresh_text(PROBE).await?;
        if probe.is_some() && probe != *answered {
            let answer = format!("{node}\n{}\n", BodyId::random());
            client.put_text(ANSWER, answer).await.map_err(sorted_write)?;
            *answered = probe;
        }
        Ok(())
    }
}

impl ObjectClient {
    async fn await_answer(&self, earlier: Option<Bytes>) -> Result<Option<Bytes>> {
        for _ in 0..ANSWER_ATTEMPTS {
            sleep(ANSWER_INTERVAL).await;
            let answer = self.fresh_text(ANSWER).await?;
            if answer.is_some() && answer != earlier {
                return Ok(answer);
            }
        }
        Ok(None)
    }

    /// Reads a short object that another machine may have just created.
    async fn fresh_text(&self, name: &str) -> Result<Option<Bytes>> {
        if self.bucket.remote.is_none() {
            // NFS clients remember for up to a minute that a file does not exist, unless its folder is opened.
            let _ = self.store().list_with_delimiter(None).await;
        }
        self.text(name).await
    }

    async fn put_text(&self, name: &str, text: String) -> object_store::Result<()> {
        let path = self.at(&Path::from(name));
        let text = Bytes::from(text);
        self.retried(0, || self.store().put(&path, text.clone().into())).await.map(drop)
    }
}
