//! Tables with accounts: which columns are read, and the account of each row.

use std::io::BufRead;

use anyhow::{Context as _, bail};
use sterna_storage_types::DomainName;

use super::account_line::{AccountLine, Fields, FileAccount, addresses, complete};
use super::address_column::{self, PRINCIPAL_NAME};
use super::password::{self, Expected, Password, PasswordField};
use super::quota;
use super::state::{StateField, is_enabled};
use super::table::{Heading, Row, Table};
use super::words::{fold, value};

/// What a column contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Address,
    /// The domain of login names.
    Domain,
    Name,
    Password,
    Hash,
    /// The kind of hash in the column of passwords, as in Google's lists.
    HashFunction,
    /// Quotas in a unit of this many octets.
    Quota(u64),
    Forward,
    State(StateField),
}

impl Role {
    fn named(name: &str) -> Option<Self> {
        Some(match fold(name).as_str() {
            "address" | "email" | "emailaddress" | "mail" | "username" | "user" | "login" | "account"
            | PRINCIPAL_NAME => Self::Address,
            "domain" => Self::Domain,
            "name" | "displayname" | "fullname" => Self::Name,
            "password" => Self::Password,
            "passwordhash" | "hash" => Self::Hash,
            "passwordhashfunction" => Self::HashFunction,
            "forward" | "forwardto" | "forwardaddress" => Self::Forward,
            folded => quota::column_unit(folded)
                .map(Self::Quota)
                .or_else(|| StateField::named(name).map(Self::State))?,
        })
    }

    /// Returns the name under which the command shows the role.
    fn as_str(self) -> &'static str {
        match self {
            Self::Address => "address",
            Self::Domain => "domain",
            Self::Name => "name",
            Self::Password => "password",
            Self::Hash => "password_hash",
            Self::HashFunction => "hash_function",
            Self::Quota(_) => "quota",
            Self::Forward => "forward",
            Self::State(_) => "state",
        }
    }
}

/// The columns of a table.
#[derive(Debug, Clone, Default)]
pub(in crate::cli) struct Columns {
    header: Vec<String>,
    /// The role of each column; `None` if it is ignored.
    roles: Vec<Option<Role>>,
    /// Whether the names of several columns fit the address.
    pub(in crate::cli) has_choice: bool,
}

impl Columns {
    /// Returns the name of each column that is read, and as what.
    pub(in crate::cli) fn read(&self) -> Vec<(&str, &'static str)> {
        let columns = self.header.iter().zip(&self.roles);
        columns.filter_map(|(name, role)| Some((name.as_str(), (*role)?.as_str()))).collect()
    }

    /// Returns the names of the columns that are not read.
    pub(in crate::cli) fn ignored(&self) -> Vec<&str> {
        let columns = self.header.iter().zip(&self.roles);
        columns
            .filter(|(name, role)| role.is_none() && !name.is_empty())
            .map(|(name, _)| name.as_str())
            .collect()
    }

    fn new(header: Vec<String>, sample: &[&Row], address: Option<&str>) -> anyhow::Result<Self> {
        let mut roles: Vec<_> = header.iter().map(|name| Role::named(name)).collect();
        let candidates: Vec<usize> =
            (0..roles.len()).filter(|at| roles[*at] == Some(Role::Address)).collect();
        let chosen = match address {
            Some(wanted) => header
                .iter()
                .position(|name| fold(name) == fold(wanted))
                .with_context(|| format!("the table has no column {wanted}, but {}", header.join(", ")))?,
            None => address_column::choose(&header, &candidates, sample, "choose one with --address-column")?,
        };
        candidates.iter().for_each(|at| roles[*at] = None);
        roles[chosen] = Some(Role::Address);
        // Of several columns with the same role, the last one is read, unless they contradict each other.
        for at in 0..roles.len() {
            let Some(role) = roles[at].filter(|role| !matches!(role, Role::State(_))) else { continue };
            let is_same = |other: &usize| roles[*other].is_some_and(|other| other.as_str() == role.as_str());
            let Some(later) = (at + 1..roles.len()).find(is_same) else { continue };
            let is_secret = matches!(role, Role::Password | Role::Hash);
            if is_secret && sample.iter().any(|row| row.get(at) != row.get(later)) {
                bail!("nothing is imported: two columns named {} differ: remove one", header[at]);
            }
            roles[at] = None;
        }
        Ok(Self { header, roles, has_choice: candidates.len() > 1 })
    }

    fn get<'r>(&self, row: &'r Row, role: Role) -> &'r str {
        row.get(self.roles.iter().position(|found| *found == Some(role)))
    }

    fn account(&self, row: &Row, domain: Option<&DomainName>) -> Result<FileAccount, String> {
        row.check_length(&self.header)?;
        let mut quota_octets = None;
        let mut states = Vec::new();
        for (at, role) in self.roles.iter().enumerate() {
            match role {
                Some(Role::Quota(unit)) => quota_octets = quota::parse_in(row.get(at), *unit)?,
                Some(Role::State(field)) => states.push((*field, self.header[at].as_str(), row.get(at))),
                _ => {}
            }
        }
        let address = self.get(row, Role::Address);
        let own = Some(self.get(row, Role::Domain)).filter(|own| own.contains('.') && !address.contains('@'));
        let own = own.and_then(|own| own.parse::<DomainName>().ok());
        if let Some((own, given)) = own.as_ref().zip(domain).filter(|(own, given)| own != given) {
            return Err(format!("the line has the domain {own}, but --domain is {given}"));
        }
        Fields {
            address: complete(address, domain.or(own.as_ref()))?,
            name: self.get(row, Role::Name),
            password: self.password(row)?,
            quota_octets,
            forward: addresses(self.get(row, Role::Forward))?,
            enabled: is_enabled(states)?,
        }
        .into_account()
    }

    fn password(&self, row: &Row) -> Result<PasswordField, String> {
        let hash = password::parse(self.get(row, Role::Hash), Expected::Hash)?;
        let text = self.get(row, Role::Password);
        if hash.is_locked
            || text.is_empty()
            || matches!(hash.password, Password::Hash(_) | Password::Plain(_))
        {
            return Ok(hash);
        }
        match fold(value(self.get(row, Role::HashFunction))).as_str() {
            "" => password::parse(text, Expected::Either),
            "sha1" => password::parse(&format!("{{SHA.HEX}}{text}"), Expected::Hash),
            _ => password::parse(text, Expected::Hash),
        }
    }
}

/// The accounts in a table.
pub(super) struct TableAccounts<R: BufRead> {
    table: Table<R>,
    pub(super) columns: Columns,
    domain: Option<DomainName>,
}

impl<R: BufRead> TableAccounts<R> {
    /// `address` names the column with the addresses, if the user has chosen one.
    pub(super) fn open(input: R, domain: Option<DomainName>, address: Option<&str>) -> anyhow::Result<Self> {
        let heading = |name: &str| match Role::named(name) {
            _ if address.is_some_and(|address| fold(address) == fold(name)) => Heading::Address,
            Some(Role::Address) => Heading::Address,
            Some(_) => Heading::Known,
            None => Heading::Unknown,
        };
        let table = Table::open(input, heading, "address,name,password,quota,forward,active")?;
        let columns = Columns::new(table.header.clone(), &table.sample(), address)?;
        Ok(Self { table, columns, domain })
    }
}

impl<R: BufRead> Iterator for TableAccounts<R> {
    type Item = anyhow::Result<AccountLine>;

    fn next(&mut self) -> Option<Self::Item> {
        let row = self.table.next()?;
        Some(row.map(|row| AccountLine {
            number: row.line,
            account: self.columns.account(&row, self.domain.as_ref()),
        }))
    }
}
