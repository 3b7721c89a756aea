//! Changes of one's own password.

use super::roles::PASSWORD;
use super::*;

/// An account whose password is in LDAP or SQL has no password here. In this test a temporary password lets
/// such an account log in.
#[tokio::test]
async fn only_administrators_set_first_local_password() {
    let server = Server::with_roles().await;
    let (account, own) = ("/accounts/user@a.example", "/accounts/user@a.example/password");
    let change = async || {
        let session = server.log_in("user@a.example").await;
        let body = json!({ "current": PASSWORD, "new": "a password of my own" });
        server.call_as(&session, Method::PUT, own, body).await
    };
    server.ok(Method::PATCH, account, json!({ "password": null, "temporary_password": PASSWORD })).await;
    let (status, refusal) = change().await;
    assert_eq!(status, StatusCode::FORBIDDEN);
    assert!(refusal["error"]["message"].to_string().contains("does not store the password"), "{refusal}");
    assert_eq!(server.ok(Method::GET, account, Value::Null).await["has_password"], false);

    server.ok(Method::PATCH, account, json!({ "password": PASSWORD, "temporary_password": null })).await;
    assert_eq!(change().await.0, StatusCode::OK);
}
