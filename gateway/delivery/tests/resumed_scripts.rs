//! Scripts that run in the queue again. The worker saves the former envelope if it does not learn that the commit of
//! their results has succeeded, so the test queues an entry a second time in that state.

use sterna_gateway_delivery::deliver::envelope::{DeliveryTarget, Recipient};
use sterna_storage_directory::{FilterScript, NewAccount, NewDomain};
use sterna_storage_types::{DomainName, QueueId};

use crate::queue_run::{TestQueue, until};
use crate::server::{TIMEOUT, address};

#[tokio::test]
async fn repeated_redirect_is_archived_once() {
    let queue = TestQueue::new(1, &[]).await;
    let directory = &queue.directory;
    let other: DomainName = "other.test".parse().expect("a name");
    directory.create_domain(NewDomain::named(other.clone())).await.expect("made");
    for name in ["eve@other.test", "zoe@other.test"] {
        let new = NewAccount::at(address(name));
        directory.create_account(new, |id, domain| queue.mail.init_account(id, domain)).await.expect("made");
    }
    let archived = directory.update_domain(&other, |domain| {
        domain.journal = Some(address("ann@us.test"));
        Ok(())
    });
    archived.await.expect("changed");
    let bob = directory.account_by_login("bob@us.test").await.expect("read").expect("an account");
    let now = queue.queue.now();
    let target = DeliveryTarget::Local { account: bob.id, domain: bob.domain };
    let mut envelope = queue.envelope(Recipient::new("bob@us.test".parse().expect("valid"), target, now));
    envelope.origin.protocol = "ESMTP".into();
    envelope.unfiltered = vec![0];
    let id = QueueId::new(now);
    // Another target needs a copy of its own, and so does another message.
    for (id, to, copies) in [(id, "eve", 1), (id, "eve", 1), (id, "zoe", 2), (QueueId::new(now), "zoe", 3)] {
        let text = format!("redirect \"{to}@other.test\";");
        let script = FilterScript { name: "main".into(), text };
        directory.put_script(bob.id, &script).await.expect("stored");
        directory.activate_script(bob.id, Some("main")).await.expect("activated");
        queue.put_as(id, &envelope).await;
        until(async || queue.queue.list(None, 1).await.expect("read").is_empty()).await;
        assert_eq!(queue.in_inbox().await, copies, "after a redirect to {to}");
    }
    let text = queue.first_in_inbox().await;
    assert!(text.contains("X-Envelope-To: <eve@other.test>"), "{text}");
    assert!(queue.drain.shut_down(TIMEOUT).await);
}
