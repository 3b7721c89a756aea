//! `Thread/get` (RFC 8621 §3.1).

use serde_json::{Map, Value};

use super::matcher::MEMBER_OCTETS;
use super::results::all_emails;
use crate::objects::GetArguments;
use crate::protocol::error::MethodResult;
use crate::protocol::ids::{self, EmailId, ThreadId};
use crate::protocol::json_size::ID_OCTETS;
use crate::request::{Request, arguments};
use crate::store::emails::{INDEX_READS, read_indexed};

pub(crate) async fn get(request: &mut Request<'_>, given: Value) -> MethodResult {
    let given: GetArguments = arguments(given)?;
    given.check(&["id", "emailIds"])?;
    let seal = request.seal().await?;
    let mut mail = request.mail().await?;
    let mut threads: Vec<u64> = match &given.ids {
        Some(ids) => ids.iter().filter_map(|id| id.parse().ok()).map(|ThreadId(id)| id).collect(),
        None => all_emails(request, &mut mail.index, true).await?.iter().map(|email| email.thread).collect(),
    };
    threads.sort_unstable();
    threads.dedup();
    let _members = request.budget.hold(mail.index.member_count(&threads).await? * MEMBER_OCTETS).await?;
    let members = mail.index.members(&threads).await?.concat();
    let output = request.budget.output();
    let mut emails: Vec<Vec<Value>> = vec![Vec::new(); threads.len()];
    for step in members.chunks(INDEX_READS) {
        let (found, _held) = read_indexed(&mut mail.index, &request.budget, step).await?;
        output.add(found.len() * ID_OCTETS).await?;
        for email in found {
            if let Ok(at) = threads.binary_search(&email.thread) {
                emails[at].push(EmailId(email.id).to_string().into());
            }
        }
    }
    let object = |(id, emails): (u64, Vec<Value>)| {
        Map::from_iter([
            ("id".to_owned(), ThreadId(id).to_string().into()),
            ("emailIds".to_owned(), emails.into()),
        ])
    };
    let objects =
        threads.into_iter().zip(emails).filter(|(_, emails)| !emails.is_empty()).map(object).collect();
    let state = mail.thread_state(&seal);
    request.passed.leave(mail);
    Ok(given.select(&ids::account(request.id()), &state, objects))
}
