//! A secret that all nodes share. Outgoing mail carries tokens that are computed from it, for example in
//! return paths. The installation verifies these tokens when they come back. JMAP derives keys for ids and states from it.

use sterna_storage_types::{Result, Secret, boxed};

use crate::store::Directory;
use crate::tables::MAIL_SECRET;

#[boxed]
impl Directory {
    /// Returns the secret; creates it on first use.
    pub async fn mail_secret(&self) -> Result<Secret<Vec<u8>>> {
        let known = self.shared.database.begin().get_snapshot(&MAIL_SECRET.key()).await?;
        if let Some(known) = known {
            return Ok(Secret::new(known.to_vec()));
        }
        let new: [u8; 32] = rand::random();
        let stored = self.shared.database.run(async |tx| match tx.get(&MAIL_SECRET.key()).await? {
            Some(known) => Ok(known.to_vec()),
            None => {
                tx.set(MAIL_SECRET.key(), new.to_vec());
                Ok(new.to_vec())
            }
        });
        stored.await.map(Secret::new)
    }
}
