//! Deliveries to servers that announce limits (RFC 9422).

use super::*;

/// Sends each message to one server, which defers `later@`. Returns what the server has seen: `|` for a
/// connection, `M` for MAIL, and the first letter of each recipient.
async fn dialogue(offers: &'static [&'static str], messages: &[&[&str]]) -> String {
    let port = free_port().await;
    let (outbound, _zone) = outbound(port, &["x MX 10 host", "y MX 10 host", "host A 127.0.1.2"]).await;
    let recipients = &[("later", "451 4.7.1 greylisted")];
    let seen = server(at(2, port), Answers { offers, recipients, ..Answers::default() }).await;
    for recipients in messages {
        let expected =
            recipients.iter().map(|one| if one.starts_with("later") { "4.7.1" } else { "host.test" });
        assert_eq!(run(&outbound, recipients).await, expected.collect::<Vec<_>>());
    }
    let letter = |line: &String| match line.get(..4)? {
        "(con" => Some('|'),
        "MAIL" => Some('M'),
        _ => line.strip_prefix("RCPT TO:<")?.chars().next(),
    };
    seen.lock().iter().filter_map(letter).collect()
}

#[tokio::test]
async fn announced_recipient_limit_splits_transactions() {
    let recipients = ["later1@x.test", "later2@x.test", "a@x.test", "b@x.test", "c@x.test"];
    assert_eq!(dialogue(&["PIPELINING", "LIMITS RCPTMAX=2"], &[&recipients]).await, "|MllMabMc");
}

#[tokio::test]
async fn announced_transaction_limit_opens_new_connections() {
    let messages: [&[&str]; 3] = [&["later@x.test", "a@x.test", "b@x.test"], &["c@x.test"], &["d@x.test"]];
    assert_eq!(dialogue(&["LIMITS MAILMAX=2 RCPTMAX=1"], &messages).await, "|MlMa|MbMc|Md");
}

#[tokio::test]
async fn announced_domain_limit_holds_for_whole_session() {
    let messages: [&[&str]; 3] = [&["a@x.test", "b@y.test", "c@x.test"], &["d@y.test"], &["e@x.test"]];
    assert_eq!(dialogue(&["LIMITS RCPTDOMAINMAX=1"], &messages).await, "|Mac|MbMd|Me");
}
