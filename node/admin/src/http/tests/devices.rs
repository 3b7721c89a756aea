//! Sessions, recent logins and the settings for mail programs.

use sterna_gateway_login::Protocol;
use sterna_gateway_login::sasl::{Credentials, Proof};

use super::roles::{PASSWORD, Session};
use super::*;

const USER: &str = "/accounts/user@a.example";

#[tokio::test]
async fn owner_lists_and_ends_sessions() {
    let server = Server::with_roles().await;
    let sessions = format!("{USER}/sessions");
    let log_in = async || server.log_in("user@a.example").await;
    let own = log_in().await;
    let second = log_in().await;
    let third = log_in().await;
    let call = async |session: &Session, method: Method, path: &str| {
        server.call_as(session, method, path, Value::Null).await
    };
    let list = async |session: &Session| {
        call(session, Method::GET, &sessions).await.1["items"].as_array().expect("a list").clone()
    };
    let listed = list(&second).await;
    let current: Vec<&Value> = listed.iter().filter(|one| one["current"] == true).collect();
    assert_eq!((listed.len(), current.len(), &current[0]["source"]), (3, 1, &json!("127.0.0.1")));

    let id = current[0]["id"].as_str().expect("text");
    let other = server.log_in("other@b.example").await;
    let foreign = format!("/accounts/other@b.example/sessions/{id}");
    assert_eq!(call(&other, Method::DELETE, &foreign).await.0, StatusCode::NOT_FOUND);
    for expected in [StatusCode::OK, StatusCode::NOT_FOUND] {
        assert_eq!(call(&own, Method::DELETE, &format!("{sessions}/{id}")).await.0, expected);
    }
    let status = async |session: &Session| call(session, Method::GET, "/session").await.0.as_u16();
    assert_eq!([status(&own).await, status(&second).await, status(&third).await], [200, 401, 200]);

    assert_eq!(call(&own, Method::DELETE, &sessions).await.0, StatusCode::OK);
    assert_eq!([status(&own).await, status(&third).await, status(&other).await], [200, 401, 200]);
    server.ok(Method::PATCH, USER, json!({ "password": "another password" })).await;
    assert_eq!(server.ok(Method::GET, &sessions, Value::Null).await["items"], json!([]));
}

#[tokio::test]
async fn recent_logins_name_their_app_password() {
    let server = Server::with_roles().await;
    let made = server.ok(Method::POST, &format!("{USER}/app-passwords"), json!({ "name": "Phone" })).await;
    let authenticator = &server.state.authenticator;
    let source = "192.0.2.1".parse().expect("an address");
    let of_phone = made["password"].as_str().expect("text");
    for (protocol, password) in
        [(Protocol::Imap, of_phone), (Protocol::Smtp, PASSWORD), (Protocol::Pop3, "wrong")]
    {
        let proof = Proof::Password(Secret::new(password.to_owned()));
        let credentials = Credentials { authorization_id: None, login: "user@a.example".into(), proof };
        authenticator.login_ended(
            protocol,
            source,
            &authenticator.authenticate(&credentials, source, protocol).await,
        );
    }
    let list = async || {
        let page = server.ok(Method::GET, &format!("{USER}/logins"), Value::Null).await;
        let row = |one: &Value| {
            json!([one["protocol"], one["source"], one["credential"], one["app_password_name"]])
        };
        let mut rows: Vec<Value> = page["items"].as_array().expect("a list").iter().map(row).collect();
        rows.sort_by_key(Value::to_string);
        rows
    };
    let smtp = json!(["smtp", "192.0.2.1", "password", null]);
    assert_eq!(list().await, [json!(["imap", "192.0.2.1", "app_password", "Phone"]), smtp.clone()]);
    let path = format!("{USER}/app-passwords/{}", made["id"].as_str().expect("text"));
    server.ok(Method::DELETE, &path, Value::Null).await;
    assert_eq!(list().await, [json!(["imap", "192.0.2.1", "app_password", null]), smtp]);
}

#[tokio::test]
async fn logout_with_token_is_refused() {
    let server = Server::with_roles().await;
    let made = server.ok(Method::POST, "/accounts/root@b.example/tokens", json!({ "name": "one" })).await;
    let token = made["token"].as_str().expect("text");
    for token in [token, TOKEN] {
        let (status, text) = server.raw(Method::DELETE, "/v1/session", Some(token), String::new()).await;
        assert!(status == StatusCode::BAD_REQUEST && text.contains("no session"), "{status} {text}");
    }
    let (status, text) = server.raw(Method::GET, "/v1/session", Some(token), String::new()).await;
    assert!(status == StatusCode::OK && text.contains(&made["expires"].to_string()), "{status} {text}");
}

#[tokio::test]
async fn setup_without_public_port_has_no_link() {
    let server = Server::with_roles().await;
    let setup = server.ok(Method::GET, &format!("{USER}/client-setup"), Value::Null).await;
    let fields = ["login", "host_name", "imaps_port", "profile_signed", "profile_url", "profile_image"];
    let expected = json!(["user@a.example", "mx.example.net", 993, false, null, null]);
    assert_eq!(fields.iter().map(|name| setup[name].clone()).collect::<Value>(), expected);
}

#[tokio::test]
async fn app_passwords_show_their_restrictions() {
    let server = Server::with_roles().await;
    let path = format!("{USER}/app-passwords");
    let new = json!({ "name": "Scanner", "protocols": ["smtp", "imap", "smtp"], "days": 2 });
    let made = server.ok(Method::POST, &path, new).await;
    assert_eq!(made["protocols"], json!(["imap", "smtp"]));
    let time = |name: &str| made[name].as_i64().expect("a time");
    assert_eq!(time("expires") - time("created"), 2 * 86_400_000);
    let made = server.ok(Method::POST, &path, json!({ "name": "Phone" })).await;
    assert_eq!((&made["protocols"], &made["expires"]), (&Value::Null, &Value::Null));
    for (field, wrong) in
        [("protocols", json!([])), ("protocols", json!(["http"])), ("days", json!(0)), ("days", json!(3661))]
    {
        let (status, answer) = server.call(Method::POST, &path, json!({ "name": "x", field: wrong })).await;
        assert!(status.is_client_error() && answer.to_string().contains(field), "{status} {answer}");
    }
}
