//! Routes of the built-in spam filter.

use sterna_node_api::routes as api;

use super::route::{Section, row};
use crate::http::access::Access::{Account, Domain, Own};
use crate::http::api::mail::spam;
use crate::http::mail_access::MailAccess::{ForOthers, Free, ToDelete};

pub(super) fn spam_filter() -> Section {
    let routes = vec![
        row(api::domain_spam(), Domain, Free, "Shows what a domain has learned", spam::show_domain),
        row(
            api::learn_domain_spam(),
            Domain,
            Free,
            "Learns from all mailboxes of a domain",
            spam::learn_domain,
        )
        .details("The progress counts messages.")
        .errors("400 if learning is off."),
        row(
            api::forget_domain_spam(),
            Domain,
            Free,
            "Deletes what a domain has learned",
            spam::forget_domain,
        )
        .details("Its accounts keep their own examples and models."),
        row(api::account_spam(), Account, Free, "Shows what an account has learned", spam::show_account),
        row(
            api::learn_account_spam(),
            Account,
            Free,
            "Learns from the mailboxes of an account",
            spam::learn_account,
        )
        .errors("400 if learning is off."),
        row(
            api::forget_account_spam(),
            Account,
            ToDelete,
            "Deletes what an account has learned",
            spam::forget_account,
        )
        .details("Its domain unlearns the account's examples. The lists of senders stay."),
        row(
            api::explain_spam(),
            Account,
            ForOthers,
            "Explains the verdict on a message",
            spam::explain_given,
        )
        .details("Changes nothing. The answer shows whether the account has written to the sender."),
        row(
            api::explain_stored_spam(),
            Own,
            ForOthers,
            "Explains the verdict on a stored message",
            spam::explain_stored,
        )
        .details("`id` is the message's UID."),
        row(api::senders(), Account, ForOthers, "Lists allowed and blocked senders", spam::senders),
        row(api::change_senders(), Account, ForOthers, "Allows and blocks senders", spam::change_senders)
            .private()
            .errors("413 above 1,000 senders."),
    ];
    Section { title: "Spam filter", introduction: "", routes }
}
