//! Scripts of messages with many recipients.

use sterna_cluster_tests::server::{DOMAIN, address};
use sterna_cluster_tests::worst_cases::delivery::{adding_fields, put_script};
use sterna_cluster_tests::{needs, require};

use super::customers::{Customers, EVE};
use crate::support::mail;

#[test]
fn every_recipients_script_acts() {
    require!(needs::program("smtp-sink"));
    // The results of nine recipients fill an entry.
    const FIELDS: usize = 18;
    let names: Vec<String> = (10..21).map(|number| format!("u{number}")).chain(["ann".to_owned()]).collect();
    let customers = Customers::start(&names.iter().map(String::as_str).collect::<Vec<_>>(), "");
    let all: Vec<String> = names.iter().map(|name| address(name)).collect();
    put_script(&customers.server, DOMAIN, &adding_fields(FIELDS));
    put_script(&customers.server, &address("u20"), "require \"copy\"; redirect :copy \"friend@away.test\";");
    mail::remove_forward_notice(&customers.server, "u20");
    customers.add_group(&address("all"), &all, &[]);
    customers.submit(EVE, &[&address("all")], "through a group");
    customers.submit(EVE, &all.iter().map(String::as_str).collect::<Vec<_>>(), "to each");
    for name in &names {
        let messages = mail::messages(&customers.server, name);
        let added: Vec<usize> = messages.iter().map(|message| message.matches("X-Added:").count()).collect();
        assert_eq!(added, [FIELDS; 2], "{name}");
    }
    assert_eq!(customers.reached(), 2);
}
