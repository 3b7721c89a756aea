//! The requests of users to release their copies from quarantine.

use bytes::Bytes;
use sterna_storage_kv::record::Record as _;
use sterna_storage_kv::{KeyRange, PageOptions, Pager, Transaction, tables};
use sterna_storage_types::{AccountId, DomainId, QueueId, Result, boxed};

use super::by_account::{
    ACCOUNT_QUARANTINES, OF_QUARANTINE, QuarantineRecord, QuarantinedMessage, RequestState, releasable,
};
use super::listing::set_expiring;
use crate::mailstore::MailStore;

tables! {
    /// A request that waits for an administrator, with the copy that it is for.
    pub(in crate::mailstore) RELEASE_REQUESTS: QuarantineRecord {
        key: [b"qq", domain: DomainId, id: QueueId, account: AccountId],
        database: Mail, stripe: Kind, owner: Domain,
        ..OF_QUARANTINE
    }
}

/// Number of requests that one transaction reads or changes.
const REQUESTS_BATCH: usize = 200;

fn decode(pairs: &[(Bytes, Bytes)]) -> Result<Vec<QuarantinedMessage>> {
    let entries = RELEASE_REQUESTS.entries(pairs)?.into_iter();
    Ok(entries.map(|((_, id, account), copy)| QuarantinedMessage { account, id, copy }).collect())
}

#[boxed]
impl MailStore {
    /// Records that the user asks for a copy. Changes nothing if the user has asked before. Returns the state
    /// afterwards, or `None` if the account has no such copy.
    pub async fn request_release(&self, account: AccountId, id: QueueId) -> Result<Option<RequestState>> {
        let ask = async |tx: &mut Transaction| {
            let row = ACCOUNT_QUARANTINES.at(account, id);
            let stored = row.get(tx).await?;
            let Some(mut copy) = stored else { return Ok(None) };
            if copy.request == RequestState::NotAsked {
                copy.request = RequestState::Asked;
                row.set(tx, &copy);
                copy.is_announced = false;
                set_expiring(tx, RELEASE_REQUESTS.key(copy.domain, id, account), copy.encode(), copy.expires);
            }
            Ok(Some(copy.request))
        };
        self.inner.db.run_idempotent(ask).await
    }

    /// Returns the ids of an account's messages in quarantine that it has asked for, each with the state of the request.
    pub async fn requests_of(&self, account: AccountId) -> Result<Vec<(QueueId, RequestState)>> {
        let mut pager =
            Pager::new(ACCOUNT_QUARANTINES.of(account).range(), PageOptions::pairs(REQUESTS_BATCH));
        let mut found = Vec::new();
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            for ((_, id), copy) in ACCOUNT_QUARANTINES.entries(&pairs)? {
                found.extend((copy.request != RequestState::NotAsked).then_some((id, copy.request)));
            }
        }
        Ok(found)
    }

    /// Repeats a request of a former primary region, or its refusal, if the account's copy can still be released. A
    /// request never returns to an earlier state, so this is safe to repeat.
    pub async fn merge_request(&self, account: AccountId, id: QueueId, former: RequestState) -> Result<()> {
        let Some(own) = self.quarantined_message(account, id).await? else { return Ok(()) };
        match (own.copy.request, former) {
            (RequestState::NotAsked, RequestState::Asked) => {
                self.request_release(account, id).await.map(drop)
            }
            (RequestState::NotAsked | RequestState::Asked, RequestState::Declined) => {
                self.decline_requests(&[own]).await
            }
            _ => Ok(()),
        }
    }

    /// Declines requests. Their copies stay in quarantine, and their users cannot ask again.
    pub async fn decline_requests(&self, requests: &[QuarantinedMessage]) -> Result<()> {
        for batch in requests.chunks(REQUESTS_BATCH) {
            let decline = async |tx: &mut Transaction| {
                for one in batch {
                    RELEASE_REQUESTS.at(one.copy.domain, one.id, one.account).clear(tx);
                    let row = ACCOUNT_QUARANTINES.at(one.account, one.id);
                    let stored = row.get(tx).await?;
                    if let Some(mut copy) = stored {
                        copy.request = RequestState::Declined;
                        row.set(tx, &copy);
                    }
                }
                Ok(())
            };
            self.inner.db.run_idempotent(decline).await?;
        }
        Ok(())
    }

    /// Returns up to `limit` open requests in a domain: those for the message `id`, or else all.
    pub async fn release_requests(
        &self,
        domain: DomainId,
        id: Option<QueueId>,
        limit: usize,
    ) -> Result<Vec<QuarantinedMessage>> {
        let range = match id {
            Some(id) => RELEASE_REQUESTS.of(domain).and(id).range(),
            None => RELEASE_REQUESTS.of(domain).range(),
        };
        self.open_requests(range, limit, |_| true).await
    }

    /// Returns up to `limit` open requests of which the administrators of a domain have not been notified.
    pub async fn unannounced_requests(
        &self,
        domain: DomainId,
        limit: usize,
    ) -> Result<Vec<QuarantinedMessage>> {
        self.open_requests(RELEASE_REQUESTS.of(domain).range(), limit, |one| !one.copy.is_announced).await
    }

    async fn open_requests(
        &self,
        range: KeyRange,
        limit: usize,
        is_wanted: fn(&QuarantinedMessage) -> bool,
    ) -> Result<Vec<QuarantinedMessage>> {
        let mut pager = Pager::new(range, PageOptions::pairs(REQUESTS_BATCH));
        let mut found = Vec::new();
        while found.len() < limit
            && let Some(pairs) = pager.next(&self.inner.db).await?
        {
            let mut wanted = decode(&pairs)?;
            wanted.retain(is_wanted);
            found.extend(releasable(&mut self.inner.db.begin(), wanted).await?);
        }
        found.truncate(limit);
        Ok(found)
    }

    /// Returns the domains that may have open requests.
    pub async fn domains_with_requests(&self) -> Result<Vec<DomainId>> {
        let mut domains: Vec<DomainId> = Vec::new();
        loop {
            let rest = RELEASE_REQUESTS.after(domains.last().copied());
            let page = self.inner.db.begin().page(&rest, PageOptions::pairs(REQUESTS_BATCH)).await?;
            if page.pairs.is_empty() {
                domains.dedup();
                return Ok(domains);
            }
            domains.extend(RELEASE_REQUESTS.keys(&page.pairs)?.into_iter().map(|(domain, _, _)| domain));
        }
    }

    /// Records that the administrators have been notified of these requests.
    pub async fn announce_requests(&self, requests: &[QuarantinedMessage]) -> Result<()> {
        for batch in requests.chunks(REQUESTS_BATCH) {
            let announce = async |tx: &mut Transaction| {
                for one in batch {
                    let row = RELEASE_REQUESTS.at(one.copy.domain, one.id, one.account);
                    let stored = row.get(tx).await?;
                    if let Some(mut copy) = stored {
                        copy.is_announced = true;
                        row.set(tx, &copy);
                    }
                }
                Ok(())
            };
            self.inner.db.run_idempotent(announce).await?;
        }
        Ok(())
    }

    /// Deletes the requests for a message that a release or a deletion has settled.
    pub async fn settle_requests(&self, domain: DomainId, id: QueueId) -> Result<()> {
        let range = RELEASE_REQUESTS.of(domain).and(id).range();
        let mut pager = Pager::new(range, PageOptions::pairs(REQUESTS_BATCH));
        while let Some(pairs) = pager.next(&self.inner.db).await? {
            let mut settled = decode(&pairs)?;
            let open = releasable(&mut self.inner.db.begin(), settled.clone()).await?;
            settled.retain(|one| open.iter().all(|other| other.account != one.account));
            let delete = async |tx: &mut Transaction| {
                for one in &settled {
                    RELEASE_REQUESTS.at(domain, id, one.account).clear(tx);
                }
                Ok(())
            };
            self.inner.db.run_idempotent(delete).await?;
        }
        Ok(())
    }
}
