//! A recall by sender does not depend on the mail of other customers.

use sterna_storage_auxiliary::trace::{Term, TracedSteps};
use sterna_storage_mail::mailstore::{Arrival, BodySource, Delivery, MailboxTarget, Quota};
use sterna_storage_types::{Flags, OperationId, QueueId};

use super::*;

const SENDER: &str = "it@phish.test";

fn traced(at: Timestamp, domain: &str) -> TracedSteps {
    let terms = vec![Term::Sender(SENDER.into()), Term::Recipient(domain.into())];
    TracedSteps { id: QueueId::new(at), steps: Vec::new(), terms }
}

#[tokio::test(flavor = "multi_thread")]
async fn mail_to_other_customer_blocks_no_recall() {
    let server = Server::with_roles().await;
    let state = &server.state;
    let now = Timestamp::now();
    let foreign: Vec<TracedSteps> = (0..10_100).map(|_| traced(now, "b.example")).collect();
    for batch in foreign.chunks(500) {
        state.logs.trace.add(batch).await.expect("stored");
    }
    let admin = server.log_in("admin@a.example").await;
    let request = json!({ "sender": SENDER });
    let (status, _) = server.call_as(&admin, Method::POST, "/recalls", request.clone()).await;
    assert_eq!(status, StatusCode::NOT_FOUND, "as if the sender had sent nothing");

    let own = traced(now.minus(std::time::Duration::from_secs(1)), "a.example");
    let address = "user@a.example".parse().expect("an address");
    let account = state.directory.account_by_address(&address).await.expect("read").expect("an account");
    let body = state.bodies.write(account.domain, b"Subject: x\r\n\r\n").await;
    let message = NewMessage {
        body: BodySource::Staged(body.expect("written")),
        local_header: Bytes::new(),
        summary: Bytes::new(),
        flags: Flags::default(),
        internal_date: now,
    };
    let delivery = Delivery {
        operation: OperationId::random(),
        account: account.id,
        target: MailboxTarget::Inbox,
        message,
        limits: Quota::default(),
        arrival: Some(Arrival {
            id: own.id,
            is_queued: false,
            quarantine: None,
            source: None,
            invitation: None,
        }),
    };
    state.mail.deliver(delivery).await.expect("delivered");
    state.logs.trace.add(&[own]).await.expect("stored");
    let messages = async || state.mail.usage(account.id).await.expect("read").messages;
    assert_eq!(messages().await, 1);
    assert_eq!(server.call_as(&admin, Method::POST, "/recalls", request).await.0, StatusCode::OK);
    assert_eq!(messages().await, 0);
}
