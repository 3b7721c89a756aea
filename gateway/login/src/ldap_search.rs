//! Reads all entries that match a filter from an LDAP directory, in pages (RFC 2696). A search returns either all
//! its entries or an error.

use std::collections::HashMap;
use std::time::Duration;

use ldap3::controls::{Control, ControlType, PagedResults};
use ldap3::{Ldap, Scope, SearchEntry};
use sterna_gateway_net::client_tls as tls;
use sterna_storage_types::boxed;
use tokio::time::timeout;

use super::ldap::{
    DISABLING_ATTRIBUTES, KIND_ATTRIBUTES, LdapConfig, NO_SUCH_OBJECT, bind_reader, connect, hides_state,
    is_disabled,
};
use super::password_source::PasswordSource;

/// Maximum entries of one LDAP search of a sync. A run keeps them in memory.
///
/// Past the limit: the [sync](docs/admin/directories.md#directory-sync) fails, and changes nothing.
pub const SYNC_ENTRIES: usize = 200_000;
/// Maximum memory for the entries that one sync reads from LDAP, in octets.
///
/// Past the limit: the [sync](docs/admin/directories.md#directory-sync) fails, and changes nothing.
const SYNC_OCTETS: usize = 512 << 20;
/// Memory that a text needs besides its content, in octets.
const TEXT_OVERHEAD_OCTETS: usize = 64;
/// Entries that one page asks for. Active Directory returns at most 1,000.
const PAGE_ENTRIES: i32 = 500;
/// Maximum requests for the pages of one search, or for the ranges of one attribute.
const SEARCH_REQUESTS: usize = 10_000;
/// Timeout for connecting to one server, and binding.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for one page.
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// An entry that a search has found.
#[derive(Debug, Clone, Default)]
pub struct LdapEntry {
    /// Its distinguished name.
    pub dn: String,
    /// Whether an administrator has disabled it.
    pub is_disabled: bool,
    /// Whether it is a user of Active Directory whose `userAccountControl` cannot be read.
    pub hides_state: bool,
    /// The values of each attribute, under its name in lower case.
    pub attributes: HashMap<String, Vec<Vec<u8>>>,
}

impl LdapEntry {
    /// Returns the values of an attribute.
    pub fn values(&self, attribute: &str) -> &[Vec<u8>] {
        self.attributes.get(&attribute.to_ascii_lowercase()).map_or(&[], Vec::as_slice)
    }

    fn octets(&self) -> usize {
        let names = self.attributes.keys().map(String::len);
        let values = self.attributes.values().flatten().map(Vec::len);
        names.chain(values).chain([self.dn.len()]).map(|length| length + TEXT_OVERHEAD_OCTETS).sum()
    }

    /// Returns those values of an attribute that are text.
    pub fn texts(&self, attribute: &str) -> Vec<&str> {
        self.values(attribute).iter().filter_map(|value| std::str::from_utf8(value).ok()).collect()
    }
}

impl From<SearchEntry> for LdapEntry {
    fn from(entry: SearchEntry) -> Self {
        let hides_state = hides_state(&entry);
        let is_disabled = is_disabled(&entry);
        let texts = entry.attrs.into_iter();
        let texts = texts.map(|(name, values)| (name, values.into_iter().map(String::into_bytes).collect()));
        let attributes =
            texts.chain(entry.bin_attrs).map(|(name, values)| (name.to_ascii_lowercase(), values));
        Self { dn: entry.dn, is_disabled, hides_state, attributes: attributes.collect() }
    }
}

/// Returns whether a search filter has the form of RFC 4515.
pub fn is_ldap_filter(filter: &str) -> bool {
    ldap3::parse_filter(filter).is_ok()
}

/// A connection for searches. Errors are texts for an administrator.
pub struct LdapSearcher {
    ldap: Ldap,
    /// Memory that the entries so far need, in octets.
    octets: usize,
}

#[boxed]
impl LdapSearcher {
    /// Connects to the first server that answers. `reader` is the DN to bind as, and its password.
    pub async fn connect(
        config: &LdapConfig,
        reader: Option<&(String, PasswordSource)>,
    ) -> Result<Self, String> {
        let tls = tls::verified(config.authority.as_deref()).map_err(|error| error.to_string())?;
        let mut reasons = Vec::new();
        for server in &config.servers {
            let open = async {
                let mut ldap = connect(config, tls.clone(), server, CONNECT_TIMEOUT, usize::MAX).await?;
                bind_reader(&mut ldap, reader).await.map(|()| ldap)
            };
            match timeout(CONNECT_TIMEOUT, Box::pin(open)).await {
                Ok(Ok(ldap)) => return Ok(Self { ldap, octets: 0 }),
                Ok(Err(reason)) => reasons.push(format!("{server}: {reason}")),
                Err(_) => reasons.push(format!("{server}: timed out")),
            }
        }
        Err(reasons.join("; "))
    }

    /// Returns all entries below `base` that match the filter, with all values of these attributes.
    pub async fn search(
        &mut self,
        base: &str,
        filter: &str,
        names: &[&str],
    ) -> Result<Vec<LdapEntry>, String> {
        let names = [names, &DISABLING_ATTRIBUTES[..], &KIND_ATTRIBUTES[..]].concat();
        let mut entries = Vec::new();
        let mut cookie = Vec::new();
        for _ in 0..SEARCH_REQUESTS {
            self.ldap.with_controls(PagedResults { size: PAGE_ENTRIES, cookie });
            let page = self.request(base, Scope::Subtree, filter, &names).await;
            let (found, controls) = page
                .map_err(|reason| format!("the search stopped after {} entries: {reason}", entries.len()))?;
            entries.extend(found);
            cookie = next_cookie(&controls);
            if entries.len() > SYNC_ENTRIES {
                return Err(format!("the search finds more than {SYNC_ENTRIES} entries"));
            }
            if cookie.is_empty() {
                for entry in &mut entries {
                    self.complete_ranges(entry).await?;
                }
                return Ok(entries);
            }
        }
        Err("the pages of the search do not end".into())
    }

    /// Closes the connection.
    pub async fn close(mut self) {
        let _ = timeout(CONNECT_TIMEOUT, self.ldap.unbind()).await;
    }

    /// Reads the remaining values of attributes that Active Directory returns in parts, such as
    /// `member;range=0-1499` (MS-ADTS §3.1.1.3.1.3.3).
    async fn complete_ranges(&mut self, entry: &mut LdapEntry) -> Result<(), String> {
        let first_parts: Vec<String> =
            entry.attributes.keys().filter(|name| name.contains(";range=0-")).cloned().collect();
        for mut part in first_parts {
            let mut values = entry.attributes.remove(&part).unwrap_or_default();
            let attribute = part.split(';').next().unwrap_or_default().to_owned();
            let incomplete = || format!("cannot read all values of {attribute} in {}", entry.dn);
            let mut requests = 0;
            while !part.ends_with("-*") {
                let last: u32 =
                    part.rsplit('-').next().and_then(|end| end.parse().ok()).ok_or_else(incomplete)?;
                let start = format!("{attribute};range={}-", u64::from(last) + 1);
                let rest = format!("{start}*");
                let (found, _) =
                    self.request(&entry.dn, Scope::Base, "(objectClass=*)", &[rest.as_str()]).await?;
                let mut parts = found.into_iter().flat_map(|found| found.attributes);
                let (name, more) = parts.find(|(name, _)| name.starts_with(&start)).ok_or_else(incomplete)?;
                requests += 1;
                if requests > SEARCH_REQUESTS {
                    return Err(incomplete());
                }
                values.extend(more);
                part = name;
            }
            entry.attributes.insert(attribute, values);
        }
        Ok(())
    }

    /// Sends one search request. Any result but success is an error, also an exceeded size limit.
    async fn request(
        &mut self,
        base: &str,
        scope: Scope,
        filter: &str,
        names: &[&str],
    ) -> Result<(Vec<LdapEntry>, Vec<Control>), String> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let read = async {
            let text = |error: ldap3::LdapError| error.to_string();
            let mut stream = self.ldap.streaming_search(base, scope, filter, names).await.map_err(text)?;
            let mut entries = Vec::new();
            while let Some(found) = stream.next().await.map_err(text)? {
                if found.is_ref() || found.is_intermediate() {
                    continue;
                }
                let entry = LdapEntry::from(SearchEntry::construct(found));
                self.octets += entry.octets();
                if self.octets > SYNC_OCTETS || entries.len() == SYNC_ENTRIES {
                    return Err(format!("more than {SYNC_ENTRIES} entries or {SYNC_OCTETS} octets"));
                }
                entries.push(entry);
            }
            let result = stream.finish().await;
            if result.rc == NO_SUCH_OBJECT {
                return Err(format!("the base {base} does not exist, or search_login may not read it"));
            }
            Ok((entries, result.success().map_err(text)?.ctrls))
        };
        timeout(PAGE_TIMEOUT, Box::pin(read)).await.map_err(|_| "timed out".to_owned())?
    }
}

/// Returns the cookie that asks for the next page. It is empty after the last page.
fn next_cookie(controls: &[Control]) -> Vec<u8> {
    let paging = controls.iter().find(|control| matches!(control.0, Some(ControlType::PagedResults)));
    paging.map(|control| control.1.parse::<PagedResults>().cookie).unwrap_or_default()
}
