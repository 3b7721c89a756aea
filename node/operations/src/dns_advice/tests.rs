//! Tests the merging of SPF records. `cluster-tests/tests/admin/dns_advice.rs` tests the advice with name servers.

use super::spf::{combine, insert, is_private};

fn merged(published: &[&str], ends_in_error: bool) -> String {
    let mut terms = combine(&published.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>());
    insert(&mut terms, vec!["ip4:192.0.2.1".to_owned()], ends_in_error);
    terms.join(" ").replace("ip4:192.0.2.1", "OWN")
}

#[test]
fn merged_record_keeps_published_terms() {
    for (published, expected) in [
        (&[][..], "OWN ?all"),
        (&["v=spf1"], "OWN"),
        (&["V=SPF1  include:a.test  ~ALL exp=why.test"], "include:a.test OWN ~ALL exp=why.test"),
        (&["v=spf1 a redirect=a.test"], "a OWN redirect=a.test"),
        (
            &["v=spf1 exists:%{l=}.a.test -ip4:192.0.2.0/24 mx"],
            "exists:%{l=}.a.test OWN -ip4:192.0.2.0/24 mx",
        ),
        (&["v=spf1 ip4:192.0.2.1 a -all"], "OWN a -all"),
        (&["v=spf1 -all ip4:192.0.2.1"], "OWN -all OWN"),
        (&["v=spf1 a mx -all exp=a.test", "v=spf1 MX ptr ~all exp=b.test"], "a mx ptr OWN ~all exp=a.test"),
        (&["v=spf1 redirect=a.test", "v=spf1 a +all redirect=b.test"], "include:a.test a OWN ~all"),
    ] {
        assert_eq!(merged(published, false), expected, "{published:?}");
    }
}

#[test]
fn own_terms_precede_an_error() {
    assert_eq!(merged(&["v=spf1 include:gone.test -all"], true), "OWN include:gone.test -all");
}

#[test]
fn shared_address_space_is_private() {
    let addresses = ["100.63.255.255", "100.64.0.0", "100.127.255.255", "100.128.0.0"];
    let found = addresses.map(|address| is_private(&address.parse().expect("an address")));
    assert_eq!(found, [false, true, true, false]);
}
