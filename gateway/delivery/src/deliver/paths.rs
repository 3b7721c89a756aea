//! The table of the paths by which a message reaches a recipient. Each path states which right it needs to
//! reach a restricted group, and what its recipients at other systems are counted against. The queue worker
//! applies the table to every recipient; `docs/reference/verdicts.md#paths-of-delivery` repeats it.

use serde::{Deserialize, Serialize};

/// Who must be allowed to write to a restricted group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    /// The account that has sent the message, or all its confirmed authors.
    Author,
    /// The account for which a script or the server acts. The message's authors do not count.
    Account,
    /// Nobody is: only a group that the route names as invited gets the message.
    Invitation,
}

/// The daily limits that apply to recipients at other systems.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Counted {
    /// None, because no user chooses these recipients, or they have a limit of their own.
    Nothing,
    /// The limit of the submitting account, when the message is accepted.
    Sender,
    /// The limit of the account's scripts, and the account's own limit if it has submitted the message.
    Scripts,
    /// The group's limit.
    Group,
    /// The group's limit, and those of the path that has led to the group.
    GroupAndPoster,
    /// The limits of the recipient that was replaced.
    AsBefore,
}

/// Declares the paths together with their rules, so that a path cannot lack its rule.
macro_rules! paths {
    ($($(#[$about:meta])* $path:ident: $right:ident, $counted:ident;)*) => {
        /// How a message reaches a recipient. This enum is stored with queued mail, so only append variants,
        /// and store a new one only once all nodes can read it.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
        pub enum DeliveryPath {
            $($(#[$about])* $path,)*
        }

        impl DeliveryPath {
            /// Returns the right that the path needs.
            pub fn right(self) -> Right {
                match self {
                    $(Self::$path => Right::$right,)*
                }
            }

            /// Returns what the path's recipients are counted against.
            pub fn counted(self) -> Counted {
                match self {
                    $(Self::$path => Counted::$counted,)*
                }
            }
        }
    };
}

paths! {
    /// The code that made the envelope has named no path.
    Unstated: Invitation, Nothing;
    /// Mail from another server at port 25.
    Mx: Author, Nothing;
    /// Mail over LMTP, or from `sendmail`.
    Lmtp: Author, Nothing;
    /// Mail that a backup region has accepted, and hands over.
    HandOver: Author, Nothing;
    /// Mail that an account submits by SMTP.
    Submission: Author, Sender;
    /// Mail that an account submits by JMAP.
    JmapSubmission: Author, Sender;
    /// An alias, a catch-all, or the forwarding setting of an account.
    Forward: Author, Sender;
    /// The address of a group's owners.
    GroupOwners: Author, Group;
    /// The members of a group, which may be groups themselves.
    Members: Author, GroupAndPoster;
    /// A script's `redirect`.
    Redirect: Account, Scripts;
    /// A script's `notify`.
    Notify: Account, Scripts;
    /// A script's `vacation`.
    Vacation: Account, Scripts;
    /// A notice to an account about its quota or its script, or to its recovery address.
    Notice: Account, Nothing;
    /// The copy in the Sent mailbox of a shared mailbox, or of the person on behalf of whom the message was sent.
    SentCopy: Invitation, Nothing;
    /// A delivery status notification.
    Dsn: Invitation, Group;
    /// A DMARC or TLS report to another domain.
    Report: Invitation, Nothing;
    /// A copy for a domain's archive, or for the target of one of its rules.
    Journal: Author, Nothing;
    /// Queued mail that an administrator has redirected.
    QueueRedirect: Author, AsBefore;
    /// An invitation, cancellation or answer from an account's calendar. The calendars of colleagues
    /// change only once this mail is accepted.
    Meeting: Author, Sender;
}
