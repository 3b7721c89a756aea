//! Routes of the built-in spam filter.

use super::route::{Section, delete, get, patch, post};
use crate::http::access::Access::{Account, Domain, Own};
use crate::http::api::mail::spam;
use crate::http::mail_access::MailAccess::{ForOthers, Free, ToDelete};

pub(super) fn spam_filter() -> Section {
    let routes = vec![
        get("/domains/{name}/spam", Domain, Free, "Shows what a domain has learned", spam::show_domain),
        post(
            "/domains/{name}/spam/learn",
            Domain,
            Free,
            "Learns from all mailboxes of a domain",
            spam::learn_domain,
        )
        .details("The progress counts messages.")
        .errors("400 if learning is off."),
        delete(
            "/domains/{name}/spam",
            Domain,
            Free,
            "Deletes what a domain has learned",
            spam::forget_domain,
        )
        .details("Its accounts keep their own examples and models."),
        get(
            "/accounts/{address}/spam",
            Account,
            Free,
            "Shows what an account has learned",
            spam::show_account,
        ),
        post(
            "/accounts/{address}/spam/learn",
            Account,
            Free,
            "Learns from the mailboxes of an account",
            spam::learn_account,
        )
        .errors("400 if learning is off."),
        delete(
            "/accounts/{address}/spam",
            Account,
            ToDelete,
            "Deletes what an account has learned",
            spam::forget_account,
        )
        .details("Its domain unlearns the account's examples. The lists of senders stay."),
        post(
            "/accounts/{address}/spam/explain",
            Account,
            ForOthers,
            "Explains the verdict on a message",
            spam::explain_given,
        )
        .details("Changes nothing. The answer shows whether the account has written to the sender."),
        get(
            "/accounts/{address}/mailboxes/{mailbox}/messages/{id}/spam",
            Own,
            ForOthers,
            "Explains the verdict on a stored message",
            spam::explain_stored,
        )
        .details("`id` is the message's UID."),
        get(
            "/accounts/{address}/senders",
            Account,
            ForOthers,
            "Lists allowed and blocked senders",
            spam::senders,
        ),
        patch(
            "/accounts/{address}/senders",
            Account,
            ForOthers,
            "Allows and blocks senders",
            spam::change_senders,
        )
        .errors("413 above 1,000 senders."),
    ];
    Section { title: "Spam filter", introduction: "", routes }
}
