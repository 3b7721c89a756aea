//! The cluster key, together with the keys that rotations have replaced
//! (`docs/develop/decisions.md#key-rotation`).

use std::sync::{Arc, Mutex, PoisonError, RwLock};

use super::{Error, Result, Secret, sealed};

/// Length of one key.
const KEY_OCTETS: usize = 32;
/// Maximum rotations. Each adds 60 octets to the stored keys of every domain, which must fit into one value.
const ROTATIONS: u16 = 1000;

type Key = Secret<[u8; KEY_OCTETS]>;

/// All keys that an installation has had. The newest one encrypts, and each one decrypts. Clones share the
/// keys, so a rotation reaches every store.
#[derive(Debug, Clone)]
pub struct ClusterKey(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// Oldest first; never empty.
    keys: RwLock<Arc<[Key]>>,
    /// Held while new keys are saved.
    adopting: Mutex<()>,
}

impl From<Key> for ClusterKey {
    fn from(key: Key) -> Self {
        Self::of([key].into())
    }
}

impl ClusterKey {
    fn of(keys: Arc<[Key]>) -> Self {
        Self(Arc::new(Shared { keys: RwLock::new(keys), adopting: Mutex::default() }))
    }

    /// Creates the key of a new installation.
    pub fn random() -> Self {
        Secret::new(rand::random::<[u8; KEY_OCTETS]>()).into()
    }

    /// Reads what [`Self::to_octets`] returns.
    pub fn from_octets(octets: &[u8]) -> Option<Self> {
        let (keys, rest) = octets.as_chunks::<KEY_OCTETS>();
        let is_valid = rest.is_empty() && (1..=usize::from(ROTATIONS) + 1).contains(&keys.len());
        is_valid.then(|| Self::of(keys.iter().copied().map(Secret::new).collect()))
    }

    /// Returns all keys in a row, oldest first.
    pub fn to_octets(&self) -> Secret<Vec<u8>> {
        let keys = self.all();
        Secret::new(keys.iter().map(|key| &key.expose()[..]).collect::<Vec<_>>().concat())
    }

    /// Returns all keys, oldest first.
    pub fn all(&self) -> Arc<[Key]> {
        self.0.keys.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the key with which the installation was created. Values that must outlast a rotation are
    /// derived from it.
    pub fn first(&self) -> Key {
        self.all()[0].clone()
    }

    /// Returns the key that encrypts.
    pub fn newest(&self) -> Key {
        self.all().last().expect("there is always a key").clone()
    }

    /// Returns the number of rotations so far.
    pub fn rotations(&self) -> u16 {
        u16::try_from(self.all().len() - 1).unwrap_or(u16::MAX)
    }

    /// Returns a short public name of the newest key.
    pub fn fingerprint(&self) -> String {
        let hash = blake3::derive_key("sterna fingerprint of the cluster key", self.newest().expose());
        format!("key-{}", &blake3::Hash::from(hash).to_hex()[..12])
    }

    /// Returns a copy that later rotations do not change.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self::of(self.all())
    }

    /// Returns a copy with one more key. Fails with `TooLarge` if no more rotations are possible.
    pub fn rotated(&self) -> Result<Self> {
        let keys = self.all();
        if keys.len() > usize::from(ROTATIONS) {
            return Err(Error::TooLarge(format!("limit of {ROTATIONS} key rotations reached").into()));
        }
        Ok(Self::of(keys.iter().cloned().chain([Secret::new(rand::random())]).collect()))
    }

    /// Returns a copy that also decrypts what `other` decrypts. Use it only for reading.
    #[must_use]
    pub fn joined_with(&self, other: &Self) -> Self {
        Self::of(self.all().iter().chain(other.all().iter()).cloned().collect())
    }

    /// Returns whether this key is `earlier`, or has come from it by rotations.
    pub fn continues(&self, earlier: &Self) -> bool {
        self.to_octets().expose().starts_with(earlier.to_octets().expose())
    }

    /// Takes over the keys of `later`, after `save` has made them durable. Returns whether any was new. Fails
    /// with `Invalid` if neither key continues the other. Blocks while another call saves.
    pub fn adopt(&self, later: &Self, save: impl FnOnce() -> Result<()>) -> Result<bool> {
        let _adopting = self.0.adopting.lock().unwrap_or_else(PoisonError::into_inner);
        if self.continues(later) {
            return Ok(false);
        }
        if !later.continues(self) {
            return Err(Error::Invalid(
                "the new cluster key does not continue this node's cluster.key".into(),
            ));
        }
        save()?;
        let keys = later.all();
        *self.0.keys.write().unwrap_or_else(PoisonError::into_inner) = keys;
        Ok(true)
    }

    /// Like [`sealed::seal`], with the newest key.
    pub fn seal(&self, context: &[u8], secret: &[u8]) -> Vec<u8> {
        sealed::seal(&self.newest(), context, secret)
    }

    /// Like [`sealed::open`], with any of the keys.
    pub fn open(&self, context: &[u8], octets: &[u8]) -> Option<Secret<Vec<u8>>> {
        self.all().iter().rev().find_map(|key| sealed::open(key, context, octets))
    }

    /// Encrypts a sealed secret again with the newest key. Returns `false`, and changes nothing, unless an
    /// earlier key has encrypted it.
    pub fn reseal(&self, context: &[u8], octets: &mut Vec<u8>) -> bool {
        let opened = self.all().iter().rev().skip(1).find_map(|key| sealed::open(key, context, octets));
        let Some(secret) = opened else { return false };
        *octets = self.seal(context, secret.expose());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotated_key_opens_old_and_new_secrets() {
        let key = ClusterKey::random();
        let old = key.snapshot();
        let mut sealed = key.seal(b"one", b"secret");
        assert!(key.clone().adopt(&key.rotated().expect("rotates"), || Ok(())).expect("adopts"));
        assert_eq!(key.open(b"one", &sealed).expect("opens").expose(), b"secret");
        assert!(key.reseal(b"one", &mut sealed) && !key.reseal(b"one", &mut sealed));
        assert!(old.open(b"one", &sealed).is_none());
        let read = ClusterKey::from_octets(key.to_octets().expose()).expect("valid");
        assert_eq!(read.open(b"one", &sealed).expect("opens").expose(), b"secret");
    }

    #[test]
    fn unsaved_or_diverged_key_is_not_adopted() {
        let key = ClusterKey::random();
        let [one, other] = [(); 2].map(|()| key.rotated().expect("rotates"));
        assert!(key.adopt(&one, || Err(Error::Closed)).is_err());
        assert_eq!(key.rotations(), 0);
        key.adopt(&one, || Ok(())).expect("adopts");
        assert!(matches!(key.adopt(&other, || Ok(())), Err(Error::Invalid(_))));
    }
}
