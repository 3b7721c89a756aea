//! Verifies argon2 hashes in memory that the next verification uses again. The allocator would return so large
//! a block to the system at once, and fresh pages cost a third as much as the hash itself.

use std::sync::Arc;
use std::time::Duration;

use argon2::password_hash::{Output, PasswordHash};
use argon2::{Algorithm, Argon2, Block, Params, Version};
use parking_lot::Mutex;

/// Memory that no verification has used for this long is freed, at the latest after twice this time.
const HASH_MEMORY_IDLE: Duration = Duration::from_secs(2);

/// Holds at most one buffer for each verification that ran at the same time.
pub(super) struct Argon2Memory {
    /// Larger buffers, which only imported hashes need, are not kept.
    largest_blocks: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    free: Vec<Vec<Block>>,
    /// The fewest free buffers since the last trim. That many were not needed.
    unused: usize,
    is_trimming: bool,
}

impl Argon2Memory {
    /// Keeps memory for hashes up to this cost.
    pub(super) fn new(params: &Params) -> Arc<Self> {
        Arc::new(Self { largest_blocks: params.block_count(), state: Mutex::default() })
    }

    /// Returns whether the password matches. Takes long, and must run inside the runtime.
    pub(super) fn verify(self: &Arc<Self>, password: &[u8], hash: &PasswordHash<'_>) -> bool {
        // `Output` compares in constant time.
        hash.hash.is_some() && self.compute(password, hash) == hash.hash
    }

    fn compute(self: &Arc<Self>, password: &[u8], hash: &PasswordHash<'_>) -> Option<Output> {
        let algorithm = Algorithm::try_from(hash.algorithm).ok()?;
        let version = hash.version.map(Version::try_from).transpose().ok()?.unwrap_or_default();
        let params = Params::try_from(hash).ok()?;
        let mut salt = [0; 64];
        let salt = hash.salt?.decode_b64(&mut salt).ok()?;
        let mut blocks = self.take();
        blocks.resize(params.block_count(), Block::new());
        let argon2 = Argon2::new(algorithm, version, params);
        let output = Output::init_with(hash.hash?.len(), |output| {
            Ok(argon2.hash_password_into_with_memory(password, salt, output, &mut blocks)?)
        });
        self.give_back(blocks);
        output.ok()
    }

    fn take(&self) -> Vec<Block> {
        let mut state = self.state.lock();
        let blocks = state.free.pop();
        state.unused = state.unused.min(state.free.len());
        blocks.unwrap_or_default()
    }

    fn give_back(self: &Arc<Self>, mut blocks: Vec<Block>) {
        if blocks.capacity() > self.largest_blocks {
            return;
        }
        // The blocks would allow a faster test of guesses than the stored hash.
        blocks.fill(Block::new());
        let mut state = self.state.lock();
        state.free.push(blocks);
        if !std::mem::replace(&mut state.is_trimming, true) {
            tokio::spawn(Arc::clone(self).trim());
        }
    }

    /// Frees the buffers that are not needed, until none is left.
    async fn trim(self: Arc<Self>) {
        loop {
            tokio::time::sleep(HASH_MEMORY_IDLE).await;
            let mut state = self.state.lock();
            let needed = state.free.len() - state.unused;
            let _freed_after_unlocking = state.free.split_off(needed);
            state.unused = needed;
            state.is_trimming = needed > 0;
            drop(state);
            if needed == 0 {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use argon2::password_hash::{PasswordHasher, SaltString};

    use super::*;

    fn params(memory_kib: u32, lanes: u32) -> Params {
        Params::new(memory_kib, 2, lanes, Some(24)).expect("valid costs")
    }

    fn hashed(algorithm: Algorithm, version: Version, params: Params) -> String {
        let salt = SaltString::encode_b64(b"some salt").expect("short");
        Argon2::new(algorithm, version, params).hash_password(b"right", &salt).expect("hashes").to_string()
    }

    #[tokio::test]
    async fn all_kinds_of_argon2_verify_in_used_memory() {
        let memory = Argon2Memory::new(&params(64, 1));
        for algorithm in [Algorithm::Argon2id, Algorithm::Argon2i, Algorithm::Argon2d] {
            for (version, kib, lanes) in
                [(Version::V0x13, 64, 1), (Version::V0x10, 32, 2), (Version::V0x13, 99, 3)]
            {
                let hash = hashed(algorithm, version, params(kib, lanes));
                let hash = PasswordHash::new(&hash).expect("parses");
                assert!(memory.verify(b"right", &hash) && !memory.verify(b"wrong", &hash), "{hash}");
                assert!(!memory.verify(b"right", &PasswordHash { hash: None, ..hash }));
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn hash_memory_is_reused_cleared_and_freed() {
        let memory = Argon2Memory::new(&params(64, 1));
        let verify = |kib| {
            let hash = hashed(Algorithm::Argon2id, Version::V0x13, params(kib, 1));
            assert!(memory.verify(b"right", &PasswordHash::new(&hash).expect("parses")));
            memory.state.lock().free.iter().map(|blocks| blocks.as_ptr() as usize).collect::<Vec<_>>()
        };
        let first = verify(64);
        assert_eq!((first.len(), verify(64)), (1, first.clone()));
        let is_zero = |block: &Block| AsRef::<[u64]>::as_ref(block).iter().all(|word| *word == 0);
        assert!(memory.state.lock().free[0].iter().all(is_zero));
        tokio::time::sleep(HASH_MEMORY_IDLE * 3).await;
        assert!(memory.state.lock().free.is_empty());
        assert!(verify(128).is_empty(), "more than the configured cost is not kept");
    }
}
