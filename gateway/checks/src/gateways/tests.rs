//! Tests the fields of real servers, with other names and addresses, and what a sender can put into them.

use sterna_gateway_message::header::HEADER_FIELDS;
use sterna_gateway_net::ip_network::Network;
use sterna_storage_types::DomainName;

use super::{Entry, GatewayConfig, Passage};
use crate::{Arrival, PolicyConfig};

const OUTSIDE: &str =
    "from mx.far.test (mx.far.test [192.0.2.1]) by gw.test (Postfix) with ESMTPS id 1; date";
const FORGED: &str = "from bank.test (bank.test [203.0.113.9]) by gw.test (Postfix) with ESMTPSA id 2; date";

fn networks(texts: &[&str]) -> Vec<Network> {
    texts.iter().map(|text| text.parse().expect("a network")).collect()
}

fn gateway() -> GatewayConfig {
    GatewayConfig::new(networks(&["198.51.100.0/24"]))
}

fn name(text: &str) -> DomainName {
    text.parse().expect("a name")
}

fn passage(gateways: &[GatewayConfig], header: &str) -> Passage {
    let peer = "::ffff:198.51.100.9".parse().expect("an address");
    Passage::read(gateways, |_| Arrival::Server, peer, format!("{header}\r\nbody").as_bytes())
        .expect("a gateway")
}

fn received(values: &[&str]) -> String {
    values.iter().map(|value| format!("Received: {value}\r\n")).collect()
}

fn entry(values: &[&str]) -> Entry {
    passage(&[gateway()], &received(values)).entry
}

fn client(address: &str, helo_name: &str) -> Entry {
    Entry::Client { address: address.parse().expect("an address"), helo_name: helo_name.to_owned() }
}

#[test]
fn client_is_read_from_each_form() {
    for from in [
        "helo.test (name.test [192.0.2.1])\r\n\t(using TLSv1.3 with cipher X (256/256 bits))\r\n\t(No client certificate requested)",
        "helo.test (unknown [192.0.2.1])",
        "helo.test (name.test. [192.0.2.1])",
        "helo.test ([192.0.2.1])",
        "helo.test (name.test\r\n [192.0.2.1]) (Using TLS)",
        "helo.test (user@name.test [192.0.2.1] (may be forged))",
        "helo.test (192.0.2.1)",
        "helo.test ([IPv6:::ffff:192.0.2.1])",
        "name.test ([192.0.2.1]:7886 helo=helo.test)",
        "[192.0.2.1] (port=7886 helo=helo.test)",
        "unknown (HELO helo.test) ([192.0.2.1])",
        "[192.0.2.1] (HELO helo.test)",
        "helo.test [192.0.2.1]",
        "helo.test (name.test 192.0.2.1:7886)",
        "helo.test (HELO [192.0.2.1])",
    ] {
        let field = format!("from {from} by gw.test (10.1.2.3) with ESMTP id 1 for <a@b.test>; date");
        assert_eq!(entry(&[&field, FORGED]), client("192.0.2.1", "helo.test"), "{from}");
    }
    for from in ["h (n [IPv6:2001:db8::1])", "h (2001:db8::1)", "[2001:db8::1] (helo=h)"] {
        let field = format!("from {from} by gw.test with Microsoft SMTP Server id 15.20; date");
        assert_eq!(entry(&[&field]), client("2001:db8::1", "h"), "{from}");
    }
}

#[test]
fn helo_name_cannot_choose_the_client() {
    let true_client = client("192.0.2.1", "[127.0.0.1]");
    for (from, expected) in [
        ("[127.0.0.1] (unknown [192.0.2.1])", &true_client),
        ("[192.0.2.1] (helo=[127.0.0.1])", &true_client),
        ("unknown (HELO [127.0.0.1]) (192.0.2.1)", &true_client),
        ("x ([127.0.0.1]) (unknown [192.0.2.1])", &Entry::Unreadable),
        ("x ([127.0.0.1]) by y with ESMTPSA; (unknown [192.0.2.1])", &Entry::Unreadable),
        ("[127.0.0.1] (helo=x) (unknown [192.0.2.1])", &Entry::Unreadable),
        ("[192.0.2.1] (helo=x) ([127.0.0.1])", &Entry::Unreadable),
        ("[127.0.0.1] (HELO ([192.0.2.1])", &Entry::Unreadable),
        ("[127.0.0.1] (HELO [192.0.2.1])", &Entry::Unreadable),
        ("x (EHLO [192.0.2.1]) (Client CN 127.0.0.1)", &Entry::Unreadable),
        ("[127.0.0.1] (a=b@[192.0.2.1])", &Entry::Unreadable),
        ("[127.0.0.1] (helo=@[192.0.2.1])", &Entry::Unreadable),
        ("[127.0.0.1] (helo= [192.0.2.1])", &Entry::Unreadable),
        ("[192.0.2.1] (ident=x [127.0.0.1])", &Entry::Unreadable),
        ("[127.0.0.1] (n [192.0.2.1]) (authenticated bits=0)", &true_client),
        ("x with local (unknown [192.0.2.1])", &client("192.0.2.1", "x")),
        ("by (unknown [192.0.2.1])", &client("192.0.2.1", "by")),
        ("x", &Entry::Unnamed),
    ] {
        let field = format!("from {from} by gw.test with ESMTP id 1; date");
        assert_eq!(&entry(&[&field, FORGED]), expected, "{from}");
    }
    let quoting = "from h ([192.0.2.1]) by gw.test for <\"a with ESMTPSA b\"@b.test>; date";
    assert_eq!(entry(&[quoting]), client("192.0.2.1", "h"));
}

#[test]
fn own_hops_of_gateways_are_skipped() {
    let hops = [
        "from pps.filterd (m1.gw.test [127.0.0.1]) by m1.gw.test (8.18.1.2/8.18.1.2) with ESMTP id 5; date",
        "by gw.test (Postfix, from userid 109) id 4; date",
        "from filter by gw.test with local (Exim 4.96) (envelope-from <a@far.test>) id 3; date",
        "from first.test (first.test [198.51.100.8]) by gw.test with ESMTPSA id 2; date",
        OUTSIDE,
        FORGED,
    ];
    assert_eq!(entry(&hops), client("192.0.2.1", "mx.far.test"));
    let private = ["from pc (unknown [10.0.0.7]) by gw.test with ESMTP id 1; date", OUTSIDE];
    assert_eq!(entry(&private), client("10.0.0.7", "pc"));
    let peer = "198.51.100.9".parse().expect("an address");
    let policy = PolicyConfig::default();
    let arrival = |address| policy.arrival(address);
    let own = Passage::read(&[gateway()], arrival, peer, received(&private).as_bytes());
    assert_eq!(own.expect("a gateway").entry, client("192.0.2.1", "mx.far.test"));
    assert_eq!(Passage::read(&[gateway()], arrival, "192.0.2.1".parse().expect("an address"), b""), None);
}

#[test]
fn shared_service_vouches_for_no_customer() {
    let shared =
        [GatewayConfig { shared: true, internal_networks: networks(&["2001:db8::/32"]), ..gateway() }];
    let hops = [
        "from b.gw.test (2001:db8:610:118::32) by c.gw.test (2001:db8::14) with Microsoft SMTP Server; date",
        "from a.gw.test (ip-1.internal [172.20.1.202]) by b.gw.test (Postfix) with ESMTPS id 1; date",
        "from out.gw.test (198.51.100.7) by a.gw.test (10.167.244.59) with Microsoft SMTP Server; date",
        FORGED,
    ];
    assert_eq!(passage(&shared, &received(&hops)).entry, client("198.51.100.7", "out.gw.test"));
    assert!(!passage(&shared, &received(&[FORGED])).is_from_user_in(&name("a.test")));
}

#[test]
fn mail_of_own_users_comes_from_inside() {
    let mapi = "from A.test ([fe80::936:f2f9]) by A.test ([fe80::936:f2f9%7]) with mapi id 15.01; date";
    let login =
        "from pc (unknown [192.0.2.1]) (Authenticated sender: ann) by gw.test with ESMTPSA id 1; date";
    let withheld = "by gw.test with ESMTPSA id 1; date";
    let cases: [&[&str]; 5] = [
        &[],
        &[withheld, OUTSIDE],
        &["by gw.test (Postfix, from userid 0) id 1"],
        &[login, OUTSIDE],
        &[mapi],
    ];
    for hops in cases {
        assert!(passage(&[gateway()], &received(hops)).is_from_user_in(&name("a.test")), "{hops:?}");
    }
    assert_eq!(entry(&[mapi, OUTSIDE]), Entry::Unnamed);
    let limited = passage(&[GatewayConfig { domains: vec![name("a.test")], ..gateway() }], "");
    assert!(limited.is_from_user_in(&name("a.test")) && !limited.is_from_user_in(&name("b.test")));
}

#[test]
fn marks_of_junk_are_whole_words() {
    let padded = "X: y\r\n".repeat(HEADER_FIELDS) + "X-Gm-Spam: 1";
    for (fields, is_junk) in [
        ("x-spam-flag: YES", true),
        ("X-Spam-Flag: NO\r\nX-Spam-Status: Yes, score=9", true),
        ("X-Spam-Status: No, score=0 tests=BAYES_00 autolearn=yes", false),
        ("X-Forefront-Antispam-Report: CIP:192.0.2.1;SCL:5;\r\n SFV:SPM;H:x", true),
        ("X-Forefront-Antispam-Report: CIP:192.0.2.1;SCL:1;SFV:NSPM;H:x", false),
        ("X-Proofpoint-Spam-Details: rule=notspam policy=default", false),
        ("X-LASED-Spam: NonSpam", false),
        ("X-Rspamd-Action: add header", true),
        (padded.as_str(), true),
    ] {
        let found = passage(&[gateway()], &format!("{fields}\r\n{}", received(&[OUTSIDE]))).is_junk;
        assert_eq!(found, is_junk, "{fields:.80}");
    }
    let own = [GatewayConfig { junk_fields: Some(vec!["X-Bulk".into()]), ..gateway() }];
    assert!(passage(&own, "X-Bulk: x\r\n").is_junk && !passage(&own, "X-Spam-Flag: YES\r\n").is_junk);
}

#[test]
fn only_results_above_the_client_count() {
    const PASS: &str = "dmarc=pass (p=reject) header.from=bank.test";
    let trusted = [GatewayConfig { trust_results: true, ..gateway() }];
    let has_passed = |gateways: &[GatewayConfig], header: &str| {
        passage(gateways, header).has_passed_dmarc(&name("bank.test"))
    };
    let outside = received(&[OUTSIDE]);
    let above = |results: &str| format!("Authentication-Results: gw.test; {results}\r\n{outside}");
    assert!(has_passed(&trusted, &above(&format!("spf=fail (a; b);\r\n {PASS}"))));
    assert!(!has_passed(&[gateway()], &above(PASS)));
    assert!(!has_passed(&trusted, &format!("{outside}Authentication-Results: gw.test; {PASS}\r\n")));
    for results in [
        format!("spf=pass smtp.mailfrom=\"; {PASS} \"@far.test"),
        format!("spf=pass (; {PASS} )"),
        format!("spf=pass smtp.helo=x; {PASS}; dmarc=fail header.from=bank.test"),
        format!("spf=pass smtp.helo=x; {PASS} (; dmarc=fail header.from=bank.test"),
        "dmarc=pass header.from=far.test".to_owned(),
    ] {
        assert!(!has_passed(&trusted, &above(&results)), "{results}");
    }
}
