//! Combines the verdicts of several recipient domains, because an SMTP client gets one reply for all
//! recipients of a message.

use sterna_storage_types::DomainId;

use super::decision::Judgement;
use super::spam_fields::spam_status;
use super::verdict::{Action, DomainVerdict};

/// Maximum number of recipient domains that get a separate verdict for one message. Further domains get the
/// message's overall verdict.
pub const DOMAIN_VERDICTS: usize = 100;

/// Returns one overall judgement for the message, and a separate verdict for each domain that judges the
/// message differently. Returns `None` if there is no judgement.
///
/// The message is deferred if any domain defers it, and refused only if all domains refuse it. If only some
/// domains refuse it, the message is accepted, and the refusing domains treat it as junk. The overall judgement of
/// accepted mail is `common`, or else that of the first domain.
pub(super) fn combine(
    judged: Vec<(DomainId, Judgement)>,
    common: Option<Judgement>,
) -> Option<(Judgement, Vec<DomainVerdict>)> {
    let action = |judgement: &Judgement| judgement.verdict.action;
    if let Some((_, deferred)) = judged.iter().find(|(_, one)| action(one) == Action::Defer) {
        return Some((deferred.clone(), Vec::new()));
    }
    let is_refused =
        judged.iter().map(|(_, one)| one).chain(&common).all(|one| action(one) == Action::Refuse);
    let mut settled = judged.into_iter().map(|(domain, mut one)| {
        if one.verdict.action == Action::Refuse && !is_refused {
            one.verdict.action = Action::Junk;
        }
        (domain, one)
    });
    let first = common.or_else(|| Some(settled.next()?.1))?;
    // The signals count too: X-Spam-Status names them, and they may come from a domain's rules or users.
    let others = settled.filter(|(_, one)| *one != first).take(DOMAIN_VERDICTS);
    let others = others.map(|(domain, one)| DomainVerdict {
        domain,
        spam_status: spam_status(&one),
        verdict: one.verdict,
    });
    let others = others.collect();
    Some((first, others))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::{Verdict, VirusScan};

    #[test]
    fn message_is_refused_only_by_all_domains() {
        use Action::{Accept, Defer, Junk, Refuse};
        let judged = |action| {
            let verdict = Verdict {
                action,
                reason: "x".into(),
                score_tenths: 60,
                is_sender_confirmed: false,
                virus_scan: VirusScan::NotScanned,
            };
            Judgement { verdict, signals: Vec::new(), junk_score_tenths: 50 }
        };
        for (actions, message, others) in [
            (&[Refuse, Refuse][..], Refuse, &[][..]),
            (&[Refuse, Accept], Junk, &[(2, Accept)]),
            (&[Accept, Refuse, Junk, Accept], Accept, &[(2, Junk), (3, Junk)]),
            (&[Accept, Defer, Refuse], Defer, &[]),
            (&[Junk], Junk, &[]),
        ] {
            let all = (1..).map(DomainId).zip(actions.iter().copied().map(judged)).collect();
            let (first, different) = combine(all, None).expect("judged");
            assert_eq!(first.verdict.action, message, "{actions:?}");
            let different: Vec<_> = different.iter().map(|one| (one.domain.0, one.verdict.action)).collect();
            assert_eq!(different, others, "{actions:?}");
        }
        assert!(combine(Vec::new(), None).is_none());
    }
}
