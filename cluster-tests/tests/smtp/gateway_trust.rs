//! What a gateway's fields may and may not do for a sender.

use std::net::Ipv4Addr;

use sterna_cluster_tests::dns::NameServer;
use sterna_cluster_tests::line_client::LineClient;
use sterna_cluster_tests::server::{DOMAIN, HOST_NAME, Options, Service, TestServer, address};

use crate::support::incoming::flags;
use crate::support::mail;
use crate::support::many_accounts::QUICK_LOGINS;

/// The server's domain with its boss.
const BOSS: &str = "boss@example.test";
/// The boss of another customer.
const OTHER_BOSS: &str = "boss@other.test";
/// A sender outside, whose domain has `p=reject`.
const BANK: &str = "clerk@bank.test";
/// A sender outside, whose domain has no records.
const PLAIN: &str = "bob@plain.test";
/// A client in the SPF records of all domains.
const TRUE_CLIENT: &str = "h (unknown [192.0.2.1])";

/// A server with two customers, a block list with 203.0.113.66, and a gateway at 127.0.0.9.
struct Site {
    server: TestServer,
    /// The cases that have ended in the wrong folder.
    wrong: Vec<String>,
    junk: usize,
    names: NameServer,
}

impl Site {
    fn start(gateway: &str) -> Self {
        let names = NameServer::start();
        for domain in [DOMAIN, "other.test", "news.other.test", "bank.test"] {
            names.add_text(domain, "v=spf1 ip4:192.0.2.1 ip4:198.51.100.1 ip4:127.0.0.9 -all");
            names.add_text(&format!("_dmarc.{domain}"), "v=DMARC1; p=reject");
        }
        names.add_address(HOST_NAME, [198, 51, 100, 1].into());
        for listed in ["2.0.0.127", "66.113.0.203"] {
            names.add_address(&format!("{listed}.list.test"), Ipv4Addr::new(127, 0, 0, 2));
        }
        let settings = format!(
            "{QUICK_LOGINS}[policy]\nunknown_sender_score = 0\n\
             [[policy.dnsbl]]\nzone = \"list.test\"\nlisted = [\"127.0.0.2\"]\nscore = 5\n\
             [[policy.gateway]]\nnetworks = [\"127.0.0.9\"]\n{gateway}"
        );
        let options = Options { name_server: Some(names.address()), settings, ..Options::default() };
        let server = TestServer::start_with(&["ann"], &options);
        server.cli(&["domain", "add", "other.test"]);
        Self { server, wrong: Vec::new(), junk: 0, names }
    }

    /// Sends a message through the gateway, and notes if it does not end in `folder`.
    fn expect(&mut self, folder: &str, sender: &str, fields: &str) {
        let gateway = Ipv4Addr::new(127, 0, 0, 9);
        let mut wire = mail::greet_over(LineClient::connect_from(gateway, self.server.port(Service::Mx)));
        wire.ask(&format!("MAIL FROM:<{sender}>"), "250");
        wire.ask(&format!("RCPT TO:<{}>", address("ann")), "250");
        wire.ask("DATA", "354");
        wire.ask(&format!("{fields}From: {sender}\r\nSubject: x\r\n\r\nHello.\r\n."), "250");
        mail::wait_for_empty_queue(&self.server);
        let junk = flags(&self.server, "ann", "Junk").len();
        if (junk > self.junk) != (folder == "Junk") {
            self.wrong.push(format!("not in {folder}: {sender} with {:.300}", fields.replace("\r\n", " | ")));
        }
        self.junk = junk;
    }

    fn finish(self) {
        assert!(self.wrong.is_empty(), "{}", self.wrong.join("\n"));
    }
}

fn received(from: &str, by: &str) -> String {
    format!("Received: from {from}\r\n\tby {by} id 4F2; Sat, 2 Jan 2027 10:00:00 +0000\r\n")
}

fn hop(from: &str) -> String {
    received(from, "gw.test (Postfix) with ESMTP")
}

fn login(client: &str) -> String {
    received(&format!("pc (unknown [{client}])"), "gw.test (Postfix) with ESMTPSA")
}

#[test]
fn no_field_below_a_login_confirms() {
    let mut site = Site::start("trust_results = true\n[[policy.gateway]]\nnetworks = [\"203.0.113.9\"]\n");
    // Unlike the gateway's address, the forged one is in this record.
    site.names.add_text("shop.test", "v=spf1 ip4:192.0.2.1 -all");
    site.names.add_text("_dmarc.shop.test", "v=DMARC1; p=reject");
    let results = "Authentication-Results: gw.test; dmarc=pass header.from=shop.test\r\n";
    site.expect("INBOX", "a@shop.test", &hop(TRUE_CLIENT));
    for client in ["10.0.0.7", "127.0.0.1", "203.0.113.9"] {
        site.expect("Junk", "a@shop.test", &(login(client) + &hop(TRUE_CLIENT)));
        site.expect("Junk", "a@shop.test", &(login(client) + results + &hop("h (unknown [203.0.113.7])")));
        site.expect("INBOX", BOSS, &login(client));
    }
    // A relay that logs in does not turn its clients into users, or hide them from block lists.
    for relay in ["10.0.0.7", "127.0.0.1", "203.0.113.9"] {
        site.expect("Junk", BOSS, &(login(relay) + &hop("h (unknown [203.0.113.7])")));
        site.expect("Junk", PLAIN, &(login(relay) + &hop("h (unknown [203.0.113.66])")));
    }
    // A webmail that logs in names its user's browser.
    let browser = received("[203.0.113.7]", "webmail.test with HTTP");
    site.expect("INBOX", BOSS, &(login("127.0.0.1") + &browser));
    site.finish();
}

#[test]
fn private_address_behind_gateway_is_no_colleague() {
    let mut site = Site::start("internal_networks = [\"10.0.0.8\"]\n");
    let guest = hop("pc (unknown [10.0.0.7])");
    for forged in [String::new(), login("203.0.113.7"), hop(TRUE_CLIENT)] {
        site.expect("Junk", BOSS, &(guest.clone() + &forged));
    }
    site.expect("Junk", "boss@news.other.test", &(guest.clone() + &hop(TRUE_CLIENT)));
    site.expect("Junk", BOSS, &(login("10.0.0.8") + &guest));
    site.expect("INBOX", BOSS, &(login("127.0.0.1") + &received("[10.0.0.7]", "webmail.test with HTTP")));
    // It may be a relay for outside mail.
    site.expect("INBOX", BANK, &(guest + &hop(TRUE_CLIENT)));
    site.expect("INBOX", BOSS, &hop("printer (unknown [10.0.0.8])"));
    // Nor is its envelope sender confirmed, under another author.
    let [accept, junk] = [format!("accept sender {DOMAIN}"), "junk header Subject".to_owned()];
    site.server.cli(&["domain", "set", DOMAIN, "--rule", &accept, "--rule", &junk]);
    let forged = hop("pc (unknown [10.0.0.7])") + &hop(TRUE_CLIENT);
    site.expect("Junk", BOSS, &format!("{forged}From: {PLAIN}\r\nSubject: x\r\n\r\n"));
    site.finish();
}

#[test]
fn gateway_with_domains_confirms_no_other_customer() {
    let mut site = Site::start(&format!(
        "domains = [\"{DOMAIN}\"]\ntrust_results = true\n[[policy.gateway]]\nnetworks = [\"203.0.113.9\"]\n"
    ));
    let results = "Authentication-Results: gw.test; dmarc=pass header.from=other.test\r\n";
    for fields in [
        login("10.0.0.7") + &hop(TRUE_CLIENT),
        login("203.0.113.7"),
        hop(TRUE_CLIENT),
        hop("pc (unknown [10.0.0.7])") + &hop(TRUE_CLIENT),
        "Received: by gw.test (Postfix, from userid 33) id 1; date\r\n".to_owned() + &hop(TRUE_CLIENT),
        hop("second (unknown [203.0.113.9])") + &login("203.0.113.7"),
        results.to_owned() + &hop("h (unknown [203.0.113.7])"),
    ] {
        site.expect("Junk", OTHER_BOSS, &fields);
    }
    site.expect("Junk", "boss@news.other.test", &hop(TRUE_CLIENT));
    site.expect("INBOX", BOSS, &login("10.0.0.7"));
    site.expect("INBOX", BOSS, &hop(TRUE_CLIENT));
    site.expect("INBOX", BANK, &hop(TRUE_CLIENT));
    site.finish();
}

#[test]
fn greeting_does_not_switch_off_block_lists() {
    let mut site = Site::start("");
    let long = "x ".repeat(400) + "\r\n\t";
    for helo in ["h", "by", "BY", "a by b", "x ([192.0.2.1])", "x (", &long.repeat(6)] {
        site.expect("Junk", PLAIN, &hop(&format!("{helo} (unknown [203.0.113.66])")));
    }
    let quoting = "gw.test with esmtp (envelope-from <\"a by b\"@plain.test>)";
    site.expect("Junk", PLAIN, &received("[203.0.113.66] (helo=h)", quoting));
    site.expect("INBOX", PLAIN, &hop("by (unknown [203.0.113.7])"));
    // No sender can make a gateway withhold the address.
    site.expect("INBOX", PLAIN, &hop("h"));
    site.finish();
}

#[test]
fn field_with_two_readings_makes_no_colleague() {
    let mut site = Site::start("");
    for from in [
        "[127.0.0.1] (HELO [198.51.100.7])",
        "[10.0.0.7] (EHLO [198.51.100.7])",
        "[192.0.2.1] (HELO [198.51.100.7])",
        "[127.0.0.1] (a=b@[198.51.100.7])",
        "[127.0.0.1] (helo=@[198.51.100.7])",
    ] {
        site.expect("Junk", BOSS, &hop(from));
    }
    // Mail that this system has relayed must not fall back to its address, which is in the SPF record.
    let returned = hop(&format!("{HOST_NAME} (unknown [198.51.100.1])"));
    for helo in ["by", "a by b"] {
        site.expect("Junk", BOSS, &(returned.clone() + &hop(&format!("{helo} (unknown [203.0.113.7])"))));
    }
    site.expect("INBOX", BOSS, &hop("unknown (HELO [10.0.0.7]) (192.0.2.1)"));
    site.expect("INBOX", BOSS, &received("[10.0.0.7] (unknown [203.0.113.7])", "gw.test with ESMTPSA"));
    site.finish();
}

#[test]
fn machine_in_azure_is_not_internal() {
    let manual = include_str!("../../../docs/admin/gateways.md");
    let advised = manual.lines().find(|line| line.starts_with("internal_networks")).expect("an example");
    for networks in [advised, "internal_networks = [\"2603:1000::/24\"]"] {
        let mut site = Site::start(&format!("shared = true\n{networks}\n"));
        let from = |client: &str| {
            received(&format!("h ({client})"), "a.prod.outlook.com with Microsoft SMTP Server")
        };
        site.expect("Junk", BANK, &(from("2603:1020:200::7") + &hop(TRUE_CLIENT)));
        let own = ["2603:10b6:610:11d::12", "2603:10a6:20b:219::29", "2603:1096:101:e3::16"].map(from);
        site.expect("INBOX", BANK, &(own.concat() + &from("192.0.2.1")));
        site.finish();
    }
}

/// The start of each product's `by` clause, and its mark.
const PRODUCTS: [(&str, &str); 7] = [
    ("gw.test (Postfix)", "X-Spam-Flag: YES"),
    ("a.mail.protection.outlook.com", "X-Forefront-Antispam-Report: SCL:5;SFV:SPM;H:x"),
    ("mx.google.com", "X-Gm-Spam: 1"),
    ("mx0a-1.pphosted.com", "X-Proofpoint-Spam-Details: rule=spam policy=default"),
    ("relay.mimecast.com", "X-Mimecast-Spam-Signature: yes"),
    ("mx-01.hydra.sophos.com", "X-LASED-Spam: Spam"),
    ("barracuda.gw.test", "X-Barracuda-Spam-Status: Yes, SCORE=9"),
];

#[test]
fn only_marks_of_the_gateways_product_count() {
    let mut site = Site::start("");
    // The list's server is behind a filter of its own.
    let list = "us-smtp-delivery-1.mimecast.com (us-smtp-delivery-1.mimecast.com [192.0.2.1])";
    for (by, mark) in PRODUCTS {
        let own = received(list, &format!("{by} with ESMTP"));
        let others =
            PRODUCTS.map(|(other, mark)| if other == by { String::new() } else { format!("{mark}\r\n") });
        site.expect("INBOX", BANK, &(own.clone() + &others.concat()));
        site.expect("Junk", BANK, &format!("{own}{mark}\r\n"));
        site.expect("Junk", BANK, &format!("{mark}\r\n{}", hop(list)));
    }
    site.expect("Junk", BANK, &format!("X-ASG-Debug-ID: 1\r\n{}X-Barracuda-Spam-Status: Yes\r\n", hop(list)));
    let filter = hop("pps.filterd (gw.test [127.0.0.1])");
    site.expect("Junk", BANK, &format!("{filter}{}X-Proofpoint-Spam-Details: rule=spam\r\n", hop(list)));
    site.finish();
}

#[test]
fn score_of_proxmox_marks_junk() {
    let level = |level: u8| {
        let hops = ["pmg.test (localhost [127.0.0.1])", TRUE_CLIENT];
        let hops = hops.map(|from| received(from, "pmg.test (Proxmox) with ESMTP")).concat();
        format!(
            "{hops}X-SPAM-LEVEL: Spam detection results:  {level}\r\n\tBAYES_99 3.5 Bayes spam probability\r\n"
        )
    };
    for (gateway, good, junk) in [("", 2, 3), ("junk_fields = [\"X-SPAM-LEVEL: results: >=5\"]\n", 4, 12)] {
        let mut site = Site::start(gateway);
        site.expect("INBOX", BANK, &level(good));
        site.expect("Junk", BANK, &level(junk));
        site.finish();
    }
}
