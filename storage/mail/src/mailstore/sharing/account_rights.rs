//! One user's rights on all mailboxes of an account, read at once.

use std::collections::HashMap;

use sterna_storage_kv::record::Record;
use sterna_storage_kv::{RangeOptions, Transaction};
use sterna_storage_types::{AccountId, MailboxId, Result};

use super::acl::{Acl, AclRecord, User};
use super::rights::Rights;
use super::tables::ACLS;
use crate::mailstore::MailboxName;
use crate::mailstore::records::mailbox::WHOLE_ACCOUNT;

pub(in crate::mailstore) struct AccountRights {
    whole_account: Rights,
    by_name: HashMap<MailboxName, Rights>,
}

impl AccountRights {
    /// Reads all access control lists of the account. `mailboxes` provides the name for each mailbox id.
    pub(in crate::mailstore) async fn read<'n>(
        tx: &mut Transaction,
        user: User,
        account: AccountId,
        mailboxes: impl Iterator<Item = (MailboxId, &'n MailboxName)>,
    ) -> Result<Self> {
        let mut whole_account = Rights::NONE;
        let mut by_id = HashMap::new();
        let mut records = tx.range(ACLS.of(account).range(), RangeOptions::default());
        while let Some((key, value)) = records.next().await? {
            let rights = Acl::from(AclRecord::decode(&value)?).rights_of(&user);
            match ACLS.parse(&key)?.1 {
                WHOLE_ACCOUNT => whole_account = rights,
                mailbox => drop(by_id.insert(mailbox, rights)),
            }
        }
        let with_list = mailboxes.filter_map(|(id, name)| Some((name.clone(), *by_id.get(&id)?)));
        Ok(Self { whole_account, by_name: with_list.collect() })
    }

    /// Returns the rights on the mailbox with that name. If the mailbox does not exist, returns the rights
    /// that it would inherit.
    pub(in crate::mailstore) fn on(&self, name: &MailboxName) -> Rights {
        let mut next = Some(name.clone());
        while let Some(name) = next {
            if let Some(rights) = self.by_name.get(&name) {
                return *rights;
            }
            next = name.parent();
        }
        self.whole_account
    }
}
