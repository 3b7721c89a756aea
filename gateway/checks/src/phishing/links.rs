//! Finds the hosts to which the links of a message lead, and links that mislead.

use std::net::Ipv4Addr;

use sterna_gateway_message::search::folded;
use sterna_gateway_message::{Kind, Structure, charset, transfer_encoding};
use sterna_storage_types::{CompactSort, DomainName};

use super::html_links::{Anchor, each_anchor};
use super::lookalike::{imitates_latin, site};
use super::web_address::{after_scheme, final_host};
use crate::sign_codes::{Findings, LINK_DISGUISED, LINK_MISMATCH, PASSWORD_FORM};

/// Maximum encoded text of a message in which links are looked for, in octets.
///
/// Past the limit: links in further text of a message are not checked for phishing.
pub(super) const LINKED_TEXT_OCTETS: usize = 1 << 20;
/// Maximum links of a message that are examined.
///
/// Past the limit: further links of a message are not checked for phishing.
const EXAMINED_LINKS: usize = 2_000;
/// Maximum hosts of a message's links that are kept.
const LINK_HOSTS: usize = 50;
/// Maximum hosts that are kept of one site, so that many hosts of one site do not displace the others.
const SITE_HOSTS: usize = 2;
/// A text without `http` or `www.` names a host only with one of these ends. Others are often file names.
const COMMON_TOP_LEVELS: [&str; 16] =
    ["au", "biz", "br", "ca", "cn", "com", "de", "edu", "eu", "fr", "gov", "info", "jp", "net", "org", "uk"];

/// The links of a message.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// The distinct hosts to which they lead.
    pub(super) hosts: Vec<DomainName>,
    examined: usize,
}

impl Links {
    /// Reads the text parts of a message, those in HTML first.
    pub(super) fn add_texts(&mut self, message: &[u8], structure: &Structure<'_>, found: &mut Findings) {
        let mut parts: Vec<_> = structure.parts().iter().filter(|part| part.kind == Kind::Text).collect();
        parts.compact_sort_by_key(|part| !part.is_type("text", "html"));
        let mut left = LINKED_TEXT_OCTETS;
        for part in parts {
            let body = message.get(part.body.start as usize..part.body.end as usize).unwrap_or_default();
            let body = &body[..body.len().min(left)];
            left -= body.len();
            let Some(octets) = transfer_encoding::decode_part(&part.encoding, body) else { continue };
            let text = charset::decode(part.parameter("charset").unwrap_or_default(), &octets);
            if part.is_type("text", "html") {
                let asks_password = each_anchor(&text, |anchor| self.add_anchor(&anchor, found));
                if asks_password {
                    found.add(PASSWORD_FORM, "in the text");
                }
            } else if text.contains("://") {
                self.add_plain(&text, found);
            }
            if left == 0 {
                break;
            }
        }
    }

    fn add_anchor(&mut self, anchor: &Anchor, found: &mut Findings) {
        let Some(host) = self.add(&anchor.target, found) else { return };
        let mut named = anchor.texts().filter_map(|text| named_host(text));
        if let Some(other) = named.find(|named| site(named.as_str()) != site(host.as_str())) {
            found.add(LINK_MISMATCH, &format!("{other} leads to {host}"));
        }
    }

    fn add_plain(&mut self, text: &str, found: &mut Findings) {
        let is_end = |one: char| one.is_whitespace() || "<>()[]\",;，。".contains(one);
        for word in text.split(is_end).filter(|word| word.contains(':')) {
            let start = word.find("://").and_then(|at| word[..at].to_ascii_lowercase().rfind("http"));
            if let Some(start) = start {
                self.add(word[start..].trim_end_matches(['.', '!', ':', '\'']), found);
            }
        }
    }

    /// Adds the host to which a web address leads, and returns it.
    fn add(&mut self, url: &str, found: &mut Findings) -> Option<DomainName> {
        let rest = after_scheme(url.trim()).filter(|_| self.examined < EXAMINED_LINKS)?;
        self.examined += 1;
        let host = final_host(rest)?;
        if is_disguised(rest, host.as_str()) {
            found.add(LINK_DISGUISED, host.as_str());
        }
        if self.hosts.len() < LINK_HOSTS && !self.hosts.contains(&host) {
            let own = site(host.as_str());
            if self.hosts.iter().filter(|known| site(known.as_str()) == own).count() < SITE_HOSTS {
                self.hosts.push(host.clone());
            }
        }
        Some(host)
    }
}

/// Returns whether an address without its scheme has a host name in the place of a user name, or leads to a public IP
/// address or to a name that only looks like Latin letters.
fn is_disguised(rest: &str, host: &str) -> bool {
    let user = rest.split(['/', '\\', '?', '#']).next().and_then(|authority| authority.split_once('@'));
    let is_public =
        |ip: Ipv4Addr| !(ip.is_private() || ip.is_loopback() || ip.is_link_local() || ip.is_unspecified());
    user.is_some_and(|(user, _)| named_host(user).is_some())
        || host.parse().is_ok_and(is_public)
        || imitates_latin(host)
}

/// Returns the host that the text of a link names, if the text is a web address or a host name.
fn named_host(text: &str) -> Option<DomainName> {
    // Such a text has no dot in any form, and most texts of links are like that.
    if text.is_ascii() && !text.contains(['.', '%']) {
        return None;
    }
    let text = folded(text);
    let text = Some(text.trim()).filter(|text| !text.contains(char::is_whitespace))?;
    let (rest, is_address) = after_scheme(text).map_or((text, text.starts_with("www.")), |rest| (rest, true));
    let host = final_host(rest).filter(|_| is_address || !text.contains('@'))?;
    let (_, top) = host.as_str().rsplit_once('.')?;
    (is_address || COMMON_TOP_LEVELS.contains(&top)).then_some(host)
}
