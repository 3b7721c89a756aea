//! Tests that renaming an account updates its app passwords and the groups that contain it.

use sterna_storage_types::{Error, Timestamp};

use super::fixture::*;
use crate::groups::group::set_members;
use crate::groups::group_members::GROUP_MEMBERS;
use crate::{AppPassword, MemberToken, NewGroup, Restrictions};

/// Creates Ann's account, and a group with one member.
async fn with_member(member: &str) -> Directory {
    let directory = two_domains().await;
    account(&directory, "ann@a.example").await;
    let dev = address("dev@b.example");
    let owners = addresses(&["boss@b.example"]);
    directory.create_group(NewGroup { address: dev.clone(), is_list: true, owners }).await.expect("created");
    directory.add_group_members(&dev, &addresses(&[member])).await.expect("added");
    directory
}

async fn members(directory: &Directory) -> Vec<Address> {
    let group = directory.existing_group(&address("dev@b.example")).await.expect("exists");
    let page = directory.group_members(&group, None, 9).await.expect("reads");
    page.items.into_iter().map(|member| member.address).collect()
}

#[tokio::test]
async fn alias_is_no_interrupted_rename() {
    let directory = with_member("sales@a.example").await;
    alias(&directory, "sales@a.example", &["ann@a.example"]).await;
    let renamed = directory.rename_account(&address("sales@a.example"), &address("ann@a.example")).await;
    assert!(matches!(renamed, Err(Error::NotFound(_))), "{renamed:?}");
    assert_eq!(members(&directory).await, addresses(&["sales@a.example"]));
}

#[tokio::test]
async fn rename_replaces_member_of_full_group() {
    let directory = with_member("ann@a.example").await;
    let dev = address("dev@b.example");
    let full = GROUP_MEMBERS as u32;
    let group = directory.existing_group(&dev).await.expect("exists");
    let fill = directory.shared.database.run(async |tx| set_members(tx, &group, full).await);
    fill.await.expect("written");
    directory.rename_account(&address("ann@a.example"), &address("anna@a.example")).await.expect("renamed");
    assert_eq!(members(&directory).await, addresses(&["anna@a.example"]));
    assert_eq!(directory.existing_group(&dev).await.expect("exists").members, full);
}

#[tokio::test]
async fn interrupted_rename_is_finished_once() {
    let directory = with_member("ann@a.example").await;
    let ann = address("ann@a.example");
    let anna = address("anna@a.example");
    let dev = address("dev@b.example");
    let id = directory.account_by_address(&ann).await.expect("reads").expect("exists").id;
    directory.change_address(id, &anna).await.expect("changed");
    directory.rename_account(&ann, &anna).await.expect("finished");
    assert_eq!(members(&directory).await, addresses(&["anna@a.example"]));
    let group = directory.existing_group(&dev).await.expect("exists");
    let token = MemberToken::new(&directory.mail_secret().await.expect("reads"), &group, &anna);
    assert_eq!(directory.group_member_by_token(&group, &token).await.expect("reads"), Some(anna.clone()));

    directory.add_group_members(&dev, std::slice::from_ref(&ann)).await.expect("added");
    directory.rename_account(&ann, &anna).await.expect("repeated");
    assert_eq!(members(&directory).await.len(), 2, "the alias was added later");
    directory.rename_account(&anna, &ann).await.expect("renamed back");
    assert_eq!(members(&directory).await, [ann]);
    assert_eq!(directory.existing_group(&dev).await.expect("exists").members, 1);
}

#[tokio::test]
async fn expired_password_ends_sessions_once_despite_rename() {
    let directory = two_domains().await;
    let ann = account(&directory, "ann@a.example").await;
    let anna = address("anna@a.example");
    let name = "Phone".to_owned();
    let created = Timestamp::from_millis(1);
    let restrictions = Restrictions { protocols: Vec::new(), expires: Some(created) };
    let password = AppPassword { id: [1; 16], name, created, last_used: None, scram: None, restrictions };
    directory.put_app_password(ann.id, &password).await.expect("stored");
    directory.end_sessions_of_expired_app_passwords(created).await.expect("works");
    let renamed = directory.rename_account(&ann.address, &anna).await.expect("renamed");
    directory.end_sessions_of_expired_app_passwords(created).await.expect("works");
    let later = directory.account_by_address(&anna).await.expect("reads").expect("exists");
    assert_eq!(later.session_epoch, renamed.session_epoch);
}
