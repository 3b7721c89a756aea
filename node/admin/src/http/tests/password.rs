//! Changes of one's own password.

use super::roles::PASSWORD;
use super::*;

#[tokio::test]
async fn temporary_password_lets_user_set_first_password() {
    let server = Server::with_roles().await;
    let account = "/accounts/user@a.example";
    let own = "/accounts/user@a.example/password";
    server.ok(Method::PATCH, account, json!({ "password": null, "temporary_password": PASSWORD })).await;
    let session = server.log_in("user@a.example").await;
    let body = json!({ "current": PASSWORD, "new": "a password of my own" });
    assert_eq!(server.call_as(&session, Method::PUT, own, body).await.0, StatusCode::OK);
    assert_eq!(server.ok(Method::GET, account, Value::Null).await["has_password"], true);
}
