//! Shares, encryption, and the deletion of accounts.

use sterna_storage_mail::mailstore::{AclChange, Grantee, Rights, RightsChange};
use sterna_storage_types::{AccountId, ClusterKey, Error, Result};

use super::{Region, UNLIMITED, change, read, settings};
use crate::{GroupwareStore, Memory};

impl Region {
    pub(super) async fn share(&self, grantee: Grantee, letters: &str) -> Result<()> {
        let rights = RightsChange::Replace(letters.parse().unwrap());
        let entry = AclChange { grantee, is_negative: false, rights };
        change!(self, self.ann, |home| home.change_acl(self.calendar, &[entry]).await)
    }

    pub(super) async fn rights_of(&self, user: AccountId) -> String {
        read!(self, self.ann, |home| home.rights_of(user).await).unwrap().on(self.calendar).to_string()
    }

    /// Stores something in most tables.
    async fn fill(&self) {
        self.put("secret", "secret").await;
        self.delete(&self.put("secret too", "secret").await).await;
        self.create("secret").await;
        self.add_task("secret").await;
        let memory = Memory { details: b"secret".to_vec(), ..Memory::default() };
        let properties = settings("secret").properties;
        let filled = change!(self, self.ann, |home| {
            home.set_sharee_properties(AccountId(99), self.calendar, &properties).await?;
            assert_eq!(home.sharee_properties().await?, [(AccountId(99), self.calendar, properties.clone())]);
            home.remember("secret", &memory).await
        });
        filled.unwrap();
    }
}

#[tokio::test]
async fn share_of_calendar_opens_no_mail() {
    let region = Region::new().await;
    let bob = region.account("bob@a.example").await;
    let eve = region.account("eve@b.example").await;
    assert!(matches!(region.share(Grantee::Account(eve), "lr").await, Err(Error::Denied(_))));
    region.share(Grantee::Domain, "l").await.unwrap();
    region.share(Grantee::Account(bob), "r").await.unwrap();
    assert_eq!([region.rights_of(bob).await, region.rights_of(eve).await], ["lr", ""]);
    assert_eq!(region.mail.accounts_sharing_collections(bob).await.unwrap(), [region.ann]);
    assert_eq!(region.mail.accounts_shared_with(bob).await.unwrap(), []);
    let all = AclChange {
        grantee: Grantee::Account(bob),
        is_negative: false,
        rights: RightsChange::Add(Rights::ALL),
    };
    region.mail.change_all_acls(region.ann, all).await.unwrap();
    assert_eq!(region.rights_of(bob).await, "lr");
}

#[tokio::test]
async fn ended_shares_return_with_no_undelete() {
    let region = Region::new().await;
    let Region { ann, calendar, directory, mail, .. } = &region;
    let bob = region.account("bob@a.example").await;
    region.share(Grantee::Account(bob), "lr").await.unwrap();
    directory.close_account(bob).await.unwrap();
    mail.settle_account(directory, bob).await.unwrap();
    let closed = directory.restorable_account(&"bob@a.example".parse().unwrap(), None).await.unwrap();
    directory.reopen_account(&closed).await.unwrap();
    mail.settle_account(directory, bob).await.unwrap();
    assert_eq!(region.rights_of(bob).await, "");

    region.share(Grantee::Account(bob), "lr").await.unwrap();
    change!(region, *ann, |home| home.delete_collection(*calendar).await).unwrap();
    change!(region, *ann, |home| home.undelete_collection(*calendar, UNLIMITED).await).unwrap();
    assert_eq!(region.rights_of(bob).await, "");
}

#[tokio::test]
async fn move_to_other_domain_ends_domain_share() {
    let region = Region::new().await;
    let eve = region.account("eve@b.example").await;
    region.put("a", "text").await;
    region.share(Grantee::Domain, "lr").await.unwrap();
    let [from, to] = ["ann@a.example", "ann@b.example"].map(|address| address.parse().unwrap());
    region.directory.rename_account(&from, &to).await.unwrap();
    region.mail.settle_account(&region.directory, region.ann).await.unwrap();
    assert_eq!(
        (region.rights_of(eve).await.as_str(), region.texts().await),
        ("", vec!["work/a=text".to_owned()])
    );
    let domain = region.mail.retained_domain(eve).await.unwrap().unwrap();
    assert_eq!(region.mail.domain_usage(domain).await.unwrap(), 4);
}

#[tokio::test]
async fn data_is_encrypted_and_follows_rotation() {
    let mut region = Region::new().await;
    region.fill().await;
    for (key, value) in region.pairs().await {
        assert!(![&key[..], &value].concat().windows(6).any(|word| word == b"secret"), "{key:?}");
    }
    region.key.adopt(&region.key.rotated().unwrap(), || Ok(())).unwrap();
    assert_eq!([region.store.renew_keys().await.unwrap(), region.store.renew_keys().await.unwrap()], [1, 0]);
    region.put("new", "text").await;
    // The newest key alone decrypts everything.
    let newest = [&[7; 32][..], region.key.newest().expose()].concat();
    region.store = GroupwareStore::new(region.mail.clone(), ClusterKey::from_octets(&newest).unwrap());
    assert_eq!(region.texts().await, ["work/new=text", "work/secret=secret"]);
}

#[tokio::test]
async fn purge_of_account_leaves_nothing() {
    let region = Region::new().await;
    let bob = region.account("bob@a.example").await;
    region.fill().await;
    region.share(Grantee::Account(bob), "lr").await.unwrap();
    region.mail.delete_account(region.ann).await.unwrap();
    region.store.delete_keys(region.ann).await.unwrap();
    region.mail.run_due_tasks(region.database.now().await.unwrap()).await.unwrap();
    assert_eq!(region.filled_tables().await, ["GROUPWARE_PURGES", "SCHEDULING_LANES"]);
    assert_eq!(region.claim().await, None);
    region.purge_after(420).await;
    assert_eq!(region.filled_tables().await, [""; 0]);
    assert_eq!(region.mail.accounts_sharing_collections(bob).await.unwrap(), []);
}
