//! Records by which path a queued message reaches each of its recipients, and on whose behalf. These types
//! are stored with queued mail, so they must never change. Add new data as new fields of the envelope
//! instead.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sterna_storage_directory::AddressGroup;
use sterna_storage_mail::queue::RecipientCounter;
use sterna_storage_types::{AccountId, Address, DomainId, DomainName, QueueId};

use super::paths::{Counted, DeliveryPath};

/// A path, with the account and the group that have sent the message along it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The path.
    pub path: DeliveryPath,
    /// The account that has submitted the message, or for which a script or the server acts.
    pub account: Option<AccountId>,
    /// The counters of that account.
    of_account: Vec<RecipientCounter>,
    /// The id and the domain of the group whose members or owners the route leads to.
    pub group: Option<(u64, DomainId)>,
}

/// The routes of all recipients of a queue entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routes {
    /// The route of the recipients that `others` does not list.
    pub usual: Route,
    /// Further routes, each with the positions of its recipients. No position is listed twice.
    others: Vec<(Route, Vec<u32>)>,
    /// The message's confirmed authors. They are read only for mail to a group.
    pub authors: Vec<Address>,
    /// Ids of the restricted groups that accept the message whoever has written it.
    pub invited: Vec<u64>,
    /// Positions of the recipients that the queue worker has counted against their daily limits.
    pub counted: Vec<u32>,
    /// The queue id of the original message, if a group has distributed it.
    pub original: Option<QueueId>,
    /// Keys of the original message's own recipients, which groups in groups leave out.
    pub addressed: Vec<[u8; 16]>,
}

impl Route {
    /// Returns a route on which no account acts.
    pub fn new(path: DeliveryPath) -> Self {
        Self { path, account: None, of_account: Vec::new(), group: None }
    }

    /// Returns the route of a message from a client. `account` is the account that has submitted it.
    pub fn from_client(path: DeliveryPath, account: Option<AccountId>) -> Self {
        Self {
            account,
            of_account: account.map(RecipientCounter::Sender).into_iter().collect(),
            ..Self::new(path)
        }
    }

    /// Returns the route of mail that a script or the server sends for an account. `submitter` is the account
    /// that has submitted the message which causes this mail.
    pub fn for_account(path: DeliveryPath, account: AccountId, submitter: Option<AccountId>) -> Self {
        let own_mail = submitter.filter(|submitter| *submitter == account).map(RecipientCounter::Sender);
        let of_account = [RecipientCounter::Scripts(account)].into_iter().chain(own_mail).collect();
        Self { account: Some(account), of_account, ..Self::new(path) }
    }

    /// Returns the route that continues this one through a group.
    pub fn through(&self, path: DeliveryPath, group: &AddressGroup) -> Self {
        Self { path, group: Some((group.id, group.domain)), ..self.clone() }
    }

    /// Returns the same route, counted against no limit of its account.
    pub fn without_account_limits(self) -> Self {
        Self { of_account: Vec::new(), ..self }
    }

    /// Returns the route for a recipient that an administrator puts in the place of one of this route.
    fn redirected(&self) -> Self {
        let path = DeliveryPath::QueueRedirect;
        match self.path.counted() {
            Counted::Nothing | Counted::Sender => Self { account: self.account, ..Self::new(path) },
            Counted::Group => Self { path, ..self.clone().without_account_limits() },
            Counted::Scripts | Counted::GroupAndPoster | Counted::AsBefore => Self { path, ..self.clone() },
        }
    }

    /// Returns the counters against which the queue worker counts the route's recipients at other systems.
    pub fn counters(&self) -> Vec<RecipientCounter> {
        let group = self.group.map(|(id, _)| RecipientCounter::Group(id)).into_iter();
        match self.path.counted() {
            Counted::Nothing | Counted::Sender => Vec::new(),
            Counted::Scripts => self.of_account.clone(),
            Counted::Group => group.collect(),
            Counted::GroupAndPoster | Counted::AsBefore => {
                group.chain(self.of_account.iter().copied()).collect()
            }
        }
    }
}

impl Routes {
    /// Returns the routes of an entry whose recipients all have this route.
    pub fn new(usual: Route) -> Box<Self> {
        Box::new(Self {
            usual,
            others: Vec::new(),
            authors: Vec::new(),
            invited: Vec::new(),
            counted: Vec::new(),
            original: None,
            addressed: Vec::new(),
        })
    }

    /// Lets those of `groups` that are in this domain accept the message.
    pub fn invite(&mut self, groups: &[Arc<AddressGroup>], domain: &DomainName) {
        self.invited
            .extend(groups.iter().filter(|group| group.address.domain() == domain).map(|group| group.id));
    }

    /// Returns the route of the recipient at this position.
    pub fn of(&self, recipient: usize) -> &Route {
        let found = self.others.iter().find(|(_, positions)| positions.contains(&(recipient as u32)));
        found.map_or(&self.usual, |(route, _)| route)
    }

    /// Returns each route once.
    pub(super) fn all(&self) -> Vec<&Route> {
        self.others.iter().map(|(route, _)| route).chain([&self.usual]).collect()
    }

    /// Returns the routes other than the usual one, by the positions of their recipients.
    pub(super) fn others(&self) -> HashMap<usize, &Route> {
        let mut others = HashMap::new();
        for (route, positions) in &self.others {
            others.extend(positions.iter().map(|position| (*position as usize, route)));
        }
        others
    }

    /// Sorts the recipients at these positions by route. Leaves out the routes that have none of them.
    pub fn split(&self, recipients: impl Iterator<Item = usize>) -> Vec<(&Route, Vec<usize>)> {
        let mut left: HashSet<usize> = recipients.collect();
        let mut split = Vec::new();
        for (route, positions) in &self.others {
            split.push((
                route,
                positions.iter().map(|at| *at as usize).filter(|at| left.remove(at)).collect(),
            ));
        }
        let mut usual: Vec<usize> = left.into_iter().collect();
        usual.sort_unstable();
        split.push((&self.usual, usual));
        split.retain(|(_, positions)| !positions.is_empty());
        split
    }

    /// Records that an administrator has replaced the recipients at these positions.
    pub fn redirect(&mut self, recipients: impl Iterator<Item = usize>) {
        let new = |(route, positions): (&Route, Vec<usize>)| {
            (route.redirected(), positions.into_iter().map(|at| at as u32).collect())
        };
        let changes: Vec<(Route, Vec<u32>)> = self.split(recipients).into_iter().map(new).collect();
        changes.into_iter().for_each(|(route, positions)| self.assign(route, &positions));
    }

    /// Sets the route of the recipients at these positions.
    pub fn assign(&mut self, route: Route, recipients: &[u32]) {
        let moved: HashSet<&u32> = recipients.iter().collect();
        self.others.retain_mut(|(_, positions)| {
            positions.retain(|at| !moved.contains(at));
            !positions.is_empty()
        });
        if route == self.usual || recipients.is_empty() {
            return;
        }
        match self.others.iter_mut().find(|(known, _)| *known == route) {
            Some((_, positions)) => positions.extend(recipients),
            None => self.others.push((route, recipients.to_vec())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_recipient_has_its_latest_route() {
        let script =
            |account| Route::for_account(DeliveryPath::Redirect, AccountId(account), Some(AccountId(1)));
        let mut routes = Routes::new(Route::from_client(DeliveryPath::Submission, Some(AccountId(1))));
        routes.assign(script(1), &[1, 2]);
        routes.assign(script(2), &[2, 3]);
        let split = routes.split(0..3).into_iter().map(|(route, positions)| (route.counters(), positions));
        let sender = RecipientCounter::Sender;
        let scripts = RecipientCounter::Scripts;
        let expected = [
            (vec![scripts(AccountId(1)), sender(AccountId(1))], vec![1]),
            (vec![scripts(AccountId(2))], vec![2]),
            (vec![], vec![0]),
        ];
        assert_eq!(split.collect::<Vec<_>>(), expected);
        assert_eq!(routes.of(3).redirected().counters(), [scripts(AccountId(2))]);
        assert_eq!(routes.of(0).redirected().counters(), []);
    }
}
