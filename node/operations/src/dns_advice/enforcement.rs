//! Advises to leave the DMARC policy `none` once the received reports allow it. Anyone can send a report, so the
//! published record stays until an administrator changes it.

use std::collections::BTreeMap;
use std::time::Duration;

use sterna_gateway_delivery::reports::{ADDRESS, DmarcTotal, dmarc_totals};
use sterna_node_api::{AdviceAction, DnsRecord, DnsStage, text};
use sterna_storage_auxiliary::reports::ReportStore;
use sterna_storage_directory::Domain;
use sterna_storage_types::{DomainId, Result, boxed};
use tokio::sync::OnceCell;

use crate::published::p_tag;

/// Age of the oldest DMARC reports that count for the advice to leave `p=none`.
const ENFORCEMENT_REPORT_AGE: Duration = Duration::from_hours(30 * 24);
/// Number of messages that these reports must cover. At most one in as many may have failed.
const ENFORCEMENT_MESSAGES: u64 = 100;

/// Reads the reports of all domains once, when the first domain needs them.
#[derive(Default)]
pub struct Enforcement(OnceCell<BTreeMap<DomainId, DmarcTotal>>);

#[boxed]
impl Enforcement {
    /// Adds the advice to the DMARC record among the advised `records` of a domain or its alias.
    pub async fn advise(
        &self,
        store: &ReportStore,
        domain: &Domain,
        records: &mut [DnsRecord],
    ) -> Result<()> {
        let is_lax = |one: &&mut DnsRecord| {
            one.name.starts_with("_dmarc.")
                && p_tag(one.value.as_bytes()).is_some_and(|policy| policy.eq_ignore_ascii_case("none"))
        };
        let Some(DnsRecord { name, value, advice: Some(advice), .. }) = records.iter_mut().find(is_lax)
        else {
            return Ok(());
        };
        if advice.action != AdviceAction::Keep || advice.stage != DnsStage::After {
            return Ok(());
        }
        let address = format!("mailto:{ADDRESS}@{}", name.trim_start_matches("_dmarc."));
        let text = if value.contains("rua=") {
            let totals = self.0.get_or_try_init(|| dmarc_totals(store, ENFORCEMENT_REPORT_AGE)).await?;
            let DmarcTotal { messages, failed } = totals.get(&domain.id).copied().unwrap_or_default();
            // The totals include the domain's other names, and say nothing of a name whose reports go elsewhere.
            let is_covered = value.contains(&address);
            if !is_covered || messages < ENFORCEMENT_MESSAGES || failed > messages / ENFORCEMENT_MESSAGES {
                return Ok(());
            }
            text!(
                "{passed} of {messages} reported messages passed DMARC: if `sterna report dmarc` shows all services that send for you, change p=none to p=quarantine",
                passed = messages - failed,
                messages
            )
        } else {
            text!(
                "p=none stops no forgery: add rua={address}, and reports will show when you can leave it",
                address
            )
        };
        advice.text = text.english;
        advice.phrases = text.phrases;
        Ok(())
    }
}
