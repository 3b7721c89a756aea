//! Encrypts the states of Emails and Threads in another user's account. Their positions count the changes in hidden
//! mailboxes too, and a forged one would list the mail that left a mailbox before it was shared.

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use sterna_storage_directory::Directory;
use sterna_storage_types::{Result, Secret};
use tokio::sync::OnceCell;

use super::folders::Viewer;
use super::state::{SEALED, Writer, decode_text};

/// Makes the seals of one request or feed, and reads the installation's secret at most once.
#[derive(Default)]
pub(crate) struct StateSeals(OnceCell<Secret<Vec<u8>>>);

impl StateSeals {
    pub(crate) async fn of(&self, directory: &Directory, viewer: Viewer) -> Result<StateSeal> {
        if viewer.is_owner() {
            return Ok(StateSeal::OWNER);
        }
        let secret = Box::pin(self.0.get_or_try_init(|| directory.mail_secret())).await?;
        Ok(StateSeal::of_sharee(secret.expose(), viewer))
    }
}

/// Writes and reads the states that one user gets for one account.
pub(crate) struct StateSeal(Option<[u8; 32]>);

impl StateSeal {
    /// An owner may know all changes, so its states are plain.
    pub(super) const OWNER: Self = Self(None);

    fn of_sharee(secret: &[u8], viewer: Viewer) -> Self {
        let material = [secret, &viewer.user.0.to_be_bytes(), &viewer.account.0.to_be_bytes()].concat();
        Self(Some(blake3::derive_key("sterna JMAP states of a sharee", &material)))
    }

    pub(super) fn close(&self, mut state: Writer) -> String {
        if let Some(key) = &self.0 {
            let (key, nonce) = cipher(key);
            key.seal_in_place_append_tag(nonce, Aad::empty(), &mut state.0).expect("a state is short enough");
            state.0.insert(0, SEALED);
        }
        state.text()
    }

    /// Returns the octets that [`Self::close`] has got, or `None` if the text is not its result.
    pub(super) fn open(&self, text: &str) -> Option<Vec<u8>> {
        let mut octets = decode_text(text)?;
        let Some(key) = &self.0 else { return Some(octets) };
        let (&mut SEALED, sealed) = octets.split_first_mut()? else { return None };
        let (key, nonce) = cipher(key);
        key.open_in_place(nonce, Aad::empty(), sealed).ok().map(|state| state.to_vec())
    }
}

/// The nonce is fixed, because clients compare the texts of states. With AES-GCM-SIV, that reveals only which states
/// are equal (RFC 8452 §1).
fn cipher(key: &[u8; 32]) -> (LessSafeKey, Nonce) {
    let key = UnboundKey::new(&AES_256_GCM_SIV, key).expect("the key has 32 octets");
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sterna_storage_types::AccountId;

    use super::*;

    fn seal(secret: u8, user: u64, account: u64) -> StateSeal {
        let viewer = Viewer { user: AccountId(user), account: AccountId(account), is_team: false };
        StateSeal::of_sharee(&[secret; 32], viewer)
    }

    proptest! {
        #[test]
        fn state_opens_only_with_its_seal(octets: Vec<u8>) {
            let text = seal(1, 2, 3).close(Writer(octets.clone()));
            prop_assert_eq!(&seal(1, 2, 3).close(Writer(octets.clone())), &text);
            for other in [seal(9, 2, 3), seal(1, 9, 3), seal(1, 2, 9), seal(1, 3, 2)] {
                prop_assert_eq!(other.open(&text), None);
            }
            for kind in [&[][..], &[SEALED]] {
                prop_assert_eq!(seal(1, 2, 3).open(&Writer([kind, &octets].concat()).text()), None);
            }
            prop_assert_eq!(seal(1, 2, 3).open(&text), Some(octets));
        }
    }
}
