//! Keeps a request that is under way from storing a share, an identity or a filter after its user's [`Tenure`] has
//! ended, as it does with a helpdesk's password (invariant I13). A client can delay a request for minutes after the
//! check of its login.

use sterna_storage_kv::Transaction;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{AccountId, Error, Result, boxed};

use super::tenure::Tenure;
use crate::model::{Account, Maker, PasswordOrigin};
use crate::records::AccountRecord;
use crate::store::Directory;
use crate::tables::ACCOUNTS;

tokio::task_local! {
    static REQUESTER: Requester;
}

/// The user of a request, as it was when its login was checked.
#[derive(Debug, Clone, Copy)]
pub struct Requester {
    account: AccountId,
    tenure: Tenure,
    maker: Maker,
}

impl Requester {
    /// Takes the account against which the login was checked.
    pub fn of(account: &Account) -> Self {
        let is_given =
            account.password_origin == PasswordOrigin::Administrator && account.password_hash.is_some();
        let maker = if is_given { Maker::GivenPassword } else { Maker::User };
        Self { account: account.id, tenure: Tenure::of(account), maker }
    }

    /// Returns the maker of what the running task saves, unless an administrator approves that.
    pub fn maker() -> Maker {
        Self::current().map_or(Maker::User, |requester| requester.maker)
    }

    /// Runs `work` for this user. Tasks that it spawns have no requester.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        REQUESTER.scope(self, work)
    }

    pub(crate) fn current() -> Option<Self> {
        REQUESTER.try_with(|requester| *requester).ok()
    }

    fn check(self, stored: Option<&[u8]>) -> Result<()> {
        let account = stored.map(AccountRecord::decode).transpose()?.map(Account::from);
        match account.is_some_and(|account| self.tenure.has_ended(&account)) {
            true => Err(Error::Denied("the sessions were ended meanwhile: log in again".into())),
            false => Ok(()),
        }
    }
}

/// Like [`Directory::check_requester`], within a transaction of the directory.
pub(crate) async fn check_in(tx: &mut Transaction) -> Result<()> {
    let Some(requester) = Requester::current() else { return Ok(()) };
    requester.check(tx.get(&ACCOUNTS.key(requester.account)).await?.as_deref())
}

#[boxed]
impl Directory {
    /// Fails with `Denied` if the running task has a [`Requester`] whose tenure has ended. Does not use the cache.
    pub async fn check_requester(&self) -> Result<()> {
        let Some(requester) = Requester::current() else { return Ok(()) };
        requester.check(self.uncached_source().value(&ACCOUNTS.key(requester.account)).await?.as_deref())
    }
}
