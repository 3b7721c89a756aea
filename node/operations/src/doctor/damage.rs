//! Reports the findings in the record of damage that are neither repaired nor accepted.

use sterna_node_api::finding::{Finding, SERVER, State};
use sterna_node_api::{Text, text};
use sterna_node_cluster::readiness::STORES_ANSWER_TIMEOUT;
use sterna_storage_kv::damage_record::DamageRecord;
use sterna_storage_types::boxed;

/// Checks the record of damage.
#[boxed]
pub async fn check_damage(record: &DamageRecord) -> Finding {
    let finding = |state, text: Text| Finding::new(SERVER, &text!("damage"), state, text);
    let all = match tokio::time::timeout(STORES_ANSWER_TIMEOUT, record.all()).await {
        Ok(Ok(all)) => all,
        Ok(Err(error)) => return finding(State::Unknown, Text::verbatim(error)),
        Err(_) => return finding(State::Unknown, text!("the metadata did not answer in time")),
    };
    let open: Vec<String> = all.iter().filter(|one| !one.is_accepted).map(|one| one.id()).collect();
    match (open.len(), all.len()) {
        (_, 0) => finding(State::Ok, text!("none is known")),
        (0, count) => finding(State::Ok, text!("accepted findings: {count}", count)),
        (count, _) => finding(State::Problem, text!("damaged or missing files and objects: {count}", count))
            .with_values(open)
            .with_cure(text!(
                "`sterna damage list` names them and their messages: see docs/operate/damage.md"
            )),
    }
}
