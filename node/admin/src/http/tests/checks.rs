//! The stored result of the checks, and accepted findings.

use super::*;
use crate::http::api::installation::check_results::DOCTOR_TEXT_OCTETS;

#[tokio::test]
async fn checks_are_stored_accepted_and_deleted_with_domain() {
    let server = Server::start().await;
    let get = async |path: &str| server.ok(Method::GET, path, Value::Null).await;
    for name in ["a.example", "b.example"] {
        server.ok(Method::POST, "/domains", json!({ "name": name })).await;
    }
    server.ok(Method::POST, "/alias-domains", json!({ "name": "c.example", "target": "b.example" })).await;
    assert_eq!(get("/checks/last").await["started"], Value::Null);
    let (_, lines) = server.raw(Method::POST, "/v1/checks/runs", Some(TOKEN), String::new()).await;
    assert!(lines.contains("\"result\""), "{lines}");
    // No name server answers.
    let last = get("/checks/last").await;
    assert_eq!((&last["domains"], &last["alerts"]), (&json!(3), &json!(0)), "{last}");
    let page = get("/checks/last/findings?limit=2&attention=true").await;
    assert_eq!(page["next"], "b.example", "{page}");
    let rest = get("/checks/last/findings?after=b.example").await;
    let subjects: Vec<_> =
        rest["items"].as_array().expect("a list").iter().map(|one| &one["subject"]).collect();
    assert_eq!(subjects, ["c.example", "mx.example.net", "server"]);

    let finding = &page["items"][0]["findings"][0];
    assert_eq!((&finding["check"], &finding["state"]), (&json!("MX"), &json!("unknown")));
    let given =
        |id: &Value, note: &str| json!({ "id": id, "subject": "a.example", "check": "MX", "note": note });
    let long = "x".repeat(DOCTOR_TEXT_OCTETS + 1);
    for wrong in [given(&json!("1"), ""), given(&finding["id"], &long), given(&finding["id"], "a\u{1b}[2J")] {
        server.fails(Method::POST, "/checks/accepted", wrong, (400, "invalid")).await;
    }
    server.ok(Method::POST, "/checks/accepted", given(&finding["id"], "known")).await;
    assert_eq!(get("/checks/last").await["accepted"], 1);
    assert_eq!(get("/domains/a.example/checks").await[0]["accepted"], true);
    assert_eq!(get("/checks/accepted").await["items"], json!([given(&finding["id"], "known")]));

    server.raw(Method::DELETE, "/v1/domains/a.example", Some(TOKEN), String::new()).await;
    assert_eq!(get("/checks/last/findings").await["items"][0]["subject"], "b.example");
    let path = format!("/checks/accepted/{}", finding["id"].as_str().expect("text"));
    server.fails(Method::DELETE, &path, Value::Null, (404, "not_found")).await;
}
