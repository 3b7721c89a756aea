//! Invariants that the checks must keep for any message. This module is built only for tests and fuzzing.

use sterna_gateway_message::header::{self, HEADER_FIELDS};
use sterna_storage_directory::RuleDirection;
use sterna_storage_types::{DomainId, DomainName, Timestamp};

use super::gateways::{GatewayConfig, Passage};
use super::rules::{RuleView, Senders};
use super::{dmarc, gather, header_fields, signatures, spf};
use crate::gather::AUTHOR_DOMAINS;

/// Runs every parser of the checks on the message and its fields. Asserts that removing forged fields
/// preserves the rest of the message.
pub fn assert_sound(message: &[u8]) {
    assert!(gather::author_domains(message).len() <= AUTHOR_DOMAINS + 1);
    signatures::parse_any(message, Timestamp::from_secs(1_700_000_000));
    for field in header::fields(&message[..header::length(message)]).take(8) {
        spf::parse_any(field.value);
        dmarc::parse_any(field.value);
    }
    let rules = ["junk sender a.test", "junk header Subject: grün", "junk attachment .exe video/*"];
    let rules = rules.map(|rule| rule.parse().expect("a rule"));
    RuleView::new(message, &Senders::default()).matching(DomainId(1), &rules, RuleDirection::Incoming, &[]);
    let networks = vec!["192.0.2.1".parse().expect("a network")];
    let gateways = [GatewayConfig { trust_results: true, ..GatewayConfig::new(networks) }];
    assert!(Passage::read(&gateways, |_| crate::Arrival::Server, [192, 0, 2, 1].into(), message).is_some());
    let names: [DomainName; 1] = ["mx.test".parse().expect("a name")];
    let mut cleaned = message.to_vec();
    header_fields::remove_forged(&mut cleaned, &names);
    assert!(cleaned.ends_with(&message[header::length(message)..]));
    let fields = |message: &[u8]| header::fields(&message[..header::length(message)]).count();
    assert!(fields(&cleaned) <= fields(message) || fields(message) == HEADER_FIELDS);
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn any_message_can_be_checked(
            lines in proptest::collection::vec(
                "(DKIM-Signature|ARC-Seal|ARC-Message-Signature|ARC-Authentication-Results|Authentication-Results|Received|From|X): \
                 ?(v=1; |v=spf1 |v=DMARC1; |i=1; |mx.test; |from )?[ -~é]{0,80}",
                0..12,
            ),
            body in "[a-z \r\n]{0,40}",
        ) {
            assert_sound(format!("{}\r\n\r\n{body}", lines.join("\r\n")).as_bytes());
        }

        #[test]
        fn any_spf_record_can_be_parsed(
            terms in proptest::collection::vec("[-+~?]?(a|mx|ptr|ip4|ip6|include|exists|redirect|exp|x)[:=/]?[a-z0-9.:/%{}_-]{0,20}", 0..8),
        ) {
            spf::parse_any(format!("v=spf1 {}", terms.join(" ")).as_bytes());
        }
    }
}
