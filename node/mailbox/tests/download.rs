//! Reading ahead of a client that asks for single messages.

use std::time::Duration;

use sterna_gateway_net::budget::Budget;
use sterna_node_mailbox::download::{Download, Sending, WantedMessage};
use sterna_storage_mail::mailstore::Extent;
use sterna_storage_types::{MailboxKey, Uid};

use crate::TestMailbox;

const MESSAGES: u32 = 100;
const BUDGET_OCTETS: usize = 64 << 20;

struct Client {
    test: TestMailbox,
    budget: Budget,
    download: Download,
    _folder: tempfile::TempDir,
}

impl Client {
    async fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let mut test = TestMailbox::create(folder.path()).await;
        test.add(MESSAGES as usize).await;
        Self { test, budget: Budget::new(BUDGET_OCTETS), download: Download::default(), _folder: folder }
    }

    /// Returns whether the download has opened the message, which must then have the right octets.
    async fn ask(&mut self, number: u32) -> (bool, Sending) {
        let TestMailbox { store, mailbox, .. } = &self.test;
        let uid = Uid::new(number).expect("not 0");
        let neighbour = |distance: isize| {
            number.checked_add_signed(distance as i32).filter(|uid| *uid <= MESSAGES).and_then(Uid::new)
        };
        let wanted = WantedMessage { mailbox: *mailbox, uid, extent: Extent::Whole, neighbour: &neighbour };
        let (message, sending) = self.download.open(store, &self.budget, wanted).await;
        if let Some(message) = &message {
            let MailboxKey { account, mailbox } = *mailbox;
            let alone = store.read(&store.record(account, mailbox, uid).await.expect("exists")).await;
            let expected = alone.expect("opens").read_all(0..u64::MAX).await.expect("reads");
            assert_eq!(message.read_all(0..u64::MAX).await.expect("reads"), expected, "UID {number}");
        }
        (message.is_some(), sending)
    }

    fn holds_memory(&self) -> bool {
        self.budget.available_octets() < BUDGET_OCTETS
    }
}

#[tokio::test(start_paused = true)]
async fn only_rows_of_messages_are_read_ahead() {
    let mut client = Client::new().await;
    let mut opened = Vec::new();
    for number in [10, 12, 13, 13, 14, 17, 21, 22, 40, 39, 38, 35, 36, 37, 99, 100, 2, 1] {
        if client.ask(number).await.0 {
            opened.push(number);
        }
    }
    assert_eq!(opened, [13, 14, 17, 21, 22, 39, 38, 35, 37, 100, 1]);
}

#[tokio::test(start_paused = true)]
async fn paused_download_releases_its_memory() {
    let minute = Duration::from_secs(60);
    let mut client = Client::new().await;
    client.ask(1).await;
    assert!(!client.holds_memory());
    let (_, sending) = client.ask(2).await;
    tokio::time::sleep(minute).await;
    assert!(client.holds_memory(), "the message is still being sent");
    drop(sending);
    assert!(client.ask(3).await.0);
    tokio::time::sleep(minute).await;
    assert!(!client.holds_memory());
    assert!(!client.ask(4).await.0, "a person who reads slowly causes no reading ahead");
    assert!(client.ask(5).await.0 && client.holds_memory());
    client.download = Download::default();
    assert!(!client.holds_memory());
}
