//! Finds the messages that have arrived both in a former primary region and here. That happens if a backup region
//! has repeated a hand-over, if both regions have delivered a queued message, or if the folder of another node
//! was merged before.

use std::collections::HashMap;

use futures::{StreamExt as _, TryStreamExt as _};
use sterna_storage_mail::mailstore::{MailStore, MessageMetadata};
use sterna_storage_types::{AccountId, BodyId, MailboxId, Result, Timestamp, Uid};

use super::former::FormerPrimary;
use crate::backup::foreign_message::{hash, is_damage};

/// The messages that an account has received here since the regions were separated, deleted and withheld ones
/// too.
pub(super) struct Twins<'a> {
    former: &'a FormerPrimary,
    mail: &'a MailStore,
    account: AccountId,
    by_date_and_size: HashMap<(Timestamp, u64), Vec<(MailboxId, Uid)>>,
    /// The bodies of the former region that were matched, each with the body here.
    pub(super) bodies: HashMap<BodyId, BodyId>,
}

impl<'a> Twins<'a> {
    pub(super) async fn read(
        former: &'a FormerPrimary,
        mail: &'a MailStore,
        account: AccountId,
    ) -> Result<Self> {
        let mut by_date_and_size = HashMap::<_, Vec<_>>::new();
        for mailbox in mail.retained_mailboxes(account).await? {
            let first = mail.first_lost_uid(former.loss, mailbox.key()).await?;
            let mut copies = mail.shown_copies(&mailbox, first).chain(mail.hidden_copies(&mailbox, first));
            while let Some(copy) = copies.try_next().await? {
                let MessageMetadata { internal_date, size_octets, mailbox, uid, .. } = copy.record;
                by_date_and_size.entry((internal_date, size_octets)).or_default().push((mailbox, uid));
            }
        }
        Ok(Self { former, mail, account, by_date_and_size, bodies: HashMap::new() })
    }

    /// Returns the body of a message here that has the date and the text of `record`, a message of the former region.
    /// That message then matches no other one.
    pub(super) async fn take(&mut self, record: &MessageMetadata) -> Result<Option<BodyId>> {
        let Some(alike) = self.by_date_and_size.get_mut(&(record.internal_date, record.size_octets)) else {
            return Ok(None);
        };
        let text = match hash(&self.former.mail, record).await {
            // The merge counts the damaged message as failed.
            Err(error) if is_damage(&error) => return Ok(None),
            text => text?,
        };
        for position in 0..alike.len() {
            let (mailbox, uid) = alike[position];
            let found = match self.mail.record_with_expunged(self.account, mailbox, uid).await {
                Ok(own) => hash(self.mail, &own).await.map(|text| (text, own.body)),
                Err(error) => Err(error),
            };
            match found {
                Ok((own, body)) if own == text => {
                    alike.swap_remove(position);
                    self.bodies.insert(record.body, body);
                    return Ok(Some(body));
                }
                Err(error) if !is_damage(&error) => return Err(error),
                Ok(_) | Err(_) => {}
            }
        }
        Ok(None)
    }
}
