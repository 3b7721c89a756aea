//! A domain, and the declarations of its settings. [`setting`](super::setting) explains the rows.

use sterna_storage_types::{Address, DomainId, DomainName, Error, Result, Timestamp};

use super::account::check_detail;
use super::setting::{Items, check_range, describe_settings, struct_with_settings};
use super::types::{DkimKey, DomainDeletion, DomainPolicy, DomainRelay, InactiveKey};
use crate::age_limit::TRASH_DAYS;

/// Days after which messages in Junk and Trash are deleted. This is the initial setting of a new domain.
pub const NEW_DOMAIN_TRASH_DAYS: u32 = 30;
/// Days for which a message stays in quarantine, unless its domain sets another time.
pub const DEFAULT_QUARANTINE_DAYS: u32 = 14;
/// Longest time that can be configured for keeping messages in quarantine, in days.
///
/// Past the limit: the admin API rejects a longer quarantine: `400`.
const QUARANTINE_DAYS: u32 = 30;
/// Longest footer of a domain, in octets.
///
/// Past the limit: the admin API rejects a longer footer: `413`.
const FOOTER_OCTETS: usize = 4_000;
/// Highest limit that a domain can set for the number of personal aliases per account. One transaction reads
/// all aliases of an account.
///
/// Past the limit: the admin API rejects a domain that allows each account more personal aliases: `400`.
pub(crate) const PERSONAL_ALIASES: u32 = 200;

const FAILURE_CHOICES: &[(&str, &str)] = &[
    ("default", "Use the server's setting"),
    ("accept", "Deliver the mail, unless other checks count against it too"),
    ("junk", "Deliver the mail to Junk"),
    ("refuse", "Refuse the mail if a second check counts against it too; otherwise deliver it to Junk"),
];
const LISTED_CHOICES: &[(&str, &str)] = &[
    ("default", "Use the server's setting"),
    ("ignore", "Ignore the listing"),
    ("score", "Add the list's score to the spam score"),
    ("refuse", "Refuse the mail"),
];
const STS_CHOICES: &[(&str, &str)] = &[
    (
        "off",
        "The default: like \"testing\", but its DNS records are optional. After \"enforce\", keep them for two weeks",
    ),
    ("testing", "Other servers report TLS failures, but still send the mail"),
    ("enforce", "Other servers send mail only by TLS"),
];
const DIGEST_CHOICES: &[(&str, &str)] = &[
    ("off", "Only administrators see the quarantine"),
    ("request", "Users ask an administrator for a release"),
    ("release", "Users release mail themselves, except viruses"),
];

/// Calls the macro `$then` with the settings of a domain. They are in eight groups, because the view, the change and
/// the file each keep the order in which their fields were released. A new setting goes to the end of the last group.
#[macro_export]
macro_rules! domain_settings {
    ($then:ident) => { $then! {
    // basics
    [
        /// Whether it accepts mail and logins.
        enabled: bool {
            default: true, changed_by: Server, needs_mail_access: Never,
            flags: { on: "enable", help: "Accept mail and logins", off: "disable", off_help: "Reject mail and logins" },
        }

        /// Address that receives mail for unknown addresses of the domain.
        #[change(
            /// Address that receives mail for unknown addresses of the domain.
            #[schemars(with = "Option<AddressText>")]
        )]
        catch_all: Option<sterna_storage_types::Address> as Typed {
            default: None, changed_by: Domain, needs_mail_access: Always,
            flags: { off_help: "Reject mail for unknown addresses" },
        }

        // An account or alias with such an address takes precedence.
        /// Address that receives mail for `postmaster@` and `abuse@`.
        #[change(
            /// Address that receives mail for `postmaster@` and `abuse@`.
            #[schemars(with = "Option<AddressText>")]
        )]
        contact: Option<sterna_storage_types::Address> as Typed {
            default: None, changed_by: Domain, needs_mail_access: Always,
        }

        /// Quota of all its accounts together. 0 is the same as none.
        #[file(deserialize_with = "zero_is_none")]
        quota_octets: Option<u64> as Size { default: None, changed_by: Server, needs_mail_access: Never }
    ]
    // spam
    [
        /// Action for mail that fails DMARC: `accept`, `junk` or `refuse`. `null` if the server's setting
        /// applies.
        #[change(
            /// Action for mail that fails DMARC.
        )]
        dmarc_fail: Option<$crate::FailureAction> {
            default: None, changed_by: Domain, needs_mail_access: Never,
            flags: {
                value: "ACTION", unset: "default", choices: FAILURE_CHOICES,
                help: "Action for incoming mail that fails DMARC, if the author's domain asks to quarantine or \
                       reject it",
            },
        }

        /// Action for mail that claims to be from a domain of this system, but that neither SPF nor DKIM
        /// confirms. `null` if the server's setting applies.
        #[change(
            /// Action for mail that claims to be from a domain of this system, but that neither SPF nor DKIM
            /// confirms.
        )]
        own_domain_unauthenticated: Option<$crate::FailureAction> {
            default: None, changed_by: Domain, needs_mail_access: Never,
            flags: { value: "ACTION", unset: "default", choices: FAILURE_CHOICES },
        }

        /// Spam score at or above which mail is junk. `null` if the server's setting applies.
        #[change(
            /// Spam score at or above which mail is junk, from 1 to 100.
            #[schemars(range(min = 1, max = 100))]
        )]
        junk_score: Option<$crate::Tenths> as Score {
            default: None, changed_by: Domain, needs_mail_access: Never,
            flags: {
                value: "SCORE", unset: "default",
                help: "Spam score at or above which mail is junk, from 1 to 100; \"default\" for the server's setting",
            },
        }

        /// Action for mail from clients on a block list: `ignore`, `score` or `refuse`. `null` if the server's
        /// setting applies.
        #[change(
            /// Action for mail from clients on a block list.
        )]
        listed_clients: Option<$crate::ListedAction> {
            default: None, changed_by: Domain, needs_mail_access: Never,
            flags: { value: "ACTION", unset: "default", choices: LISTED_CHOICES },
        }
    ]
    // rules
    [
        // Some values of `rules` and `junk_score` do need `mail_access`. The admin API decides which.
        /// Rules for its mail. In each direction, the first one that matches decides.
        #[change(
            /// Replaces all its rules. Each is a text such as `refuse attachment .exe`.
        )]
        rules: Vec<$crate::MailRule> as List {
            default: Vec::new(), changed_by: Domain, needs_mail_access: Never,
            flags: {
                on: "rule",
                help: "Replace all rules; give it once for each. The first that matches decides. \
                       Examples: \"refuse attachment .exe .js\", \"junk header Subject: casino\", \
                       \"accept sender partner.example\", \
                       \"trial outgoing copy audit@example.org attachment .zip and not recipient partner.example\"",
            },
        }
    ]
    // tls
    [
        /// Mode of its MTA-STS policy: `testing` or `enforce`; `null` is like `testing`, with optional DNS records.
        #[change(
            /// Mode of its MTA-STS policy.
        )]
        mta_sts: Option<$crate::StsMode> {
            default: None, changed_by: Domain, needs_mail_access: Never,
            flags: {
                value: "MODE", unset: "off", choices: STS_CHOICES,
                help: "Ask other servers to send mail only by TLS with a valid certificate (MTA-STS). Begin with \
                       \"testing\", then publish the records that `sterna domain dns` prints",
            },
        }
    ]
    // relay
    [
        /// The server that hosts the domain's mailboxes, as `HOST:PORT`; `null` if Sterna hosts them.
        #[change(
            /// The server that hosts the domain's mailboxes; `null` to host them in Sterna from now on.
        )]
        relay_to in relay: Option<$crate::DomainRelay> as Target {
            default: None, changed_by: Server, needs_mail_access: Always,
            flags: {
                value: "HOST[:PORT]",
                help: "Accept the domain's mail and relay it to the server that hosts its mailboxes", off: "no-relay",
                off_help: "Stop relaying, and host the domain's mailboxes on this server",
            },
        }

        /// Whether mail for every address is relayed to `relay_to`, not only mail for the listed recipients.
        any_recipient in relay: Option<$crate::DomainRelay> as AnyRecipient {
            default: None, changed_by: Server, needs_mail_access: Always,
            flags: {
                help: "Accept mail for every address, even if it does not exist on the server that hosts the mailboxes",
                off: "listed-recipients", off_help: "Accept mail only for the listed recipients",
            },
        }
    ]
    // accounts
    [
        /// Whether all its accounts must have a second factor.
        needs_second_factor: bool {
            default: false, changed_by: Domain, needs_mail_access: Never,
            flags: {
                on: "require-second-factor",
                help: "Require a second factor for all accounts. They then need a code for the console, and app \
                       passwords for mail programs. --dry-run names the accounts that have none",
                off: "optional-second-factor", off_help: "Let each user decide whether to use a second factor",
            },
        }

        /// Days after which messages in Junk and Trash are deleted; `null`: never. 30 in new domains.
        #[change(
            /// Days after which messages in Junk and Trash are deleted, from 1 to 3650.
        )]
        #[file(deserialize_with = "zero_is_none")]
        trash_days: Option<u32> {
            default: Some(NEW_DOMAIN_TRASH_DAYS), changed_by: Domain, needs_mail_access: Always,
            check: |days| days.map_or(Ok(()), |days| check_range("trash_days", days, 1..=TRASH_DAYS)),
            flags: { value: "DAYS", off: "keep-trash", off_help: "Keep messages in Junk and Trash" },
        }

        /// Address that receives a copy of all mail from and to the domain's accounts.
        #[change(
            /// Address that receives a copy of all mail from and to the domain's accounts, for an archive.
            #[schemars(with = "Option<AddressText>")]
        )]
        journal: Option<sterna_storage_types::Address> as Typed {
            default: None, changed_by: Server, needs_mail_access: Always,
        }
    ]
    // mail
    [
        /// Number of personal aliases that each account of the domain may create. 0 in new domains.
        #[change(
            /// Number of personal aliases that each account of the domain may create, up to 200.
        )]
        personal_aliases: u32 {
            default: 0, changed_by: Domain, needs_mail_access: Never,
            check: |count| check_personal_aliases(*count),
        }

        // See `Directory::receiving_domain`.
        /// Whether it also receives the mail of its subdomains.
        subdomains: bool {
            default: false, changed_by: Server, needs_mail_access: Always,
            flags: {
                help: "Also receive the mail of all subdomains: ann@sales.example.org then reaches ann@example.org",
            },
        }

        // A limit takes precedence over `trash_days`.
        /// Age limits of folders, each `FOLDER=DAYS`. The first that applies to a folder decides.
        #[change(
            /// Replaces all its age limits of folders. Each is a text such as `Lists/*=90`.
        )]
        age_limits: Vec<$crate::AgeLimit> as List {
            default: Vec::new(), changed_by: Domain, needs_mail_access: Always,
            flags: {
                on: "age-limit", value: "FOLDER=DAYS",
                help: "Replace all age limits of folders; give it once for each. The first that applies to a folder \
                       decides. Examples: \"Newsletters=30\", \"Lists/*=90\", \"\\Sent=365\"",
            },
        }

        /// Spam score at or above which junk goes into quarantine; `null`: only rules put mail there.
        #[change(
            /// Spam score at or above which junk goes into quarantine, from 1 to 100.
            #[schemars(range(min = 1, max = 100))]
        )]
        quarantine_score: Option<$crate::Tenths> as Score {
            default: None, changed_by: Domain, needs_mail_access: Always,
            flags: { value: "SCORE", off_help: "Put mail into quarantine only by rules" },
        }

        /// Days for which a message stays in quarantine.
        #[change(
            /// Days for which a message stays in quarantine, from 1 to 30.
        )]
        quarantine_days: u32 {
            default: DEFAULT_QUARANTINE_DAYS, changed_by: Domain, needs_mail_access: Always,
            check: |days| check_range("quarantine_days", *days, 1..=QUARANTINE_DAYS),
            flags: { value: "DAYS" },
        }

        /// Whether incoming mail is checked for signs of phishing. On in new domains.
        phishing_checks: bool as Kept {
            default: true, changed_by: Domain, needs_mail_access: Never,
            flags: { help: "Check incoming mail for names of colleagues, look-alike domains and misleading links" },
        }

        /// Whether mail from outside the domain gets a header field and a keyword.
        mark_external: bool {
            default: false, changed_by: Domain, needs_mail_access: Always,
            flags: { help: "Give mail from outside the domain the field X-External-Sender and the keyword $External" },
        }

        /// Whether users may forward their mail to other domains, in the console or with a mail filter.
        external_forwarding: bool {
            default: true, changed_by: Domain, needs_mail_access: Always,
            flags: {
                help: "Let users forward their mail to other domains, which is the default",
                off_help: "Let users and their mail filters forward mail only within the domain",
            },
        }

        /// Text that is added to the mail that leaves the domain.
        #[change(
            /// Text that is added to the mail that leaves the domain, up to 4,000 octets.
        )]
        footer: Option<String> {
            default: None, changed_by: Domain, needs_mail_access: Always,
            check: |footer| footer.as_deref().map_or(Ok(()), check_footer),
            flags: { value: "TEXT", is_long: true },
        }
    ]
    // newest
    [
        /// IP networks from which its accounts may log in; empty: from everywhere.
        #[change(
            /// Up to 100 IP networks, such as `192.0.2.0/24`, from which its accounts may log in, unless they have a
            /// list of their own. An empty list allows all networks.
        )]
        #[file(deserialize_with = "stored_networks")]
        login_networks: Vec<String> {
            default: Vec::new(), changed_by: Domain, needs_mail_access: Always,
            flags: {
                value: "NETWORK", items: Items::Words,
                help: "Allow logins only from these networks, such as 192.0.2.0/24, unless an account has its own list",
                off_help: "Allow logins from all networks",
            },
        }

        /// With `request`, users see their quarantine, get a daily digest of it, and can ask for a release. With
        /// `release` they release mail themselves. With `off` only administrators see it. `request` in new domains.
        quarantine_digest: $crate::QuarantineDigest as Kept {
            default: $crate::QuarantineDigest::Request, changed_by: Domain, needs_mail_access: Never,
            flags: {
                value: "MODE", choices: DIGEST_CHOICES,
                help: "Show users their quarantine, and send them a daily digest of it",
            },
        }

        /// Language of the digests, and of the notices of requests for a release, if `language` is not set: `en` or `zh`.
        digest_language: $crate::DigestLanguage {
            default: $crate::DigestLanguage::English, changed_by: Domain, needs_mail_access: Never,
            flags: { value: "LANGUAGE", help: "Language of the digests, if the domain has no --language" },
        }

        /// Whether its users may reset a forgotten password with a link that is sent to their recovery address.
        password_reset: bool {
            default: false, changed_by: Domain, needs_mail_access: Always,
            flags: {
                help: "Let users reset a forgotten password with a link that is sent to their recovery address",
                off_help: "Let only administrators reset passwords, which is the default",
            },
        }

        /// The name that its users see in the webmail and in My account, such as that of the company.
        display_name: Option<String> {
            default: None, changed_by: Domain, needs_mail_access: Never,
            check: |name| name.as_deref().map_or(Ok(()), |name| check_detail("display_name", name)),
            flags: { value: "NAME" },
        }

        // Joining resumes the shares that a move between the domains has paused.
        /// Name of the company to which it belongs. The domains of one company have one address book, and their
        /// accounts are colleagues in meetings and shares.
        company: Option<String> {
            default: None, changed_by: Server, needs_mail_access: Always,
            check: |name| name.as_deref().map_or(Ok(()), check_company),
            flags: { value: "NAME", off_help: "Leave the company" },
        }

        /// Whether mail with an executable attachment goes into quarantine, unless a rule decides. On in new domains.
        hold_executables: bool as Kept {
            default: true, changed_by: Domain, needs_mail_access: Never,
            flags: { help: "Put mail with an executable attachment into quarantine, unless a rule decides" },
        }

        /// Whether all new accounts start with `on_old_server`. It needs `relay_to`, and ends with it. A change to
        /// false sets `new_accounts_here`, unless it names that too.
        new_accounts_on_old_server: bool as Kept {
            default: false, changed_by: Domain, needs_mail_access: Always,
            flags: {
                help: "Relay the mail of all new accounts to the old server, also if their address is not relayed yet",
                conflicts: &["no-relay"],
            },
        }

        /// Whether a new account takes over the mail of a relayed address at once. It ends with `relay_to`.
        #[view(default)]
        new_accounts_here: bool as Kept {
            default: false, changed_by: Domain, needs_mail_access: Always,
            flags: {
                help: "Deliver the mail of new accounts here at once, also if their address is relayed",
                off_help: "Leave the mail of a relayed address on the old server until its new account is switched",
            },
        }

        /// Language of digests, invitations and notices, for users that have chosen none: a tag such as `en` or `de`.
        language: Option<$crate::LanguageTag> as Catalogued {
            default: None, changed_by: Domain, needs_mail_access: Never,
        }

        /// Quota that new accounts get, unless they are given one. The domain's own quota applies too.
        #[view(default, skip_serializing_if = "Option::is_none")]
        #[file(deserialize_with = "zero_is_none")]
        default_quota_octets: Option<u64> as Size { default: None, changed_by: Domain, needs_mail_access: Never }
    ]
    } };
}

macro_rules! declare_domain {
    ($basics:tt $spam:tt $rules:tt $tls:tt $relay:tt $accounts:tt $mail:tt $newest:tt) => {
        struct_with_settings! {
            /// A domain for which this system stores mail.
            Domain::new(id: DomainId, name: DomainName, created: Timestamp) {
                /// Id of the domain. Ids are never reused. The bodies of the domain's mail are encrypted with the
                /// domain's key.
                id: DomainId = id,
                /// Its name, which never changes. Additional names are [`AliasDomain`](crate::AliasDomain)s.
                name: DomainName = name,
                /// When it was created.
                created: Timestamp = created,
                /// Keys that sign its outgoing mail (RFC 6376), newest last.
                dkim: Vec<DkimKey> = Vec::new(),
                /// Its DKIM keys that do not sign.
                inactive_dkim: Vec<InactiveKey> = Vec::new(),
                /// Incremented when the domain is disabled or enabled, which ends the sessions of all its accounts.
                session_epoch: u32 = 0,
                /// The other server that hosts the domain's mailboxes. With `None`, this system hosts them.
                relay: Option<DomainRelay> = None,
                /// The [digest](crate::Logo::digest) of its logo, if it has one.
                logo_digest: Option<String> = None,
                /// Set while it is deleted and not yet purged. It is then disabled.
                deletion: Option<DomainDeletion> = None,
            }
            $basics $spam $rules $tls $accounts $mail $newest
        }
        describe_settings! { Domain, DomainDefaults, $basics $spam $rules $tls $relay $accounts $mail $newest }
    };
}
domain_settings!(declare_domain);

impl Domain {
    /// Returns the addresses to which its settings and rules send mail.
    pub(crate) fn targets_mut(&mut self) -> impl Iterator<Item = &mut Address> {
        let of_rules = self.rules.iter_mut().map(|rule| &mut rule.target);
        [&mut self.catch_all, &mut self.contact, &mut self.journal].into_iter().chain(of_rules).flatten()
    }

    /// Returns its display name, or its name if it has none.
    pub fn brand_name(&self) -> &str {
        self.display_name.as_deref().filter(|name| !name.trim().is_empty()).unwrap_or(self.name.as_str())
    }

    /// Returns the settings that override the server's filtering policy.
    pub fn policy(&self) -> DomainPolicy {
        DomainPolicy {
            dmarc_fail: self.dmarc_fail,
            own_domain_unauthenticated: self.own_domain_unauthenticated,
            junk_score_tenths: self.junk_score.map(|tenths| tenths.0),
            listed_clients: self.listed_clients,
        }
    }
}

fn check_personal_aliases(count: u32) -> Result<()> {
    let most = PERSONAL_ALIASES;
    match count <= most {
        true => Ok(()),
        false => Err(Error::Invalid(format!("{count} personal aliases, at most {most}").into())),
    }
}

/// A name has one spelling, so that two companies cannot look alike.
fn check_company(name: &str) -> Result<()> {
    let is_allowed =
        |octet: u8| octet.is_ascii_lowercase() || octet.is_ascii_digit() || b"-.".contains(&octet);
    match (1..=63).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(()),
        false => {
            Err(Error::Invalid("a company's name has 1 to 63 of the characters a-z, 0-9, - and .".into()))
        }
    }
}

fn check_footer(text: &str) -> Result<()> {
    if text.len() > FOOTER_OCTETS {
        return Err(Error::TooLarge(
            format!("footer of {} octets, at most {FOOTER_OCTETS}", text.len()).into(),
        ));
    }
    let has_control = text.lines().any(|line| line.contains(|one: char| one.is_control() && one != '\t'));
    match text.trim().is_empty() || has_control {
        true => Err(Error::Invalid("a footer must be lines of text without control characters".into())),
        false => Ok(()),
    }
}
