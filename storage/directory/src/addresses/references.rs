//! Finds what refers to an address: groups, aliases, forwards and settings. Deleting an account ends its
//! places in groups. Whatever only sends mail to it gets a placeholder.

use sterna_storage_kv::KeyRange;
use sterna_storage_kv::record::Record;
use sterna_storage_types::{Address, DomainId, Result, boxed};

use crate::groups::group_references::{GroupPlaces, Spellings};
use crate::model::{Account, Domain};
use crate::records::{AccountRecord, AddressRecord, DomainRecord};
use crate::referrers::Candidates;
use crate::store::Directory;
use crate::tables::{ACCOUNTS, ADDRESSES, DOMAINS, PERSONAL_ALIASES_BY_OWNER};

/// Records of each kind that are read in a search for references to an account. That takes a few
/// milliseconds. The addresses of the account's own domain count as a kind of their own. Groups are always
/// read completely.
///
/// Past the limit: further aliases, forwards and domains that name its address are missing from the
/// `references` of a created or deleted account.
const SEARCHED_RECORDS: usize = 10_000;

/// How an object refers to an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReferenceKind {
    /// The address owns the group.
    Owner,
    /// The address is a named sender of the group.
    Sender,
    /// The address is a member of the group.
    Member,
    /// The address is a target of the alias.
    Alias,
    /// The account forwards to the address.
    Forward,
    /// The address is the catch-all of the domain.
    CatchAll,
    /// The address is the contact of the domain.
    Contact,
    /// The address is the archive of the domain.
    Journal,
    /// The address is the postmaster of the server.
    Postmaster,
}

/// An object that refers to an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    /// How it refers to the address.
    pub kind: ReferenceKind,
    /// Address or name of the object; empty for the server's settings.
    pub object: String,
    /// Domain of the object; `None` for the server's settings.
    pub domain: Option<DomainId>,
}

/// Where a search for references reads, and what it has found.
struct Search<'d> {
    directory: &'d Directory,
    spellings: Spellings<'d>,
    found: Vec<Reference>,
}

#[boxed]
impl Directory {
    /// Returns what refers to an address of `domain`. Aliases and forwards may be missing if there are
    /// very many, or while a large directory is being indexed.
    pub async fn references_to(&self, domain: DomainId, address: &Address) -> Result<Vec<Reference>> {
        let in_groups = self.places_in_groups(&Spellings::new(self, domain, address)).await?;
        self.with_other_references(in_groups, domain, address).await
    }

    /// Removes an account that has just been deleted from all groups, deletes its personal aliases, and
    /// puts its placeholder in the other places. Returns what has referred to it.
    pub async fn end_references(&self, deleted: &Account) -> Result<Vec<Reference>> {
        let in_groups =
            self.places_in_groups(&Spellings::new(self, deleted.domain, &deleted.address)).await?;
        self.remember_places(deleted.id, &in_groups).await?;
        self.replace_places(&in_groups, None).await?;
        self.delete_all_indexed(PERSONAL_ALIASES_BY_OWNER.of(deleted.id).range()).await?;
        // The cleanup may already have put the placeholder in some places.
        let named = self.vacate_targets(deleted).await?;
        self.with_other_references(in_groups, deleted.domain, &named).await
    }

    async fn with_other_references(
        &self,
        in_groups: Vec<GroupPlaces>,
        domain: DomainId,
        address: &Address,
    ) -> Result<Vec<Reference>> {
        let spellings = Spellings::new(self, domain, address);
        let mut search = Search { directory: self, spellings, found: Vec::new() };
        for GroupPlaces { group, domain, owners, senders, members, .. } in in_groups {
            let places = [
                (ReferenceKind::Owner, owners),
                (ReferenceKind::Sender, senders),
                (ReferenceKind::Member, members),
            ];
            for (kind, _) in places.into_iter().filter(|(_, spellings)| !spellings.is_empty()) {
                search.found.push(Reference { kind, object: group.to_string(), domain: Some(domain) });
            }
        }
        let all = ADDRESSES.all();
        let own = ADDRESSES.of(domain).range();
        let before = KeyRange::new(all.begin, own.begin.clone());
        let after = KeyRange::new(own.end.clone(), all.end);
        let ranges = [own, before, after, ACCOUNTS.all(), DOMAINS.all()];
        let kinds = [Stored::Address, Stored::Address, Stored::Address, Stored::Account, Stored::Domain];
        let found = self.referrers(&[(domain, address.local_part())], &ranges, SEARCHED_RECORDS).await?;
        for (candidates, stored) in found.into_iter().zip(kinds) {
            search.read(candidates, stored).await?;
        }
        if !search.spellings.among(self.settings().await?.postmaster.as_slice()).await?.is_empty() {
            search.found.push(Reference {
                kind: ReferenceKind::Postmaster,
                object: String::new(),
                domain: None,
            });
        }
        Ok(search.found)
    }
}

/// The kind of the records in a range.
#[derive(Clone, Copy)]
enum Stored {
    Address,
    Account,
    Domain,
}

impl Search<'_> {
    async fn read(&mut self, mut candidates: Candidates, stored: Stored) -> Result<()> {
        let mut read = 0;
        while read < SEARCHED_RECORDS
            && let Some(values) = candidates.next(&self.directory.shared.database).await?
        {
            read += values.len();
            for value in values {
                self.examine(&value, stored).await?;
            }
        }
        Ok(())
    }

    async fn examine(&mut self, value: &[u8], stored: Stored) -> Result<()> {
        match stored {
            Stored::Address => {
                if let AddressRecord::Alias(address, targets, _) = AddressRecord::decode(value)?
                    && !self.spellings.among(&targets).await?.is_empty()
                {
                    let domain = self.directory.lookup().domain_id(address.domain()).await?;
                    self.found.push(Reference {
                        kind: ReferenceKind::Alias,
                        object: address.to_string(),
                        domain,
                    });
                }
            }
            Stored::Account => {
                let Account { address, domain, forward, .. } = AccountRecord::decode(value)?.into();
                if !self.spellings.among(&forward).await?.is_empty() {
                    let object = address.to_string();
                    let domain = Some(domain);
                    self.found.push(Reference { kind: ReferenceKind::Forward, object, domain });
                }
            }
            Stored::Domain => {
                let Domain { id, name, catch_all, contact, journal, .. } =
                    DomainRecord::decode(value)?.into();
                let settings = [
                    (ReferenceKind::CatchAll, catch_all),
                    (ReferenceKind::Contact, contact),
                    (ReferenceKind::Journal, journal),
                ];
                for (kind, target) in settings {
                    if !self.spellings.among(target.as_slice()).await?.is_empty() {
                        self.found.push(Reference { kind, object: name.to_string(), domain: Some(id) });
                    }
                }
            }
        }
        Ok(())
    }
}
