//! An account, and the declarations of its settings. [`setting`](super::setting) explains the rows.

use std::net::IpAddr;

use sterna_storage_types::{AccountId, Address, DomainId, Error, Login, Result, Secret, Timestamp};

use super::setting::{Items, describe_settings, struct_with_settings};
use super::types::{ExternalIdentity, MailGroup, PasswordOrigin, Review, ScramKeys, TemporaryPassword};

/// Longest display name of an account or group, and longest name of an app password or API token, in octets.
///
/// Past the limit: the admin API rejects the account: `400`.
pub(crate) const ACCOUNT_NAME_OCTETS: usize = 1000;
/// Longest telephone number, job title or department, in octets. Active Directory allows titles of 128 characters.
///
/// Past the limit: the admin API rejects a longer telephone number, title or department: `400`. The directory
/// sync shortens it.
pub const ACCOUNT_DETAIL_OCTETS: usize = 512;

/// Calls the macro `$then` with the settings of an account. They are in seven groups, because the view, the change and
/// the file each keep the order in which their fields were released. A new setting goes to the end of the last group.
#[macro_export]
macro_rules! account_settings {
    ($then:ident) => {
        $then! {
        // name
        [
            /// The person's name.
            name: String {
                default: String::new(), changed_by: Domain, needs_mail_access: Never,
                check: |name| check_display_name(name),
            }
        ]
        // enabled
        [
            /// Whether the account may log in. A disabled account still receives mail.
            #[change(
                /// Whether the account may log in.
            )]
            enabled: bool {
                default: true, changed_by: Domain, needs_mail_access: Never,
                flags: {
                    on: "enable", help: "Allow logins", off: "disable",
                    off_help: "Reject logins; mail is still accepted",
                },
            }
        ]
        // quota
        [
            // The quota of the domain applies too.
            /// Quota of the account. 0 is the same as none.
            quota_octets: Option<u64> as Size { default: None, changed_by: Domain, needs_mail_access: Never }
        ]
        // forwarding
        [
            /// Addresses to which its mail is forwarded.
            #[change(
                /// Addresses to which its mail is forwarded.
                #[schemars(with = "Option<Vec<AddressText>>")]
            )]
            forward: Vec<sterna_storage_types::Address> as Typed {
                default: Vec::new(), changed_by: Domain, needs_mail_access: Always,
                flags: { items: Items::Words, off_help: "Stop forwarding" },
            }

            /// Whether the account keeps a copy of forwarded mail.
            keep_copy: bool {
                default: true, changed_by: Domain, needs_mail_access: Always,
                flags: { help: "Also store forwarded mail in the account", off: "no-copy" },
            }
        ]
        // shared
        [
            /// Whether it is a shared mailbox, which has members and no password.
            #[change(
                /// Whether the account is a shared mailbox. An account loses its password when it becomes shared.
            )]
            shared: bool {
                default: false, changed_by: Domain, needs_mail_access: Always,
                flags: {
                    help: "Turn the account into a shared mailbox and remove its password. Members see it below the \
                           folder Shared",
                    off: "personal",
                    off_help: "Turn a shared mailbox into a personal account, which can have a password",
                },
            }
        ]
        // limit
        [
            /// Maximum number of external recipients per day; absent if `smtp.recipients_per_day` applies.
            #[view(default, skip_serializing_if = "Option::is_none")]
            #[change(
                /// Maximum number of external recipients per day; `null` to use `smtp.recipients_per_day`.
            )]
            recipients_per_day: Option<u32> {
                default: None, changed_by: Server, needs_mail_access: Always,
                flags: {
                    help: "Maximum number of external recipients per day, in place of the server's limit",
                    off: "default-recipients-per-day", off_help: "Use the server's limit again",
                },
            }
        ]
        // newest
        [
            /// IP networks from which the account may log in. If the list is empty, that of its domain applies.
            #[change(
                /// Up to 100 IP networks, such as `192.0.2.0/24`, from which the account may log in. They replace the list
                /// of its domain; with an empty list, that list applies.
            )]
            #[file(deserialize_with = "stored_networks")]
            login_networks: Vec<String> {
                default: Vec::new(), changed_by: Domain, needs_mail_access: Always,
                flags: {
                    value: "NETWORK", items: Items::Words,
                    help: "Allow logins only from these networks, such as 192.0.2.0/24. They replace the list of \
                           the domain",
                    off_help: "Remove the account's networks, so that those of its domain apply",
                },
            }

            /// Telephone number at work, for the company's address book.
            phone: String {
                default: String::new(), changed_by: Domain, needs_mail_access: Never,
                check: |text| check_detail("phone", text),
                flags: { value: "NUMBER" },
            }

            /// Mobile telephone number, for the company's address book.
            mobile: String {
                default: String::new(), changed_by: Domain, needs_mail_access: Never,
                check: |text| check_detail("mobile", text),
                flags: { value: "NUMBER" },
            }

            /// Job title, for the company's address book.
            title: String {
                default: String::new(), changed_by: Domain, needs_mail_access: Never,
                check: |text| check_detail("title", text),
            }

            /// Department, for the company's address book.
            department: String {
                default: String::new(), changed_by: Domain, needs_mail_access: Never,
                check: |text| check_detail("department", text),
            }

            /// Whether the company's address book and searches for colleagues leave the account out.
            hidden: bool {
                default: false, changed_by: Domain, needs_mail_access: Never,
                flags: {
                    help: "Leave the account out of the company's address book and of searches for colleagues",
                    off: "listed",
                },
            }

            /// Whether the shared mailbox is a room, which accepts invitations when it is free.
            room: bool {
                default: false, changed_by: Domain, needs_mail_access: Never,
                flags: {
                    help: "Make a shared mailbox a room, which accepts invitations when it is free",
                    conflicts: &["personal"],
                },
            }

            /// Whether its mailbox is still on the old server, which is its domain's `relay_to`. Its mail is relayed there.
            on_old_server: bool as Kept {
                default: false, changed_by: Domain, needs_mail_access: Always,
                flags: {
                    help: "Relay mail to the domain's old server, where the mailbox still is",
                    off_help: "Deliver mail here, not to the domain's old server",
                },
            }

            /// Whether POP3 offers the messages in Junk besides those in INBOX.
            #[view(default)]
            pop3_junk: bool {
                default: false, changed_by: Domain, needs_mail_access: Always,
                flags: { help: "Let POP3 download the folder Junk too", off_help: "Let POP3 download only INBOX" },
            }
        ]
        }
    };
}

macro_rules! declare_account {
    ($name:tt $enabled:tt $quota:tt $forwarding:tt $shared:tt $limit:tt $newest:tt) => {
        struct_with_settings! {
            /// An account with mailboxes.
            Account::new(id: AccountId, domain: DomainId, address: Address, created: Timestamp) {
                /// Id of the account. It is never reused, even after the account is deleted.
                id: AccountId = id,
                /// The domain of its address.
                domain: DomainId = domain,
                /// Its address, which is also the login name.
                address: Address = address,
                /// When it was created.
                created: Timestamp = created,
                /// Password hash in PHC string format; `None`: no login by password.
                password_hash: Option<Secret<String>> = None,
                /// Encrypted digests of the hashes that this password has had. Empty until a login replaces its hash.
                password_forms: Vec<u8> = Vec::new(),
                /// Who has chosen the password.
                password_origin: PasswordOrigin = PasswordOrigin::Unknown,
                /// Whether the mail store has yet to apply a pause to the shares and identities.
                has_shares_to_pause: bool = false,
                /// The value of `withdrawn` when its user last called a password a given one, or it was secured.
                /// A restore that cannot rule this out raises it just above the value in the backup.
                given_password_ended: Option<Timestamp> = None,
                /// What its owner has yet to learn or to confirm.
                review: Review = Review::default(),
                /// The Raft group that stores its mail.
                mail_group: MailGroup = MailGroup::default(),
                /// A second password, which an administrator has created.
                temporary_password: Option<TemporaryPassword> = None,
                /// Incremented to end all open sessions without changing the password.
                session_epoch: u32 = 0,
                /// Counts the changes that end all sessions. Unlike `session_epoch`, it ignores the end of one app
                /// password. Push subscriptions depend on it, because their clients do not notice when they end.
                revocations: u32 = 0,
                /// When the account was last unlocked. Every node forgets the wrong passwords that were tried before.
                unlocked: Option<Timestamp> = None,
                /// When a rename or an undelete gave the account its address, which may have been another's until
                /// then.
                address_since: Option<Timestamp> = None,
                /// Whether it has a second factor that makes mail programs need an app password. One that is only for
                /// a role does not; see [`has_second_factor`](crate::Directory::has_second_factor).
                second_factor: bool = false,
                /// Keys that verify the account's passwords by SCRAM. If only the hash of a password was supplied,
                /// the password has no keys until it is first used.
                scram: Vec<ScramKeys> = Vec::new(),
                /// The user of an identity provider that first logged in to this account with a token.
                identity: Option<ExternalIdentity> = None,
                /// When an administrator last reset `identity`, by the wall clock.
                identity_reset: Option<Timestamp> = None,
                /// When a directory last confirmed its user, or was first expected to, by the wall clock. `None` if
                /// its access does not expire without that.
                user_confirmed: Option<Timestamp> = None,
                /// Whether a lookup in LDAP has ever found its user, although its password is stored here.
                was_found_in_ldap: bool = false,
                /// Whether a source has suspended the account because its user has left. Its own mail filter then
                /// sends no mail out of its domain. This ends when the account is enabled again.
                has_left: bool = false,
                /// Whether an administrator has set `forward` during the present suspension, so that it applies.
                is_forward_chosen: bool = false,
                /// When the account last lost all that it held, by the wall clock; see [`Tenure`](crate::Tenure). It
                /// only grows.
                withdrawn: Option<Timestamp> = None,
                /// The client's address. Like `login`, it is set only in the copy that a session holds.
                login_source: Option<IpAddr> = None,
                /// How a session has logged in. Only the copy of the account that a mail program's session holds has
                /// a value. It is never stored.
                login: Option<Login> = None,
            }
            $name $enabled $quota $forwarding $shared $limit $newest
        }
        describe_settings! { Account, AccountDefaults, $name $quota $enabled $forwarding $shared $limit $newest }
    };
}
account_settings!(declare_account);

impl Account {
    /// Returns whether the account can log in with a correct password. A shared mailbox cannot, because its
    /// members use their own logins.
    pub fn may_log_in(&self) -> bool {
        self.enabled && !self.shared
    }

    /// Returns whether the company's address book has the account. A disabled user counts as a leaver.
    pub fn is_listed(&self) -> bool {
        !self.hidden && !self.has_left && (self.enabled || self.shared)
    }

    /// Records that the account's user has left its source, or has returned.
    pub(crate) fn set_left(&mut self, has_left: bool) {
        self.has_left = has_left;
        self.is_forward_chosen = false;
    }

    /// Returns whether a suspension keeps the account's mail filters from sending mail out of its domain.
    pub fn pauses_filter(&self) -> bool {
        self.has_left || !self.enabled
    }

    /// Returns whether it does the same to its forwarding addresses.
    pub(crate) fn pauses_forward(&self) -> bool {
        self.pauses_filter() && !self.is_forward_chosen
    }

    /// Returns its forwarding addresses, also the paused ones.
    pub(crate) fn targets(&self) -> Vec<Address> {
        [&self.forward[..], &self.review.forward[..]].concat()
    }

    /// Disables the account.
    pub(crate) fn suspend(&mut self) {
        self.enabled = false;
    }
}

/// Checks that the display name of a person or group is not too long and has no control characters.
pub fn check_display_name(name: &str) -> Result<()> {
    let most = ACCOUNT_NAME_OCTETS;
    match name.len() > most || name.chars().any(char::is_control) {
        true => Err(Error::Invalid(format!("name: at most {most} octets, no control characters").into())),
        false => Ok(()),
    }
}

/// Checks a telephone number, job title or department. `setting` names it in the error.
pub fn check_detail(setting: &str, text: &str) -> Result<()> {
    let most = ACCOUNT_DETAIL_OCTETS;
    match text.len() > most || text.chars().any(char::is_control) {
        true => {
            Err(Error::Invalid(format!("{setting}: at most {most} octets, no control characters").into()))
        }
        false => Ok(()),
    }
}
