//! Access control lists: inheritance, the index of grants, deletion, and copies between accounts.

use sterna_storage_kv::KeyRange;
use sterna_storage_types::Error;

use super::*;
use crate::mailstore::AclChange;

const BOB: AccountId = AccountId(8);
const EVE: AccountId = AccountId(9);

fn rights(letters: &str) -> Rights {
    letters.parse().expect("valid")
}

impl Fixture {
    /// Adds a second account in the same domain, and a third account in another domain.
    async fn with_others() -> Self {
        let config = MailStoreConfig { shares_across_domains: true, ..config() };
        let fixture = Self::over(Database::new(MemoryEngine::new()), config).await;
        fixture.store.add_accounts(&[(BOB, DOMAIN), (EVE, DomainId(4))]).await.expect("creates");
        fixture
    }

    async fn share(&self, mailbox: &str, grantee: Grantee, letters: &str) {
        let change = RightsChange::Replace(rights(letters));
        self.store
            .change_acl(ACCOUNT, &named(mailbox), AclChange { grantee, is_negative: false, rights: change })
            .await
            .expect("shares");
    }

    async fn rights_of(&self, user: AccountId, mailbox: &str) -> String {
        self.store.rights(user, ACCOUNT, &named(mailbox)).await.expect("reads").to_string()
    }

    /// Returns the names of the mailboxes that are shared with the user.
    async fn seen_by(&self, user: AccountId) -> Vec<String> {
        let mut names = Vec::new();
        for account in self.store.accounts_shared_with(user).await.expect("lists") {
            let shared = self.store.mailboxes_shared_with(user, account, usize::MAX).await.expect("lists");
            names.extend(shared.iter().flatten().map(|shared| shared.mailbox.name.to_string()));
        }
        names
    }

    async fn keys_of_sharing(&self) -> usize {
        let mut tx = self.db.begin();
        let mut found = 0;
        // What restricts a restore stays.
        let index = KeyRange::new(bytes::Bytes::from_static(b"h"), bytes::Bytes::from_static(b"h\x05"));
        for range in [KeyRange::prefix(b"L"), index] {
            found += tx.range(range, Default::default()).collect().await.expect("reads").len();
        }
        found
    }
}

#[tokio::test]
async fn inferior_mailboxes_inherit_rights() {
    let fixture = Fixture::with_others().await;
    fixture.store.create_mailbox(ACCOUNT, &named("INBOX/a/b"), None).await.expect("creates");
    fixture.share("INBOX", Grantee::Account(BOB), "lr").await;
    assert_eq!(fixture.rights_of(BOB, "INBOX/a/b").await, "lr");
    assert_eq!(fixture.rights_of(BOB, "Sent").await, "");
    assert_eq!(fixture.rights_of(ACCOUNT, "Sent").await, Rights::ALL.to_string());
    assert_eq!(fixture.seen_by(BOB).await, ["INBOX", "INBOX/a", "INBOX/a/b"]);
    fixture.share("INBOX/a", Grantee::Domain, "l").await;
    assert_eq!((fixture.rights_of(BOB, "INBOX/a/b").await, fixture.rights_of(EVE, "INBOX/a").await).0, "lr");
    assert_eq!(fixture.rights_of(EVE, "INBOX/a").await, "", "EVE is in another domain");
    fixture.share("INBOX", Grantee::Account(BOB), "").await;
    assert_eq!(fixture.seen_by(BOB).await, ["INBOX/a", "INBOX/a/b"], "the mailbox has a list of its own");
    assert_eq!(fixture.rights_of(BOB, "INBOX/a/b").await, "l", "only the domain's entry is left");
}

#[tokio::test]
async fn whole_account_is_shared_and_withdrawn() {
    let fixture = Fixture::with_others().await;
    fixture.share("Sent", Grantee::Account(EVE), "lr").await;
    let change = async |letters| {
        let change = AclChange {
            grantee: Grantee::Account(BOB),
            is_negative: false,
            rights: RightsChange::Replace(rights(letters)),
        };
        fixture.store.change_all_acls(ACCOUNT, change).await.expect("shares");
    };
    let revision = fixture.store.acl_revision(ACCOUNT).await.expect("reads");
    change("lrp").await;
    assert_eq!(
        (fixture.rights_of(BOB, "Sent").await, fixture.rights_of(BOB, "INBOX").await),
        ("lrp".into(), "lrp".into())
    );
    assert_eq!(fixture.rights_of(BOB, "Not/yet/there").await, "lrp");
    assert!(fixture.store.acl_revision(ACCOUNT).await.expect("reads") > revision);
    change("").await;
    assert!(fixture.seen_by(BOB).await.is_empty());
    assert_eq!(fixture.seen_by(EVE).await, ["Sent"]);
}

#[tokio::test]
async fn moved_mailboxes_keep_their_rights() {
    let fixture = Fixture::with_others().await;
    for name in ["Open", "Open/a", "Secret", "Secret/b", "Gone/c"] {
        let _ = fixture.store.create_mailbox(ACCOUNT, &named(name), None).await;
    }
    fixture.share("Open", Grantee::Account(BOB), "lr").await;
    let rename = async |from, to| fixture.store.rename_mailbox(ACCOUNT, &named(from), &named(to)).await;
    rename("Secret", "Open/Secret").await.expect("renames");
    assert_eq!(fixture.rights_of(BOB, "Open/Secret/b").await, "");
    rename("Open/a", "a").await.expect("renames");
    assert_eq!(fixture.rights_of(BOB, "a").await, "lr");
    fixture.store.delete_mailbox(ACCOUNT, &named("Gone")).await.expect("deletes");
    rename("Open", "Gone").await.expect("renames");
    assert_eq!(
        (fixture.rights_of(BOB, "Gone").await, fixture.rights_of(BOB, "Gone/c").await),
        ("lr".into(), "".into())
    );
    fixture.share("INBOX", Grantee::Account(BOB), "l").await;
    rename("INBOX", "Gone/Old").await.expect("renames");
    assert_eq!(
        (fixture.rights_of(BOB, "INBOX").await, fixture.rights_of(BOB, "Gone/Old").await),
        ("l".into(), "l".into())
    );
}

#[tokio::test]
async fn others_rename_only_with_rights_on_whole_tree() {
    let fixture = Fixture::with_others().await;
    fixture.store.create_mailbox(ACCOUNT, &named("INBOX/a/b"), None).await.expect("creates");
    fixture.share("INBOX", Grantee::Account(BOB), "lkx").await;
    fixture.share("INBOX/a/b", Grantee::Account(BOB), "l").await;
    let rename = async |to: &str| {
        let from = named("INBOX/a");
        let to = named(to);
        fixture.store.rename_mailbox_for(BOB, ACCOUNT, &from, &to).await
    };
    assert!(matches!(rename("INBOX/c").await, Err(Error::Denied(_))));
    fixture.share("INBOX/a/b", Grantee::Account(BOB), "lx").await;
    assert!(matches!(rename("c").await, Err(Error::Denied(_))), "BOB lacks `k` at the top level");
    rename("INBOX/c").await.expect("renames");
    assert_eq!(fixture.rights_of(BOB, "INBOX/c/b").await, "lx");
}

#[tokio::test]
async fn deletion_removes_grants() {
    let fixture = Fixture::with_others().await;
    fixture.store.create_mailbox(ACCOUNT, &named("Shared"), None).await.expect("creates");
    for name in ["Shared", "INBOX"] {
        fixture.share(name, Grantee::Account(BOB), "lr").await;
        fixture.share(name, Grantee::Domain, "l").await;
    }
    fixture.store.delete_mailbox(ACCOUNT, &named("Shared")).await.expect("deletes");
    assert_eq!(
        fixture.keys_of_sharing().await,
        8,
        "a list, two revisions, two grants, two notifications, their count"
    );
    fixture.store.delete_account(BOB).await.expect("deletes");
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    let acl = fixture.store.acl(ACCOUNT, Some(&MailboxName::inbox())).await.expect("reads");
    assert_eq!(acl.entries().len(), 1);
    fixture.store.delete_account(ACCOUNT).await.expect("deletes");
    assert!(fixture.seen_by(EVE).await.is_empty());
    fixture.store.run_due_tasks(Timestamp::now()).await.expect("works");
    assert_eq!(fixture.keys_of_sharing().await, 1, "the revision of the domain");
}

#[tokio::test]
async fn repair_restores_lost_grants() {
    let fixture = Fixture::with_others().await;
    fixture.share("INBOX", Grantee::Account(BOB), "lr").await;
    fixture.share("INBOX", Grantee::Account(EVE), "lr").await;
    fixture.db.clear_range_in_batches(KeyRange::prefix(b"h")).await.expect("clears");
    assert!(fixture.seen_by(BOB).await.is_empty());
    assert_eq!(fixture.store.repair_acls(ACCOUNT, &[EVE].into()).await.expect("repairs"), 1);
    assert_eq!(
        (fixture.seen_by(BOB).await, fixture.seen_by(EVE).await),
        (vec!["INBOX".to_owned()], Vec::new())
    );
}

#[tokio::test]
async fn grants_of_one_user_are_limited() {
    let fixture = Fixture::with_others().await;
    for user in [BOB, EVE] {
        fixture.store.use_up_grants(user, ACCOUNT).await;
        let change = AclChange {
            grantee: Grantee::Account(user),
            is_negative: false,
            rights: RightsChange::Add(Rights::READ),
        };
        let shared = fixture.store.change_acl(ACCOUNT, &named("INBOX"), change).await;
        assert!(matches!(shared, Err(Error::TooLarge(_))), "{shared:?}");
    }
}

#[tokio::test]
async fn other_domains_cannot_use_up_grants() {
    let fixture = Fixture::with_others().await;
    fixture.store.use_up_grants(BOB, EVE).await;
    fixture.share("INBOX", Grantee::Account(BOB), "lr").await;
    assert_eq!(fixture.rights_of(BOB, "INBOX").await, "lr");
}

#[tokio::test]
async fn earlier_share_with_other_domain_only_shrinks() {
    let fixture = Fixture::with_others().await;
    fixture.share("INBOX", Grantee::Account(EVE), "lrs").await;
    let store = MailStore::new(fixture.db.clone(), fixture.bodies.clone(), config());
    let change = async |mailbox: &str, is_negative, letters| {
        let change = AclChange {
            grantee: Grantee::Account(EVE),
            is_negative,
            rights: RightsChange::Replace(rights(letters)),
        };
        store.change_acl(ACCOUNT, &named(mailbox), change).await
    };
    let to_all = store.change_all_acls(
        ACCOUNT,
        AclChange {
            grantee: Grantee::Account(EVE),
            is_negative: false,
            rights: RightsChange::Add(Rights::READ),
        },
    );
    for refused in [
        to_all.await,
        change("INBOX", false, "lrsw").await,
        change("Sent", false, "l").await,
        change("Sent", true, "l").await,
    ] {
        assert!(matches!(refused, Err(Error::Denied(_))), "{refused:?}");
    }
    assert_eq!(store.rights(EVE, ACCOUNT, &named("INBOX")).await.expect("reads"), rights("lrs"));
    change("INBOX", false, "lr").await.expect("reduces");
    change("INBOX", false, "").await.expect("removes");
    assert!(fixture.seen_by(EVE).await.is_empty());
}

#[tokio::test]
async fn messages_move_between_accounts_and_domains() {
    let fixture = Fixture::with_others().await;
    fixture.append(fixture.inbox, 3, &Flags::system(&[SystemFlag::Seen, SystemFlag::Flagged])).await;
    let from = mailbox_key(fixture.inbox);
    for account in [BOB, EVE] {
        let mailbox = fixture.store.mailbox(account, &MailboxName::inbox()).await.expect("exists").id;
        let mailbox = MailboxKey { account, mailbox };
        let to = |octets| CopyTarget {
            mailbox,
            flags: rights("s").flags(Rights::ALL),
            limits: Quota { account_octets: Some(octets), domain_octets: None },
        };
        let copied = fixture.store.copy_to(from, to(1_000), &uids(&[1, 9])).await.expect("copies");
        assert_eq!((copied.source, copied.target), (vec![uid(1)], vec![uid(1)]));
        for refused in [
            fixture.store.copy_to(from, to(50), &UidSet::all()).await,
            fixture.store.move_to(from, to(50), &UidSet::all()).await,
        ] {
            assert!(matches!(refused, Err(Error::OverQuota(_))), "{refused:?}");
        }
        let moved =
            fixture.store.move_to(from, to(1_000), &uids(&[if account == BOB { 2 } else { 3 }])).await;
        assert_eq!(moved.expect("moves").target, [uid(2)]);
        let record = fixture.store.record(account, mailbox.mailbox, uid(2)).await.expect("exists");
        assert_eq!(record.flags, seen());
        let message = fixture.store.read(&record).await.expect("opens");
        let text = message.read_all(0..message.len()).await.expect("reads");
        assert!(text.ends_with(if account == BOB { b"message 1" } else { b"message 2" }), "{text:?}");
    }
    fixture.bodies.erase_domain_key(DOMAIN).await.expect("erases");
    let eve = fixture.store.mailbox(EVE, &MailboxName::inbox()).await.expect("exists").id;
    let record = fixture.store.record(EVE, eve, uid(1)).await.expect("exists");
    assert!(fixture.store.read(&record).await.is_ok(), "the copy uses the target domain's key");
    let octets = async |account| fixture.store.usage(account).await.expect("reads").octets;
    let in_domain = octets(ACCOUNT).await + octets(BOB).await;
    assert_eq!(fixture.store.domain_usage(DOMAIN).await.expect("reads"), in_domain);
    assert_eq!(fixture.store.domain_usage(DomainId(4)).await.expect("reads"), octets(EVE).await);
}
