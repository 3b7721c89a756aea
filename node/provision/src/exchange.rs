//! Reads what Microsoft Exchange stores in Active Directory: the type of a mailbox, its forwarding, and which senders
//! may write to a recipient.

use std::collections::HashMap;

use sterna_gateway_login::LdapEntry;
use sterna_storage_directory::GroupSenders;
use sterna_storage_types::{Address, DomainName};

use crate::ldap_members::{Counted, Membership, normalized};
use crate::problem::{Omission, Problem};
use crate::source::{Entry, ListedSender, SenderRules};

/// Most senders that the entry of a group may allow, and most that it may refuse. They are in the group's record.
///
/// Past the limit: a group with a longer list of allowed or refused senders in LDAP is
/// [closed](docs/reference/rare-administration.md#exchange-attributes-in-a-sync), and is reported.
const LISTED_SENDERS: usize = 500;

/// Selects the recipients that are neither users nor groups.
pub(crate) const OTHER_RECIPIENTS: &str = "(&(mail=*)(|(objectClass=contact)(objectClass=publicFolder)(objectClass=msExchDynamicDistributionList)))";

const TYPE_DETAILS: &str = "msExchRecipientTypeDetails";
const DISPLAY_TYPE: &str = "msExchRecipientDisplayType";
const IS_HIDDEN: &str = "msExchHideFromAddressLists";
/// The address to which all mail of a user goes, after its type: `SMTP:ann@example.org`.
const TARGET_ADDRESS: &str = "targetAddress";
/// The DN of the recipient to which a mailbox forwards.
const FORWARD_DN: &str = "altRecipient";
/// What `Set-Mailbox -ForwardingSmtpAddress` stores.
const FORWARD_ADDRESS: &str = "msExchGenericForwardingAddress";
/// `TRUE` refuses senders from outside the organization.
const NEEDS_LOGIN: &str = "msExchRequireAuthToSendTo";
const IS_MODERATED: &str = "msExchEnableModeration";
/// The DNs of the only senders, and of groups of them.
const ALLOWED: [&str; 2] = ["authOrig", "dLMemSubmitPerms"];
/// The DNs of refused senders, and of groups of them.
const REFUSED: [&str; 2] = ["unauthOrig", "dLMemRejectPerms"];
/// The DNs of the senders, and of groups of them, that need no approval.
const UNMODERATED: [&str; 3] =
    ["msExchModeratedByLink", "msExchBypassModerationLink", "msExchBypassModerationFromDLMembersLink"];

/// Returns the attributes that this module reads.
pub(crate) fn attributes() -> Vec<&'static str> {
    let single = [
        TYPE_DETAILS,
        DISPLAY_TYPE,
        IS_HIDDEN,
        NEEDS_LOGIN,
        IS_MODERATED,
        TARGET_ADDRESS,
        FORWARD_DN,
        FORWARD_ADDRESS,
    ];
    single.into_iter().chain(ALLOWED).chain(REFUSED).chain(UNMODERATED).collect()
}

/// Returns whether a user is a shared, room or equipment mailbox. Active Directory has those as disabled users.
pub(crate) fn is_shared(user: &LdapEntry) -> bool {
    // The bit of a shared mailbox, and that of its remote form in a hybrid organization.
    const SHARED_TYPES: i64 = (1 << 2) | (1 << 35);
    is_room(user) || number(user, TYPE_DETAILS).is_some_and(|details| details & SHARED_TYPES != 0)
}

/// Returns whether a user is a room or equipment mailbox.
pub(crate) fn is_room(user: &LdapEntry) -> bool {
    // The bits of these two types, and of their remote forms.
    const RESOURCE_TYPES: i64 = (1 << 4) | (1 << 5) | (1 << 33) | (1 << 34);
    // Rooms and equipment, and their synced forms.
    const RESOURCES: [i64; 4] = [7, 8, -2_147_481_850, -2_147_481_594];
    match number(user, TYPE_DETAILS) {
        Some(details) => details & RESOURCE_TYPES != 0,
        None => number(user, DISPLAY_TYPE).is_some_and(|kind| RESOURCES.contains(&kind)),
    }
}

/// Returns whether Exchange's address lists leave a recipient out, if its entry says so.
pub(crate) fn is_hidden(recipient: &LdapEntry) -> Option<bool> {
    flag(recipient, IS_HIDDEN)
}

fn number(user: &LdapEntry, attribute: &str) -> Option<i64> {
    user.texts(attribute).first()?.parse().ok()
}

/// Returns the address or DN to which Exchange sends a user's mail. `domains` are those of the source.
pub(crate) fn forwarding(user: &LdapEntry, entry: &Entry, domains: &[DomainName]) -> Option<String> {
    // Exchange also lists the external address of a mail user among its aliases.
    let aliases = entry.aliases.iter().filter(|alias| domains.contains(alias.domain()));
    let own: Vec<&Address> = entry.address.iter().chain(aliases).collect();
    let mut texts = dns(user, &[FORWARD_DN]);
    for text in dns(user, &[TARGET_ADDRESS, FORWARD_ADDRESS]) {
        let address = text.split_once(':').map_or(text, |(_, address)| address).trim();
        // In a hybrid organization, such an address leads to the user's own mailbox.
        let is_own = address.to_ascii_lowercase().ends_with(".mail.onmicrosoft.com")
            || own.iter().any(|one| one.to_string().eq_ignore_ascii_case(address));
        if !is_own {
            texts.push(address);
        }
    }
    texts.first().map(|text| (*text).to_owned())
}

/// Returns whether Exchange keeps some senders from writing to a recipient.
pub(crate) fn restricts_senders(recipient: &LdapEntry) -> bool {
    [NEEDS_LOGIN, IS_MODERATED].into_iter().any(|attribute| flag(recipient, attribute) == Some(true))
        || ALLOWED.into_iter().chain(REFUSED).any(|attribute| !recipient.values(attribute).is_empty())
}

fn flag(recipient: &LdapEntry, attribute: &str) -> Option<bool> {
    recipient.texts(attribute).first().map(|text| text.eq_ignore_ascii_case("true"))
}

fn dns<'a>(recipient: &'a LdapEntry, attributes: &[&str]) -> Vec<&'a str> {
    attributes.iter().flat_map(|attribute| recipient.texts(attribute)).collect()
}

/// Turns the restrictions of one group into rules.
pub(crate) struct Restrictions<'r, 'a> {
    pub(crate) group: &'a LdapEntry,
    pub(crate) membership: &'r mut Membership<'a>,
    /// The addresses of the recipients that are neither users nor groups, by normalized DN.
    pub(crate) contacts: &'r HashMap<String, Address>,
    /// Gets what cannot be followed.
    pub(crate) left_out: &'r mut Vec<Problem>,
}

impl<'a> Restrictions<'_, 'a> {
    pub(crate) fn rules(mut self) -> Result<SenderRules, String> {
        let group = self.group;
        let needs_login = flag(group, NEEDS_LOGIN);
        let is_moderated = flag(group, IS_MODERATED) == Some(true);
        // In doubt, a sender is refused.
        let refused = self.senders(dns(group, &REFUSED), Counted::WithPrimary)?;
        let mut rules = SenderRules {
            class: needs_login.map(|needs| if needs { GroupSenders::Domain } else { GroupSenders::Anyone }),
            refuses_too_many: refused.is_none(),
            refused: refused.unwrap_or_default(),
            ..SenderRules::default()
        };
        let mut listed = dns(group, &ALLOWED);
        // A sender that needs no approval must be allowed too.
        let mut only = None;
        if is_moderated {
            self.left_out.push(Omission::Moderated.of(&group.dn, ""));
            if !listed.is_empty() {
                only = self.senders(listed, Counted::Listed)?;
                if only.is_none() {
                    return Ok(SenderRules {
                        class: Some(GroupSenders::Named),
                        allows_too_many: true,
                        ..rules
                    });
                }
            }
            listed = dns(group, &UNMODERATED);
        } else if listed.is_empty() {
            return Ok(rules);
        }
        // A group that allows its own members needs no list of them.
        let own = normalized(&group.dn);
        let (itself, others): (Vec<&str>, Vec<&str>) =
            listed.into_iter().partition(|dn| only.is_none() && normalized(dn) == own);
        rules.class = Some(if itself.is_empty() { GroupSenders::Named } else { GroupSenders::Members });
        let Some(mut allowed) = self.senders(others, Counted::Listed)? else {
            return Ok(SenderRules { allows_too_many: true, ..rules });
        };
        if let Some(only) = &only {
            allowed.retain(|sender| only.contains(sender));
        }
        // A contact has no login.
        allowed.retain(|sender| sender.id.is_some() || needs_login != Some(true));
        rules.allowed = allowed;
        Ok(rules)
    }

    /// Returns the senders behind these DNs, or `None` if they are too many.
    fn senders(&mut self, dns: Vec<&'a str>, counted: Counted) -> Result<Option<Vec<ListedSender>>, String> {
        let Some(members) = self.membership.listed(dns, counted, LISTED_SENDERS)? else {
            self.left_out.push(Omission::TooManySenders.of(&self.group.dn, LISTED_SENDERS));
            return Ok(None);
        };
        let mut senders = Vec::new();
        for user in members.users.values() {
            let id = Some(user.id.clone());
            senders.extend(user.address.clone().map(|address| ListedSender { id, address }));
        }
        let contacts = members.others.iter().filter_map(|dn| self.contacts.get(dn)).cloned();
        senders.extend(contacts.map(|address| ListedSender { id: None, address }));
        let unknown = members.users.len() + members.others.len() - senders.len();
        if unknown > 0 {
            self.left_out.push(Omission::UnknownSenders.of(&self.group.dn, unknown));
        }
        Ok(Some(senders))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(dn: &str, values: &[(&str, &str)]) -> LdapEntry {
        let mut entry = LdapEntry { dn: dn.into(), ..LdapEntry::default() };
        for (name, value) in values {
            entry.attributes.entry(name.to_ascii_lowercase()).or_default().push(value.as_bytes().to_vec());
        }
        entry
    }

    /// Returns the rules of the group `cn=all`, and the reasons of its omissions, as one line.
    fn rules(values: &[(&str, &str)]) -> String {
        let address = |name: &str| format!("{name}@a.example").parse::<Address>().expect("an address");
        // Both have the primary group 7, but in different domains.
        let users = [("cn=ann", "one\x01\0\0\0"), ("cn=bob", "two\x02\0\0\0")]
            .map(|(dn, sid)| found(dn, &[("objectSid", sid), ("primaryGroupID", "7")]));
        let entries = ["ann", "bob"].map(|name| Entry {
            id: name.into(),
            address: Some(address(name)),
            ..Entry::default()
        });
        let groups = [
            found("cn=all", values),
            found("cn=board", &[("member", "cn=inner"), ("member", "cn=guest")]),
            found("cn=inner", &[("member", "cn=bob"), ("member", "cn=board")]),
            found("cn=temps", &[("objectSid", "one\x07\0\0\0")]),
            found("cn=outer", &[("member", "cn=temps")]),
            found("cn=staff", &vec![("member", "cn=ann"); LISTED_SENDERS + 1]),
        ];
        let mut membership = Membership::new(&users, &entries, &groups);
        let contacts = HashMap::from([("cn=guest".to_owned(), address("guest"))]);
        let mut left_out = Vec::new();
        let restrictions = Restrictions {
            group: &groups[0],
            membership: &mut membership,
            contacts: &contacts,
            left_out: &mut left_out,
        };
        let rules = restrictions.rules().expect("few members");
        let mut words = vec![format!("{:?}", rules.class)];
        words.extend(rules.allowed.iter().map(|sender| format!("+{}", sender.address.local_part())));
        words.extend(rules.refused.iter().map(|sender| format!("-{}", sender.address.local_part())));
        words.extend(left_out.iter().map(|omission| omission.reason.to_owned()));
        words.join(" ")
    }

    #[test]
    fn restrictions_become_sender_rules() {
        assert_eq!(rules(&[]), "None");
        assert_eq!(rules(&[(NEEDS_LOGIN, "TRUE")]), "Some(Domain)");
        assert_eq!(rules(&[(NEEDS_LOGIN, "FALSE")]), "Some(Anyone)");
        assert_eq!(
            rules(&[("authOrig", "CN=Ann"), ("authOrig", "cn=x")]),
            "Some(Named) +ann unknown_senders"
        );
        assert_eq!(rules(&[("dLMemSubmitPerms", "cn=board")]), "Some(Named) +bob +guest");
        assert_eq!(rules(&[("dLMemSubmitPerms", "cn=board"), (NEEDS_LOGIN, "TRUE")]), "Some(Named) +bob");
        assert_eq!(rules(&[("dLMemSubmitPerms", "cn=all"), ("authOrig", "cn=ann")]), "Some(Members) +ann");
        assert_eq!(rules(&[("dLMemSubmitPerms", "cn=staff")]), "Some(Named) too_many_senders");
        assert_eq!(
            rules(&[("unauthOrig", "cn=ann"), ("dLMemRejectPerms", "cn=inner")]),
            "None -ann -bob -guest"
        );
        assert_eq!(
            rules(&[(IS_MODERATED, "TRUE"), (UNMODERATED[0], "cn=ann")]),
            "Some(Named) +ann moderated"
        );
        for (unmoderated, expected) in
            [("cn=board", "Some(Named) +bob moderated"), ("cn=all", "Some(Named) moderated")]
        {
            let values = [(IS_MODERATED, "TRUE"), (UNMODERATED[0], unmoderated), ("authOrig", "cn=bob")];
            assert_eq!(rules(&values), expected);
        }
    }

    #[test]
    fn refused_group_includes_its_primary_members() {
        assert_eq!(rules(&[("dLMemRejectPerms", "cn=temps")]), "None -ann");
        assert_eq!(rules(&[("dLMemRejectPerms", "cn=outer")]), "None -ann");
        assert_eq!(rules(&[("dLMemSubmitPerms", "cn=temps")]), "Some(Named)");
    }

    #[test]
    fn forwarding_to_others_is_found() {
        let own: Address = "ann@a.example".parse().expect("an address");
        let domains = [own.domain().clone()];
        let aliases =
            ["x@far.example", "a@a.example"].map(|text| text.parse::<Address>().expect("an address"));
        let entry = Entry { address: Some(own), aliases: aliases.into(), ..Entry::default() };
        for (name, value, wanted) in [
            (TARGET_ADDRESS, "SMTP:a@a.example", None),
            (TARGET_ADDRESS, "SMTP:x@far.example", Some("x@far.example")),
            (FORWARD_ADDRESS, "smtp:x@far.example", Some("x@far.example")),
            (FORWARD_DN, "cn=bob", Some("cn=bob")),
            (TARGET_ADDRESS, "SMTP:Ann@a.example", None),
            (TARGET_ADDRESS, "SMTP:ann@a.mail.onmicrosoft.com", None),
        ] {
            let user = found("cn=ann", &[(name, value)]);
            assert_eq!(forwarding(&user, &entry, &domains).as_deref(), wanted, "{value}");
        }
    }

    #[test]
    fn mailboxes_without_user_are_shared() {
        for details in ["4", "16", "32", "8589934592", "17179869184", "34359738368"] {
            assert!(is_shared(&found("cn=a", &[(TYPE_DETAILS, details)])), "{details}");
        }
        for details in ["1", "2", "128", "8388608", "2147483648", "x"] {
            assert!(!is_shared(&found("cn=a", &[(TYPE_DETAILS, details)])), "{details}");
        }
        assert!(is_shared(&found("cn=a", &[(DISPLAY_TYPE, "7")])));
        assert_eq!(
            ["4", "16"].map(|details| is_room(&found("cn=a", &[(TYPE_DETAILS, details)]))),
            [false, true]
        );
    }
}
