//! Checks that accounts follow their sources.

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{SyncSourceView, Text, text};
use sterna_node_provision::SyncService;

fn finding(state: State, text: Text) -> Finding {
    Finding::new(SERVER, &text!("directory sync"), state, text)
}

/// Returns one finding for each source that has run.
pub async fn check_sync(sync: &SyncService) -> Vec<Finding> {
    match sync.sources().await {
        Ok(sources) => sources.iter().filter_map(judge).collect(),
        Err(error) => vec![finding(State::Unknown, Text::verbatim(error))],
    }
}

fn judge(source: &SyncSourceView) -> Option<Finding> {
    let name = source.name.as_str();
    let problem = |text, value| finding(State::Problem, text).with_values([name, value]);
    let run = source.last_run.as_ref();
    if let Some(reason) = run.and_then(|run| run.failure.as_deref()) {
        let text = text!("the last sync with {source} failed: {reason}", source = name, reason = reason);
        return Some(
            problem(text, "failed").with_cure(text!("remove the cause, then run `sterna sync run`")),
        );
    }
    let cure = text!("see `sterna sync status`");
    if source.waiting.is_some() {
        let text = text!("changes from {source} wait for approval", source = name);
        return Some(problem(text, "waiting").with_cure(cure));
    }
    Some(match run?.problem_count {
        0 => finding(State::Ok, text!("accounts follow {source}", source = name)).with_values([name, "ok"]),
        count => {
            let text = text!("problems with entries of {source}: {count}", source = name, count = count);
            problem(text, "entries").with_cure(cure)
        }
    })
}
