//! Answers the calls of other nodes about held mail.

use std::time::Duration;

use bytes::Bytes;
use sterna_storage_transfer::standby::Original;
use sterna_storage_types::{Error, Result, boxed};

use super::accept::{BackupMx, Inner};
use super::holding_store::HOLDING_KEY;
use super::peers::{self, COPY_PART_OCTETS, PEER_CALL_TIMEOUT, Request, Response};

/// Age from which a held message is a problem of `sterna doctor`, although the primary region has not refused it.
const STUCK_MAIL_AGE: Duration = Duration::from_secs(4 * 60 * 60);

#[boxed]
impl BackupMx {
    /// Returns whether this node keeps mail that the primary region has refused, or has not taken for hours. That
    /// includes the copies of a lost node's mail.
    pub async fn has_stuck_mail(&self) -> Result<bool> {
        let held = self.inner.store.counts().await?;
        Ok(held.refused > 0 || held.oldest.max(self.orphans().oldest) >= STUCK_MAIL_AGE)
    }

    /// Returns the response to a request that the node `from` has sent through [`super::Peers::call`].
    pub async fn answer(&self, from: u64, request: &Bytes) -> Bytes {
        let answered = Box::pin(self.carry_out(from, request)).await;
        answered.unwrap_or_else(|error| Self::refusal(&error.to_string()))
    }

    /// Returns a response that refuses any request.
    pub fn refusal(reason: &str) -> Bytes {
        peers::encode(Response::<()>::Err(reason.to_owned()), &[])
    }

    async fn carry_out(&self, from: u64, request: &Bytes) -> Result<Bytes> {
        let Inner { store, peers, .. } = &*self.inner;
        let (request, mut data) = peers::decode(request)?;
        match request {
            // After a promotion the holding store is deleted as soon as it is empty.
            Request::Store { .. } | Request::Missing(_) if !peers.is_backup() => {
                Err(Error::Invalid("this node is not in a backup region".into()))
            }
            Request::Store { envelope_octets, .. } if envelope_octets > data.len() => {
                Err(Error::Invalid("incomplete envelope of a held message".into()))
            }
            Request::Store { original, envelope_octets } => {
                let envelope = data.split_to(envelope_octets);
                self.store_copy(from, original, &envelope, data).await?;
                Ok(peers::encode(Response::Ok(()), &[]))
            }
            Request::Read { body, offset } => {
                let _memory = self.reserve(2 * COPY_PART_OCTETS).await?;
                let end = offset.saturating_add(COPY_PART_OCTETS);
                let part = match store.copy_of(body).await? {
                    // The envelope follows the message.
                    Some(copy) => store.read(copy.body, offset..end.min(copy.original.body_size)).await?,
                    None => store.read(body, offset..end).await?,
                };
                Ok(peers::encode(Response::Ok(()), &[&part]))
            }
            Request::Missing(originals) => {
                Ok(peers::encode(Response::Ok(store.missing_copies(originals).await?), &[]))
            }
            Request::Stuck => Ok(peers::encode(Response::Ok(self.has_stuck_mail().await?), &[])),
            Request::States(originals) => {
                let mut states = Vec::with_capacity(originals.len());
                for (id, body) in originals {
                    states.push(store.original_state(id, body).await?);
                }
                Ok(peers::encode(Response::Ok(states), &[]))
            }
        }
    }

    /// Stores a copy of the message that begins with `start`. Reads the rest from `node`, part by part.
    async fn store_copy(&self, node: u64, original: Original, envelope: &[u8], start: Bytes) -> Result<()> {
        let Inner { store, peers, .. } = &*self.inner;
        let _memory =
            self.reserve(2 * original.body_size.min(COPY_PART_OCTETS) + envelope.len() as u64).await?;
        let mut writer = store.bodies().writer(HOLDING_KEY);
        writer.write(&start).await?;
        while writer.size() < original.body_size {
            let request = peers::encode(Request::Read { body: original.body, offset: writer.size() }, &[]);
            let ((), part) = peers::call(&**peers, node, request, PEER_CALL_TIMEOUT).await?;
            if part.is_empty() {
                break;
            }
            writer.write(&part).await?;
        }
        if writer.size() != original.body_size {
            return Err(Error::Invalid(format!("held message {} has another length", original.id).into()));
        }
        writer.write(envelope).await?;
        store.put_copy(node, original, &writer.finish().await?).await
    }
}
