//! Results of a message's recipients during one delivery attempt. Each host that is tried can change the
//! results that are not final yet.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use super::request::RecipientResult;
use crate::deliver::RecipientFailure;

/// The results so far, and the facts that decide whether temporary failures become permanent at the end of
/// the attempt.
pub(super) struct AttemptResults {
    /// The result of each recipient so far, in the order of the request. Temporary failures are included.
    results: Vec<Option<RecipientResult>>,
    /// Permanent refusals over IPv6 that a retry over IPv4 may avoid, by recipient; see [`Self::set`].
    refused_over_ipv6: BTreeMap<usize, RecipientFailure>,
    /// Whether the current host has an IPv4 address.
    pub(super) host_has_ipv4: bool,
    /// Whether this machine has no IPv4 network.
    pub(super) is_without_ipv4: bool,
    /// The last 5xx greeting. Such a greeting means that the remote server accepts no mail from this server.
    rejected_greeting: Option<RecipientFailure>,
    /// The failure from the most recent host that could not provide the TLS that the sender requires.
    unprotected: Option<RecipientFailure>,
    /// Whether the hosts come from the configuration. A 5xx greeting from such a host is not a permanent
    /// failure: the mail stays queued, so that an operator can correct the configuration.
    pub(super) is_configured_host: bool,
    /// Whether a later attempt may succeed. This is true if a host was skipped, or if a host failed for a
    /// reason other than a 5xx greeting or a lack of the required TLS.
    pub(super) is_retry_useful: bool,
}

fn nothing_tried() -> RecipientResult {
    RecipientResult::Refused(RecipientFailure::temporary("4.4.1", "no host could be tried", None))
}

pub(super) fn is_ipv6(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_ipv6()
}

impl AttemptResults {
    pub(super) fn new(recipients: usize) -> Self {
        Self {
            results: vec![None; recipients],
            refused_over_ipv6: BTreeMap::new(),
            host_has_ipv4: false,
            is_without_ipv4: false,
            rejected_greeting: None,
            unprotected: None,
            is_configured_host: false,
            is_retry_useful: false,
        }
    }

    /// Returns the recipients that have no final result yet, and that can therefore be tried at another host.
    pub(super) fn pending(&self) -> impl Iterator<Item = usize> + '_ {
        let is_open = |result: &Option<RecipientResult>| match result {
            None => true,
            Some(RecipientResult::Refused(refusal)) => refusal.is_temporary,
            Some(RecipientResult::Relayed { .. }) => false,
        };
        self.results.iter().enumerate().filter(move |(_, result)| is_open(result)).map(|(index, _)| index)
    }

    pub(super) fn has_relayed(&self) -> bool {
        self.results.iter().any(|result| matches!(result, Some(RecipientResult::Relayed { .. })))
    }

    /// Records the result for a recipient from the server at `address`. A policy refusal (5.7.z) is treated
    /// as temporary if it came over IPv6 and the host also has an IPv4 address. The reason is that some
    /// servers permanently refuse IPv6 clients without a PTR record, but accept the same clients over IPv4.
    pub(super) fn set(&mut self, index: usize, result: RecipientResult, address: SocketAddr) {
        let result = match result {
            RecipientResult::Refused(refusal)
                if refusal.status.starts_with("5.7.") && is_ipv6(address) && self.host_has_ipv4 =>
            {
                self.refused_over_ipv6.insert(index, refusal.clone());
                RecipientResult::Refused(refusal.into_temporary())
            }
            result => result,
        };
        self.results[index] = Some(result);
    }

    pub(super) fn fail(&mut self, index: usize, failure: RecipientFailure) {
        self.results[index] = Some(RecipientResult::Refused(failure));
    }

    pub(super) fn fail_pending(&mut self, failure: &RecipientFailure) {
        for index in self.pending().collect::<Vec<_>>() {
            self.fail(index, failure.clone());
        }
    }

    /// Records that the current host cannot provide the TLS that the sender requires. Another host may
    /// provide it.
    pub(super) fn cannot_protect(&mut self, failure: RecipientFailure) {
        self.fail_pending(&failure.clone().into_temporary());
        self.unprotected = Some(failure);
    }

    /// Records a permanent refusal of the connection. Another host may accept the message.
    pub(super) fn greeting_rejected(&mut self, failure: RecipientFailure) {
        self.rejected_greeting = Some(RecipientFailure { status: "5.3.2".into(), ..failure });
    }

    /// Returns the result of each recipient. Temporary failures become permanent if every host of the
    /// destination greeted with 5xx (RFC 5321 §3.1: "No SMTP service here"). They also become permanent if no
    /// host provides the TLS that the sender requires (RFC 8689 §4.2.1).
    pub(super) fn finish(mut self) -> Vec<RecipientResult> {
        if self.is_without_ipv4 {
            let pending: Vec<usize> = self.pending().collect();
            self.refused_over_ipv6.retain(|index, _| pending.contains(index));
            for (index, refusal) in std::mem::take(&mut self.refused_over_ipv6) {
                self.fail(index, refusal);
            }
        }
        let rejected_greeting = self.rejected_greeting.filter(|_| !self.is_configured_host);
        let final_failure = self.unprotected.or(rejected_greeting).filter(|_| !self.is_retry_useful);
        let final_failure = final_failure.map(RecipientResult::Refused);
        let finished = |result: Option<RecipientResult>| match (result, &final_failure) {
            (
                Some(RecipientResult::Refused(RecipientFailure { is_temporary: true, .. })),
                Some(final_failure),
            ) => final_failure.clone(),
            (Some(result), _) => result,
            (None, _) => nothing_tried(),
        };
        self.results.into_iter().map(finished).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv6Addr;

    use super::*;

    #[test]
    fn policy_refusal_over_ipv6_is_final_without_ipv4_network() {
        for (is_without_ipv4, status) in [(false, "4.7.1"), (true, "5.7.1")] {
            let mut results = AttemptResults::new(1);
            (results.host_has_ipv4, results.is_without_ipv4) = (true, is_without_ipv4);
            let refusal = RecipientResult::Refused(RecipientFailure::permanent("5.7.1", "no PTR", None));
            results.set(0, refusal, (Ipv6Addr::LOCALHOST, 25).into());
            let results = results.finish();
            let [RecipientResult::Refused(failure)] = &results[..] else { panic!("not refused") };
            assert_eq!((&failure.status[..], failure.is_temporary), (status, !is_without_ipv4));
        }
    }
}
