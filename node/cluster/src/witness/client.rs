//! Asks the witness, and remembers whether it answers.

use std::time::Duration;

use parking_lot::Mutex;
use sterna_node_config::FailoverSection;
use sterna_storage_raft::cluster::{ClusterId, NodeAddress};

use super::protocol::{Operation, PATH, Proven, Question, Standing};
use crate::formation::client::{AskError, exchange};
use crate::formation::secret::{SecretFile, Side};
use crate::rpc::handshake::where_wrong;

/// Timeout for a question, including the connection. That takes four round trips.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(4);

/// This node's access to the witness.
pub(crate) struct WitnessClient {
    address: NodeAddress,
    secret: SecretFile,
    cluster: ClusterId,
    /// Why the last question failed.
    problem: Mutex<Option<String>>,
}

impl WitnessClient {
    /// Returns `None` if no witness is configured.
    pub(crate) fn open(settings: &FailoverSection, cluster: ClusterId) -> anyhow::Result<Option<Self>> {
        let Some((address, file)) = settings.witness.clone().zip(settings.secret_file.as_deref()) else {
            return Ok(None);
        };
        Ok(Some(Self { address, secret: SecretFile::load(file)?, cluster, problem: Mutex::default() }))
    }

    /// Returns why the last question failed, if it did.
    pub(crate) fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Asks as a node of this epoch. Returns `None` if the witness does not answer.
    pub(crate) async fn ask(&self, epoch: u64, operation: Operation) -> Option<Standing> {
        let question = Question { cluster: self.cluster.to_string(), epoch, operation };
        let answer = tokio::time::timeout(WITNESS_TIMEOUT, Box::pin(self.send(question))).await;
        let answer = answer.unwrap_or_else(|_| Err(AskError::Unavailable("no response".into())));
        let problem = answer.as_ref().err().map(|error| match error {
            AskError::OtherSecret => "it has another secret than failover.secret_file".to_owned(),
            error => error.to_string(),
        });
        let witness = &self.address;
        match (std::mem::replace(&mut *self.problem.lock(), problem.clone()), problem) {
            // Meaning: `problem` says why.
            // Remedy: see [the reasons](docs/operate/failover.md#when-failover-is-not-possible).
            (None, Some(problem)) => tracing::warn!(%witness, problem, "cannot reach the witness, retrying"),
            (Some(_), None) => tracing::info!(%witness, "the witness answers again"),
            _ => {}
        }
        answer.ok()
    }

    async fn send(&self, message: Question) -> Result<Standing, AskError> {
        let secret = self.secret.current();
        let (octets, id) = exchange(&self.address, &secret, PATH, |proof| Proven { proof, message }).await?;
        let Proven { proof, message } =
            serde_json::from_slice(&octets).map_err(|error| AskError::Unavailable(where_wrong(&error)))?;
        if secret.verify(Side::Server, &id, &proof) { Ok(message) } else { Err(AskError::OtherSecret) }
    }
}
