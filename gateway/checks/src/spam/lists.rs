//! A user's lists of allowed and blocked senders.

use sterna_storage_auxiliary::spam::SenderLists;
use sterna_storage_types::{Address, AddressError, DomainName};

use super::sender::Sender;

/// Returns the form in which an address or a domain is listed. `@name` and `*@name` mean the domain.
pub fn list_entry(text: &str) -> Result<String, AddressError> {
    match text.strip_prefix("*@").or_else(|| text.strip_prefix('@')).unwrap_or(text) {
        address if address.contains('@') => Ok(address.parse::<Address>()?.lookup_key()),
        domain => Ok(domain.parse::<DomainName>()?.to_string()),
    }
}

/// Returns whether the lists allow or block a sender, or `None` if they do neither. Only an authenticated author
/// is allowed. The most specific entry counts.
pub(super) fn is_allowed(lists: &SenderLists, sender: &Sender) -> Option<bool> {
    let entry = |address: &Address| {
        let key = address.lookup_key();
        let domains =
            std::iter::successors(Some(address.domain().as_str()), |name| Some(name.split_once('.')?.1));
        let mut names = std::iter::once(key.as_str()).chain(domains);
        names.find_map(|name| lists.senders.get(name).copied())
    };
    let of_author =
        sender.author.as_ref().and_then(entry).filter(|is_allowed| sender.is_authenticated || !is_allowed);
    of_author.or_else(|| sender.envelope.as_ref().and_then(entry).filter(|is_allowed| !is_allowed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn most_specific_entry_decides() {
        let entries = [("@Shop.example", false), ("Help@shop.example", true), ("friends.example", true)];
        let senders = entries.into_iter().map(|(text, is_allowed)| (list_entry(text).unwrap(), is_allowed));
        let lists = SenderLists { senders: senders.collect() };
        for (author, envelope, is_authenticated, expected) in [
            ("help@shop.example", "x@shop.example", true, Some(true)),
            ("help@shop.example", "", false, None),
            ("news@mail.shop.example", "", false, Some(false)),
            ("a@workshop.example", "", true, None),
            ("a@other.example", "x@shop.example", true, Some(false)),
            ("a@other.example", "x@friends.example", true, None),
        ] {
            let sender = Sender {
                author: author.parse().ok(),
                envelope: envelope.parse().ok(),
                is_authenticated,
                ..Sender::default()
            };
            assert_eq!(is_allowed(&lists, &sender), expected, "{author} {envelope}");
        }
        assert!(list_entry("not a domain").is_err() && list_entry("").is_err());
    }
}
