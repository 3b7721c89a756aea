//! The legal hold.

use sterna_storage_mail::queue::HEARTBEATS;

use super::*;

const HOLD: &str = "/accounts/user@a.example/hold";

#[tokio::test]
async fn hold_stops_deletion_that_has_begun() {
    let server = Server::with_roles().await;
    let directory = &server.state.directory;
    let address = "user@a.example".parse().expect("an address");
    let user = directory.account_by_address(&address).await.expect("reads").expect("exists");
    server.ok(Method::PUT, HOLD, json!({ "reason": "case 17" })).await;
    // Simulates a race: the deletion of an account found no hold, and then the hold was set. The call below
    // is the last step of that deletion.
    let refused = directory.delete_account(user.id).await.expect_err("the hold blocks the deletion");
    assert!(refused.to_string().contains("legal hold"), "{refused}");
    server.ok(Method::DELETE, HOLD, Value::Null).await;
    server.ok(Method::DELETE, "/accounts/user@a.example", Value::Null).await;
}

#[tokio::test]
async fn held_account_stays_with_its_customer() {
    let server = Server::with_roles().await;
    server.ok(Method::PUT, HOLD, json!({ "reason": "case 17" })).await;
    server.ok(Method::POST, "/accounts/user@a.example/rename", json!({ "address": "new@a.example" })).await;
    let path = "/accounts/new@a.example/rename";
    let away = json!({ "address": "new@b.example" });
    let (status, answer) = server.call(Method::POST, path, away.clone()).await;
    assert!(status == 400 && answer.to_string().contains("legal hold"), "{answer}");
    server.ok(Method::DELETE, "/accounts/new@a.example/hold", Value::Null).await;
    server.ok(Method::POST, path, away).await;
}

#[tokio::test]
async fn only_server_administrators_see_holds_in_audit() {
    let server = Server::with_roles().await;
    server.ok(Method::PUT, HOLD, json!({ "reason": "case 17" })).await;
    server.ok(Method::DELETE, HOLD, Value::Null).await;
    for path in ["/audit", "/audit?object=user@a.example", "/audit?object=a.example"] {
        let all = server.ok(Method::GET, path, Value::Null).await.to_string();
        assert!(all.contains("case 17"), "{path}: {all}");
        for login in ["user@a.example", "admin@a.example"] {
            let (_, found) =
                server.call_as(&server.log_in(login).await, Method::GET, path, Value::Null).await;
            let found = found["items"].to_string();
            assert!(found.contains("POST /accounts"), "{login} {path}: {found}");
            assert!(!found.contains("case 17") && !found.contains("hold"), "{login} {path}: {found}");
        }
    }
}

#[tokio::test]
async fn second_hold_waits_for_upgrade() {
    let server = Server::with_roles().await;
    let key = [&HEARTBEATS.all().begin[..], &[1; 16]].concat();
    // A heartbeat of 1.1 has 9 octets, and one of 2.0 has 10.
    for (octets, reason, expected) in [(9, "one", 200), (9, "one", 200), (9, "two", 400), (10, "two", 200)] {
        let beat = server.database.run_idempotent(async |tx| {
            tx.set(key.clone(), vec![20_u8; octets]);
            Ok(())
        });
        beat.await.expect("written");
        let (status, answer) = server.call(Method::PUT, HOLD, json!({ "reason": reason })).await;
        assert_eq!(status, expected, "{octets} {answer}");
    }
}
