//! Releases mail that its sender has scheduled (RFC 4865). Until the release is committed, nothing leaves the entry:
//! no script has run, and no archive has a copy. The sender's rights and the forwards are checked again first.

use std::time::Duration;

use sterna_storage_directory::{MaybeStale, Standing, Tenure};
use sterna_storage_mail::queue::{Claim, Entry};
use sterna_storage_mail::submissions::UndoStatus;
use sterna_storage_types::{Address, Error, OperationId, Result, Timestamp};

use super::worker::Worker;
use crate::deliver::envelope::{AuthorCheck, Envelope};
use crate::deliver::submission::FutureRelease;
use crate::deliver::{
    RecipientFailure, journal, reserve_queue_id, sending_limits, signatures, submission_status,
};
use crate::inbound::sender_check;
use crate::trace::steps;

/// Longest time for which a release waits for the wall clock once it is due by the store clock. The nodes' readings of
/// the store clock differ by seconds; a larger difference means that the wall clock is wrong.
const RELEASE_CLOCK_TOLERANCE: Duration = Duration::from_secs(60);
/// Backoff after a release has failed.
const RELEASE_BACKOFF: Duration = Duration::from_secs(10);

/// Why a scheduled message is not sent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refusal {
    Deleted,
    Disabled,
    Revoked,
    ForeignAuthor,
}

impl Refusal {
    fn text(self) -> &'static str {
        match self {
            Self::Deleted => "the scheduled message was not sent: the sender's account is deleted",
            Self::Disabled => "the scheduled message was not sent: the sender's account is disabled",
            Self::Revoked => "the scheduled message was not sent: the sender's access was revoked meanwhile",
            Self::ForeignAuthor => {
                "the scheduled message was not sent: the sender may no longer use its From address"
            }
        }
    }
}

/// Returns when to look at the entry again, or `None` if its time has come. `now` is from the store clock. An entry is
/// claimed early if an administrator asks for a retry.
fn postponed(release: &FutureRelease, now: Timestamp, wall_clock: Timestamp) -> Option<Timestamp> {
    let by_wall_clock = now.plus(release.at.since(wall_clock)).min(release.due.plus(RELEASE_CLOCK_TOLERANCE));
    Some(release.due.max(by_wall_clock)).filter(|due| *due > now)
}

impl Worker {
    /// Releases a scheduled entry. If its sender may no longer send it, all recipients fail. Returns `false` if the
    /// entry is not released, or the hourly limit holds it; the claim has then ended.
    pub(super) async fn release(&self, claim: &mut Claim, envelope: &mut Envelope) -> bool {
        let id = claim.entry.id;
        let queue = &self.inner.parts.queue;
        let Some(release) = envelope.future_release.clone() else { return true };
        let due = queue.clock_lag().map_or(release.due, |lag| lag.due(release.due, release.at));
        if let Some(due) =
            postponed(&FutureRelease { due, ..(*release).clone() }, queue.now(), Timestamp::now())
        {
            self.retry_at(claim, due).await;
            return false;
        }
        match self.commit_release(claim, envelope, *release).await {
            Ok(true) => {
                claim.entry.created = queue.now();
                true
            }
            Ok(false) => {
                sending_limits::record_hold(self.trace(), id);
                false
            }
            Err(error) => {
                // `NotFound` usually means that the sender has just cancelled the message.
                if !matches!(error, Error::NotFound(_)) {
                    // Meaning: the message `id` is late.
                    // Remedy: nothing, unless it repeats.
                    tracing::warn!(%id, %error, "cannot release scheduled message, will retry");
                }
                self.retry_at(claim, queue.now().plus(RELEASE_BACKOFF)).await;
                false
            }
        }
    }

    /// Returns `false` if the hourly limit holds the released entry.
    async fn commit_release(
        &self,
        claim: &Claim,
        envelope: &mut Envelope,
        release: FutureRelease,
    ) -> Result<bool> {
        let parts = &self.inner.parts;
        let id = claim.entry.id;
        let now = parts.queue.now();
        let refusal = self.refusal(envelope, &release).await?;
        match refusal {
            Some(refusal) => refuse(envelope, refusal, now),
            None => {
                self.sign_at_release(&claim.entry, envelope, &release.author).await?;
                Box::pin(self.replace_ended_forwards(id, envelope)).await?;
            }
        }
        envelope.accepted.get_or_insert(envelope.origin.received);
        // Copies in mailboxes are dated by this time, and scripts see it.
        envelope.origin.received = Timestamp::now();
        envelope.future_release = Some(Box::new(FutureRelease { is_released: true, ..release }));
        let copies = journal::take_copies(&parts.directory, envelope, now).await?;
        let message = Entry { created: now, ..claim.entry.clone() };
        let archived = copies.iter().map(|copy| copy.entry(&message)).collect::<Result<Vec<_>>>()?;
        let undo = if refusal.is_some() { UndoStatus::Canceled } else { UndoStatus::Final };
        let envelope = &*envelope;
        let payload = envelope.payload();
        let released = parts.database.run_once(OperationId::random(), async |tx| {
            parts.queue.release_scheduled_in(tx, claim, &payload, undo).await?;
            for copy in &archived {
                reserve_queue_id(tx, copy).await?;
                parts.queue.put(tx, copy)?;
            }
            submission_status::update(tx, id, envelope).await?;
            Ok(refusal.is_some() || sending_limits::count_or_hold(tx, &parts.queue, id, envelope).await?)
        });
        let may_leave = released.await?;
        let step = match refusal {
            Some(refusal) => steps::step("cancelled").with("reason", refusal.text()),
            None => steps::step("released").with("reason", "the time that its sender has chosen"),
        };
        self.trace().record(step.of(id));
        copies.iter().for_each(|copy| copy.record(self.trace(), id));
        tracing::info!(%id, refused = refusal.map(Refusal::text), "scheduled message released");
        Ok(may_leave)
    }

    /// Returns why the sender may no longer send the message, if there is a reason.
    async fn refusal(&self, envelope: &Envelope, release: &FutureRelease) -> Result<Option<Refusal>> {
        let parts = &self.inner.parts;
        let Some(sender) = envelope.origin.account else { return Ok(None) };
        let MaybeStale { found, is_current } = parts.directory.account_with_domain(sender).await?;
        if !is_current {
            return Err(Error::Unavailable("the directory returned a possibly stale account".into()));
        }
        let Some((account, domain)) = found else { return Ok(Some(Refusal::Deleted)) };
        match envelope.tenure.unwrap_or(Tenure::at(release.arrived)).standing(&account, &domain) {
            Standing::Valid => {}
            Standing::Paused => return Ok(Some(Refusal::Disabled)),
            Standing::Ended => return Ok(Some(Refusal::Revoked)),
        }
        let mail = parts.deliverer.local().mail();
        let is_allowed = sender_check::may_send_as(&parts.directory, mail, &account, &release.author).await?;
        Ok((!is_allowed).then_some(Refusal::ForeignAuthor))
    }

    /// Adds the DKIM signatures, unless the message is resent. They are made only now, because a key may be withdrawn
    /// while the message waits.
    async fn sign_at_release(&self, entry: &Entry, envelope: &mut Envelope, author: &Address) -> Result<()> {
        if envelope.author_check == AuthorCheck::Failed {
            return Ok(());
        }
        let _memory = self.reserve_memory(entry.body_size).await?;
        let read = async {
            let reader = self.open_message(entry.body).await?;
            reader.read_all(0..reader.len()).await
        };
        let octets = match read.await {
            // The delivery meets the same error, and reports it to the sender.
            Err(Error::Corrupt(_)) => return Ok(()),
            octets => octets?,
        };
        let directory = &self.inner.parts.directory;
        envelope.added_header +=
            &signatures::sign(directory, &self.inner.signers, author.domain(), octets).await?;
        Ok(())
    }
}

/// Fails all recipients. The address of a deleted account may have been reassigned, so it gets no DSN.
fn refuse(envelope: &mut Envelope, refusal: Refusal, now: Timestamp) {
    envelope.journal = None;
    envelope.unfiltered.clear();
    for at in 0..envelope.recipients.len() {
        envelope.record_failure(at, RecipientFailure::permanent("5.7.1", refusal.text(), None), now);
        envelope.recipients[at].reported |= refusal == Refusal::Deleted;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wall_clock_never_hastens_release() {
        let at = Timestamp::from_secs;
        let release = FutureRelease {
            request: String::new(),
            arrived: at(0),
            at: at(5_000),
            due: at(1_000),
            author: "ann@x.example".parse().expect("valid"),
            is_released: false,
        };
        let next = |now, wall_clock| postponed(&release, at(now), at(wall_clock)).map(Timestamp::as_secs);
        assert_eq!(next(1_000, 5_000), None);
        assert_eq!(next(900, 999_999), Some(1_000));
        assert_eq!(next(1_000, 4_997), Some(1_003));
        assert_eq!((next(1_000, 0), next(1_060, 0)), (Some(1_060), None));
    }
}
