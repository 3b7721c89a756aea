//! Reads the host to which a web address leads. Mail gateways and some sites wrap links in addresses of their own,
//! which name the target. That counts only at their hosts: any other host may lead elsewhere than it says.

use std::sync::LazyLock;

use percent_encoding::percent_decode_str;
use sterna_storage_types::DomainName;

/// Longest host, with escapes and before the conversion to ASCII, in octets.
const HOST_OCTETS: usize = 1_000;
/// Maximum wrappers around one link that are removed.
///
/// Past the limit: a link in more wrappers counts as leading to the next wrapper.
const LINK_WRAPPERS: usize = 5;

/// Where a wrapper has its target.
#[derive(Clone, Copy)]
enum Target {
    /// In a parameter with one of these names.
    Parameter(&'static [&'static str]),
    /// In the parameter `u`, with `-` for `%` and `_` for `/`.
    Substituted,
    /// In the path, between these two texts.
    Between(&'static str, &'static str),
    /// In the last segment of the path.
    LastSegment,
}

const URL: Target = Target::Parameter(&["url"]);
const DOMAIN: Target = Target::Parameter(&["domain"]);
const U: Target = Target::Parameter(&["u"]);
const PROOFPOINT: &str = "urldefense.com urldefense.us urldefense.proofpoint.com";
const GOOGLE: &str = "google.com www.google.com www.google.ca www.google.ch www.google.co.in www.google.co.jp \
    www.google.co.uk www.google.com.au www.google.com.br www.google.com.hk www.google.de www.google.es \
    www.google.fr www.google.it www.google.nl";
const SAFE_LINKS: &str = ".safelinks.protection.outlook.com .safelinks.protection.office365.us \
    .safelinks.protection.partner.outlook.cn";
const TEAMS: &str = "statics.teams.cdn.office.net teams.public.onecdn.static.microsoft";
const MIMECAST: &str = "protect-au.mimecast.com protect-ca.mimecast.com protect-de.mimecast.com \
    protect-eu.mimecast.com protect-us.mimecast.com protect-za.mimecast.com .mimecastprotect.com";

/// Proxies that append their own name to the host of the target.
const PROXIES: [&str; 3] = [".mcas.ms", ".mcas-gov.us", ".mcas-gov.ms"];

/// The hosts of each wrapper, its path, and the place of its target. A host with a dot in front stands for those below
/// it. An empty path stands for all.
const WRAPPERS: [(&str, &str, Target); 20] = [
    (SAFE_LINKS, "", URL),
    (TEAMS, "/evergreen-assets/safelinks/1/atp-safelinks.html", URL),
    (TEAMS, "/evergreen-assets/safelinks/2/atp-safelinks.html", URL),
    (GOOGLE, "/url", Target::Parameter(&["q", "url"])),
    (PROOFPOINT, "/v1/url", U),
    (PROOFPOINT, "/v2/url", Target::Substituted),
    (PROOFPOINT, "", Target::Between("/v3/__", "__;")),
    (MIMECAST, "", DOMAIN),
    ("linkprotect.cudasvc.com", "/url", Target::Parameter(&["a"])),
    ("secure-web.cisco.com", "", Target::LastSegment),
    (".protection.sophos.com", "", Target::Parameter(&["d"])),
    (".trendmicro.com", "/wis/clicktime/v1/query", URL),
    ("clicktime.symantec.com protect2.fireeye.com link.edgepilot.com", "", U),
    ("protect.checkpoint.com url.avanan.click", "", Target::Between("/___", "___.")),
    ("linklock.titanhq.com", "/analyse", URL),
    (".inky.com", "/link", DOMAIN),
    ("deref-gmx.net deref-gmx.com deref-web.de deref-mail.com", "", Target::Parameter(&["redirectUrl"])),
    ("l.facebook.com lm.facebook.com", "/l.php", U),
    ("www.linkedin.com", "/redir/redirect", URL),
    ("slack-redir.net", "/link", URL),
];

/// [`WRAPPERS`], with an entry for each host.
static WRAPPER_HOSTS: LazyLock<Vec<(&str, &str, Target)>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for (hosts, path, target) in WRAPPERS {
        all.extend(hosts.split_whitespace().map(|host| (host, path, target)));
    }
    all
});

/// Returns a web address without its scheme, or `None` if it has another scheme.
pub(super) fn after_scheme(url: &str) -> Option<&str> {
    let (scheme, rest) = url.split_once(':')?;
    let is_web = scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https");
    is_web.then(|| rest.trim_start_matches(['/', '\\']))
}

/// Returns the host at which an address without its scheme ends, after all known wrappers.
pub(super) fn final_host(rest: &str) -> Option<DomainName> {
    let mut host = host_of(rest)?;
    let mut inner: Option<String> = None;
    for _ in 0..LINK_WRAPPERS {
        let Some(target) = unwrapped(host.as_str(), inner.as_deref().unwrap_or(rest)) else { break };
        let target = after_scheme(&target).unwrap_or(&target);
        let Some(next) = host_of(target) else { break };
        host = next;
        inner = Some(target.to_owned());
    }
    let proxied = PROXIES.iter().find_map(|proxy| host.as_str().strip_suffix(*proxy));
    let target: Option<DomainName> =
        proxied.filter(|name| name.contains('.')).and_then(|name| name.parse().ok());
    Some(target.unwrap_or(host))
}

/// Returns the host of an address without its scheme, as a browser reads it: without user name and port.
fn host_of(rest: &str) -> Option<DomainName> {
    let authority = rest.split(['/', '\\', '?', '#']).next()?;
    let host = authority.rsplit('@').next()?.split(':').next().filter(|host| host.len() <= HOST_OCTETS)?;
    percent_decode_str(&host.replace(['\t', '\r', '\n'], "")).decode_utf8().ok()?.parse().ok()
}

/// Returns the target that an address names, if `host` is that of a wrapper.
fn unwrapped(host: &str, rest: &str) -> Option<String> {
    let local = rest[rest.find(['/', '\\', '?', '#'])?..].split('#').next()?;
    let (path, query) = local.split_once('?').unwrap_or((local, ""));
    let is_host = |known: &str| if known.starts_with('.') { host.ends_with(known) } else { host == known };
    let (_, _, target) = WRAPPER_HOSTS
        .iter()
        .find(|&&(known, own_path, _)| (own_path.is_empty() || own_path == path) && is_host(known))?;
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    Some(match *target {
        Target::Parameter(names) => decoded(parameter(query, names)?),
        Target::Substituted => decoded(&parameter(query, &["u"])?.replace('-', "%").replace('_', "/")),
        Target::Between(start, end) => {
            let inner = local.split_once(start)?.1;
            // In plain text, a link is taken to end at a semicolon.
            inner.split_once(end).map_or(inner.trim_end_matches('_'), |(inner, _)| inner).to_owned()
        }
        Target::LastSegment => decoded(path.rsplit('/').next()?),
    })
}

/// Returns the value of the one parameter that has one of these names. Of several, the wrapper may use any.
fn parameter<'q>(query: &'q str, names: &[&str]) -> Option<&'q str> {
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let mut meant = pairs.filter(|(name, value)| {
        let name = percent_decode_str(name).decode_utf8_lossy();
        !value.is_empty() && names.iter().any(|wanted| name.eq_ignore_ascii_case(wanted))
    });
    let (_, value) = meant.next()?;
    meant.next().is_none().then_some(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(rest: &str) -> String {
        final_host(rest).expect(rest).as_str().to_owned()
    }

    #[test]
    fn wrappers_lead_to_their_targets() {
        for rest in [
            "eur01.safelinks.protection.outlook.com/?url=https%3A%2F%2Fmy-shop.test%2F&data=05",
            "teams.public.onecdn.static.microsoft/evergreen-assets/safelinks/2/atp-safelinks.html?url=http://my-shop.test",
            "www.google.com/url?sa=t&q=&url=https://my-shop.test/a",
            "urldefense.proofpoint.com/v2/url?u=https-3A__my-2Dshop.test_a&d=Dw",
            "urldefense.com/v3/__https://my-shop.test__;!!Ab$",
            "my-shop.test.mcas.ms/a",
            "urldefense.com/v3/__https:/my-shop.test__",
            "url.uk.m.mimecastprotect.com/s/Ab?domain=my-shop.test",
            "linkprotect.cudasvc.com/url?a=https%3a%2f%2fmy-shop.test&c=E,1",
            "secure-web.cisco.com/1Ab/https%3A%2F%2Fmy-shop.test%2Fa",
            "eu-central-1.protection.sophos.com?d=my-shop.test&u=aHR0",
            "protect.checkpoint.com/v2/r01/___https://my-shop.test___.Yzp1",
            "www.google.com/url?q=https://nam02.safelinks.protection.outlook.com/?url%3Dhttp%253A//my-shop.test",
        ] {
            assert_eq!(host(rest), "my-shop.test", "{rest}");
        }
    }

    #[test]
    fn other_hosts_prove_no_target() {
        for (rest, expected) in [
            ("evil.test/?url=https://bank.test", "evil.test"),
            (
                "a.safelinks.protection.outlook.com.evil.test/?url=https://bank.test",
                "a.safelinks.protection.outlook.com.evil.test",
            ),
            ("www.google.com@evil.test/url?q=https://bank.test", "evil.test"),
            // This gateway names its customer, not the target.
            ("links.uk.defend.egress.com/Warning?Domain=bank.test", "links.uk.defend.egress.com"),
            ("sites.google.com/url?q=https://bank.test", "sites.google.com"),
            ("www.google.com/amp/s/evil.test?q=https://bank.test", "www.google.com"),
            ("www.google.com/url?q=https://bank.test&url=https://evil.test", "www.google.com"),
            ("www.google.com/url?q=https://bank.test%40evil.test", "evil.test"),
        ] {
            assert_eq!(host(rest), expected, "{rest}");
        }
    }
}
