//! Applies what was learned to a message. A failure gives no advice, and so files nothing into Junk.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use sterna_gateway_classifier::{
    Basis, Committee, Content, Features, JUDGED_OCTETS, Model, Opinion, starting_margin,
};
use sterna_gateway_message::header;
use sterna_gateway_net::budget;
use sterna_storage_auxiliary::spam::{Knowledge, Learner, Owner, SpamStore};
use sterna_storage_types::{AccountId, Cache, DomainId, Error, Result, boxed};
use tokio::sync::OnceCell;
use tokio::time::{Instant, timeout_at};

use super::advice::{Acquaintance, Advice};
use super::reputation::{Level, Standing};
use super::sender::{Sender, address_mark};
use super::{lists, reputation};

/// How long a node uses what it has read, and so how late it sees what another node has learned.
const KNOWLEDGE_LIFETIME: Duration = Duration::from_secs(5);
/// Size of the cache of knowledge, in octets.
const KNOWLEDGE_CACHE_OCTETS: u64 = 64 << 20;
/// How long a message waits for the spam filter's records of all its recipients.
///
/// Past the limit: the message is judged without them, so that a node without a quorum still accepts mail. If
/// their read fails earlier, it is deferred.
const ADVICE_TIMEOUT: Duration = Duration::from_secs(1);
/// Number of recipients whose knowledge is read at the same time.
const ADVICE_CONCURRENCY: usize = 16;
/// Size from which a message is read beside the async workers, in octets. Less takes below a millisecond.
const LONG_MESSAGE_OCTETS: usize = 16 * 1024;
/// Number of features in the trace, and in an explanation.
const TRACED_FEATURES: usize = 5;
const EXPLAINED_FEATURES: usize = 15;

/// Knowledge with decoded models.
struct Loaded {
    knowledge: Knowledge,
    models: Vec<Arc<Model>>,
}

impl Loaded {
    fn new(owner: Owner, mut knowledge: Knowledge) -> Self {
        let encoded = std::mem::take(&mut knowledge.models);
        let models: Vec<_> =
            encoded.iter().filter_map(|model| Model::decode(model.expose())).map(Arc::new).collect();
        if knowledge.is_damaged || models.len() < encoded.len() {
            // Meaning: the filter of `owner` judges with less knowledge.
            tracing::warn!(
                ?owner,
                "spam filter has a damaged record and ignores it, run `sterna spam learn`"
            );
        }
        Self { knowledge, models }
    }

    /// Estimates the memory, in octets.
    fn octets(&self) -> u32 {
        let Knowledge { reputation, contacts, lists, .. } = &self.knowledge;
        let marks = reputation.senders.len() + contacts.len();
        (512 + self.models.len() * (96 << 10) + 9 * marks + 100 * lists.senders.len()) as u32
    }
}

/// Reads what accounts and domains have learned. Cheap to clone.
#[derive(Clone)]
pub struct Advisor {
    store: SpamStore,
    /// If not set, only the users' lists count.
    is_learning: bool,
    /// By owner and [`SpamStore::lists_version`].
    cache: Cache<(Owner, u64), Arc<Loaded>>,
}

/// Whose knowledge an explanation uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sources {
    /// Only the account's. The domain's would tell from whom colleagues get mail, and which words that has.
    Account,
    /// All that judges an incoming message.
    AccountAndDomain,
}

/// Why the spam filter gives its advice.
#[derive(Debug, Clone)]
pub struct Explanation {
    /// The sender, as the message's header states it.
    pub sender: Sender,
    /// The advice.
    pub advice: Advice,
    /// What the classifier's margin is computed from; `None` while it is silent.
    pub basis: Option<Basis>,
    /// The words that weigh most, with their weights. A positive weight speaks for junk.
    pub features: Vec<(String, f32)>,
}

#[boxed]
impl Advisor {
    /// Creates an advisor with an empty cache.
    pub fn new(store: SpamStore, is_learning: bool) -> Self {
        let cache = Cache::builder()
            .max_capacity(KNOWLEDGE_CACHE_OCTETS)
            .weigher(|_, loaded: &Arc<Loaded>| loaded.octets())
            .time_to_live(KNOWLEDGE_LIFETIME)
            .build();
        Self { store, is_learning, cache }
    }

    /// Begins to judge a message.
    pub fn consult<'c>(&'c self, message: &Bytes, sender: Sender) -> Consultation<'c> {
        Consultation {
            advisor: self,
            head: message.slice(..message.len().min(JUDGED_OCTETS)),
            sender,
            deadline: Instant::now() + ADVICE_TIMEOUT,
            content: OnceCell::new(),
            starting_margin: OnceCell::new(),
            junk_opinion: OnceCell::new(),
            failure: OnceCell::new(),
        }
    }

    /// Judges a delivered message by what is learned now.
    pub async fn explain(
        &self,
        recipient: Learner,
        message: &Bytes,
        sources: Sources,
    ) -> Result<Explanation> {
        let load =
            async |owner| Ok::<_, Error>(Loaded::new(owner, self.store.current_knowledge(owner).await?));
        let own = load(Owner::Account(recipient.account)).await?;
        let domain = load(Owner::Domain(recipient.domain)).await?;
        let is_trained = !Committee { domain: domain.models.clone(), own: None }.is_silent();
        let domain = match sources {
            Sources::Account => Loaded { knowledge: Knowledge::default(), models: Vec::new() },
            Sources::AccountAndDomain => domain,
        };
        let consultation = self.consult(message, Sender::of_stored(&message[..header::length(message)]));
        let (mut advice, opinion) = consultation.weigh(Some(&own), &domain).await;
        advice.starting_margin.take_if(|_| is_trained);
        let features = consultation.weightiest(opinion.as_ref(), EXPLAINED_FEATURES);
        let basis = opinion.map(|opinion| opinion.basis);
        Ok(Explanation { sender: consultation.sender, advice, basis, features })
    }

    /// Returns those of the accounts that have blocked the sender. Fails if the store does so temporarily.
    pub async fn blocking(&self, sender: &Sender, accounts: Vec<AccountId>) -> Result<Vec<AccountId>> {
        let check = |account: AccountId| async move {
            let own = self.load(Owner::Account(account)).await?;
            let is_blocked = own.is_some_and(|own| lists::is_blocked(&own.knowledge.lists, sender));
            Ok::<_, Error>(is_blocked.then_some(account))
        };
        let all: Vec<_> = accounts.into_iter().map(check).collect();
        let mut results = stream::iter(all).buffered(ADVICE_CONCURRENCY);
        let mut found = Vec::new();
        while let Some(result) = results.next().await {
            found.extend(result?);
        }
        Ok(found)
    }

    /// Fails only with a temporary error. After any other, returns `None`.
    async fn load(&self, owner: Owner) -> Result<Option<Arc<Loaded>>> {
        let read = async {
            let loaded = Loaded::new(owner, self.store.knowledge(owner).await?);
            if loaded.models.iter().any(|model| !model.has_languages()) {
                self.store.note_outdated(owner);
            }
            Ok::<_, Error>(Arc::new(loaded))
        };
        let key = (owner, self.store.lists_version(owner));
        match self.cache.try_load(key, Box::pin(read)).await {
            Ok(loaded) => Ok(Some(loaded)),
            Err(error) if error.is_temporary() => Err(Arc::unwrap_or_clone(error)),
            Err(error) => {
                tracing::warn!(?owner, %error, "cannot read the spam filter, judging without it");
                Ok(None)
            }
        }
    }
}

/// The judging of one message. Its content is read at most once for all learned models, and once for the
/// starting model.
pub struct Consultation<'c> {
    advisor: &'c Advisor,
    head: Bytes,
    sender: Sender,
    deadline: Instant,
    content: OnceCell<Option<(Content, Features)>>,
    starting_margin: OnceCell<Option<Option<f32>>>,
    /// The first opinion that has counted against the message, and the recipient for which it was formed.
    junk_opinion: OnceCell<(Opinion, (DomainId, Option<AccountId>))>,
    /// The first temporary failure of the store.
    failure: OnceCell<Error>,
}

#[boxed]
impl Consultation<'_> {
    /// Returns the advice for each recipient: an account in a domain, or the domain's other addresses.
    pub async fn advise(&self, recipients: &[(DomainId, Option<AccountId>)]) -> Vec<Advice> {
        let advise = |(domain, account)| async move {
            timeout_at(self.deadline, self.advise_one(domain, account))
                .await
                .ok()
                .flatten()
                .unwrap_or_default()
        };
        let all: Vec<_> = recipients.iter().copied().map(advise).collect();
        stream::iter(all).buffered(ADVICE_CONCURRENCY).collect().await
    }

    /// Fails if the store has failed temporarily, so that the advice may lack a recipient's blocked senders.
    pub fn check_reads(&self) -> Result<()> {
        self.failure.get().cloned().map_or(Ok(()), Err)
    }

    async fn load(&self, owner: Owner) -> Option<Arc<Loaded>> {
        self.advisor.load(owner).await.unwrap_or_else(|error| {
            let _ = self.failure.set(error);
            None
        })
    }

    /// Returns the words that weigh most, if the classifier has counted against the message.
    pub fn junk_features(&self) -> Vec<(String, f32)> {
        self.weightiest(self.junk_opinion.get().map(|(opinion, _)| opinion), TRACED_FEATURES)
    }

    /// Returns the recipient whose models have given [`Self::junk_features`].
    pub fn features_owner(&self) -> Option<(DomainId, Option<AccountId>)> {
        self.junk_opinion.get().map(|(_, owner)| *owner)
    }

    fn weightiest(&self, opinion: Option<&Opinion>, count: usize) -> Vec<(String, f32)> {
        let content = self.content.get().and_then(Option::as_ref);
        opinion
            .zip(content)
            .map(|(opinion, (content, _))| opinion.weightiest(content, count))
            .unwrap_or_default()
    }

    async fn advise_one(&self, domain: DomainId, account: Option<AccountId>) -> Option<Advice> {
        let recipient = (domain, account);
        let domain = self.load(Owner::Domain(domain)).await?;
        let own = match account {
            Some(account) => Some(self.load(Owner::Account(account)).await?),
            None => None,
        };
        let (advice, opinion) = self.weigh(own.as_deref(), &domain).await;
        if let Some(opinion) = opinion.filter(|_| advice.scores(1).contains(&("classifier", 1))) {
            // Only the first opinion is kept.
            let _ = self.junk_opinion.set((opinion, recipient));
        }
        Some(advice)
    }

    async fn weigh(&self, own: Option<&Loaded>, domain: &Loaded) -> (Advice, Option<Opinion>) {
        let sender = &self.sender;
        let knowledge = own.map(|own| &own.knowledge);
        let is_allowed = knowledge.and_then(|own| lists::is_allowed(&own.lists, sender));
        let is_forwarder_allowed =
            knowledge.is_some_and(|own| lists::is_forwarder_allowed(&own.lists, sender));
        // A damaged record may be the one that has the sender as a contact.
        if !self.advisor.is_learning || knowledge.is_some_and(|own| own.is_damaged) {
            return (Advice { is_allowed, is_forwarder_allowed, ..Advice::default() }, None);
        }
        let is_contact = |mark| knowledge.is_some_and(|own| own.contacts.binary_search(&mark).is_ok());
        let own_reputation = knowledge.map(|own| &own.reputation);
        let standing = reputation::standing(sender.marks(), own_reputation, &domain.knowledge.reputation);
        // Reports end a contact when they are learned. A reported sender may still know what the user has sent.
        let is_reported = standing == Some(Standing { level: Level::Address, is_own: true, is_junk: true });
        let is_reply = !is_reported && sender.references.iter().copied().any(is_contact);
        let acquaintance = match sender.authenticated_author().map(address_mark).is_some_and(is_contact) {
            true => Some(Acquaintance::Contact),
            false => is_reply.then_some(Acquaintance::Reply),
        };
        let committee =
            Committee { domain: domain.models.clone(), own: own.and_then(|own| own.models.first().cloned()) };
        let opinion = match committee.is_silent() {
            true => None,
            false => self.features().await.and_then(|features| committee.judge(features)),
        };
        let starting_margin = match committee.is_silent() && acquaintance.is_none() {
            true => self.starting_margin.get_or_init(|| self.read(starting_margin)).await.flatten(),
            false => None,
        };
        (
            Advice {
                is_allowed,
                is_forwarder_allowed,
                acquaintance,
                standing,
                margin: opinion.as_ref().map(|opinion| opinion.margin),
                starting_margin,
            },
            opinion,
        )
    }

    async fn features(&self) -> Option<&Features> {
        let read = |head: &[u8]| {
            let content = Content::of(head);
            let features = content.features();
            (content, features)
        };
        self.content.get_or_init(|| self.read(read)).await.as_ref().map(|(_, features)| features)
    }

    /// Calls `read` with the message, and returns `None` if it panics.
    async fn read<T: Send + 'static>(&self, read: fn(&[u8]) -> T) -> Option<T> {
        if self.head.len() < LONG_MESSAGE_OCTETS {
            return std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| read(&self.head))).ok();
        }
        // After a timeout the work may outlive the consultation, and must not keep the rest of a long message alive.
        let is_whole = self.head.len() < JUDGED_OCTETS;
        let head = if is_whole { self.head.clone() } else { Bytes::copy_from_slice(&self.head) };
        budget::spawn_compute(move || read(&head)).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use sterna_storage_auxiliary::spam::Reputation;
    use sterna_storage_kv::{Database, MemoryEngine};
    use sterna_storage_types::ClusterKey;

    use super::*;

    #[tokio::test]
    async fn model_of_earlier_release_is_noted_for_training() {
        let database = Database::new(MemoryEngine::new());
        let store = SpamStore::new(database.clone(), database, ClusterKey::random());
        let owner = Owner::Domain(DomainId(1));
        store.publish(owner, DomainId(1), &[vec![0; 8 + (1 << 16)]], &Reputation::default()).await.unwrap();
        assert!(Advisor::new(store.clone(), true).load(owner).await.unwrap().is_some());
        assert_eq!(Vec::from_iter(store.take_outdated()), [owner]);
        assert!(store.take_outdated().is_empty());
    }

    #[tokio::test]
    async fn changed_lists_apply_to_next_message() {
        let database = Database::new(MemoryEngine::new());
        let store = SpamStore::new(database.clone(), database, ClusterKey::random());
        let advisor = Advisor::new(store.clone(), true);
        let ann = Learner { account: AccountId(2), domain: DomainId(1) };
        let sender = Sender::claimed(b"From: a@far.example\r\n\r\n");
        let blocking = async || advisor.blocking(&sender, vec![ann.account]).await.unwrap();
        assert_eq!(blocking().await, []);
        store.change_sender_lists(ann, &[("far.example".into(), Some(false))]).await.unwrap();
        assert_eq!(blocking().await, [ann.account]);
        store.change_sender_lists(ann, &[("far.example".into(), None)]).await.unwrap();
        assert_eq!(blocking().await, []);
    }

    #[tokio::test(start_paused = true)]
    async fn damaged_model_or_missing_key_gives_no_advice() {
        let database = Database::new(MemoryEngine::new());
        let old_key = ClusterKey::random();
        let store = |key| SpamStore::new(database.clone(), database.clone(), key);
        let new_store = store(old_key.rotated().unwrap());
        let ann = Learner { account: AccountId(2), domain: DomainId(1) };
        let models = [b"damaged".to_vec()];
        new_store
            .publish(Owner::Account(ann.account), ann.domain, &models, &Reputation::default())
            .await
            .unwrap();
        new_store.change_sender_lists(ann, &[("far.example".into(), Some(false))]).await.unwrap();
        let advise = async |store| {
            let message = Bytes::from_static(b"From: a@far.example\r\n\r\nHello.");
            let advisor = Advisor::new(store, true);
            advisor
                .consult(&message, Sender::claimed(&message))
                .advise(&[(ann.domain, Some(ann.account))])
                .await
        };
        assert_eq!(advise(new_store).await, [Advice { is_allowed: Some(false), ..Advice::default() }]);
        // The store waits five seconds for a key of a later rotation.
        let begun = Instant::now();
        assert_eq!(advise(store(old_key)).await, [Advice::default()]);
        assert!(begun.elapsed() < 2 * ADVICE_TIMEOUT);
    }
}
