//! Sends administrators the problems of `sterna doctor` that have begun or ended.

use sterna_gateway_language::Language;
use sterna_node_operations::doctor::ProblemChanges;
use sterna_storage_auxiliary::doctor::StoredFinding;
use sterna_storage_types::Result;

use crate::http::state::ApiState;

/// Number of new problems, and of ended ones, that one message of `sterna doctor` lists.
///
/// Past the limit: the message counts the others, and `sterna doctor --last` lists them.
const DOCTOR_NOTICE_PROBLEMS: usize = 100;

/// Sends one message to each administrator that one of the changes concerns. A failure does not keep the others
/// from getting theirs.
pub(super) async fn send(state: &ApiState, changes: &[ProblemChanges]) -> Result<()> {
    let Some(recovery) = &state.recovery else { return Ok(()) };
    let mut scoped = Vec::new();
    for change in changes {
        let domain = match &change.domain {
            Some(name) => state.directory.domain(name).await?,
            None => None,
        };
        scoped.push((domain.map(|domain| domain.id), change));
    }
    // The server's problems come first, so that those of many domains do not hide them.
    let (of_server, of_domains): (Vec<_>, Vec<_>) =
        scoped.into_iter().partition(|(scope, _)| scope.is_none());
    let mut outcome = Ok(());
    let mut roles = state.directory.all_admin_roles();
    while let Some((id, role)) = roles.next_role().await? {
        let visible = of_server.iter().chain(&of_domains).filter(|(scope, _)| role.administers(*scope));
        let visible: Vec<&ProblemChanges> = visible.map(|(_, change)| *change).collect();
        if !visible.is_empty()
            && let Some(reader) = state.directory.account(id).await?
            && state.administration.is_active(&reader).await?
        {
            let (subject, text) = compose(recovery.notices.language(&reader).await, &visible);
            let sent = recovery.notices.send(&reader, &reader.address, subject, &text).await;
            outcome = outcome.and(sent);
        }
    }
    outcome
}

/// Returns the subject and the text. The findings are in English, as the command prints them.
fn compose(language: Language, changes: &[&ProblemChanges]) -> (&'static str, String) {
    // Findings quote DNS records and the replies of other servers.
    let line = |text: String| text.replace(char::is_control, " ");
    let mut begun = Vec::new();
    let mut ended = Vec::new();
    for change in changes {
        let described = |one: &StoredFinding| {
            let node = one.of_node.map(|of| format!("/node-{}", of.node)).unwrap_or_default();
            line(format!("{}{node}, {}: {}", change.subject, one.check, one.text))
        };
        for one in &change.begun {
            let found = format!("{} [{}]", described(one), one.id);
            begun.push(if one.cure.is_empty() {
                found
            } else {
                format!("{found}\n-> {}", line(one.cure.clone()))
            });
        }
        ended.extend(change.ended.iter().map(described));
    }
    let subject = match begun.is_empty() {
        true => language.translate("Problems of the mail server have ended"),
        false => language.translate("The mail server has new problems"),
    };
    let mut parts = Vec::new();
    for (heading, problems) in [
        (language.translate("These problems have lasted for three checks:"), begun),
        (language.translate("These problems have ended:"), ended),
    ] {
        let further = problems.len().saturating_sub(DOCTOR_NOTICE_PROBLEMS);
        if !problems.is_empty() {
            parts.push(heading.to_owned());
        }
        parts.extend(problems.into_iter().take(DOCTOR_NOTICE_PROBLEMS));
        if further > 0 {
            parts.push(language.translate_count(further, "And {count} more.", "And {count} more.", &[]));
        }
    }
    (subject, parts.join("\n\n") + "\n")
}
