//! The signs of phishing, and their effect on a judgement.

use sterna_storage_types::DomainId;

use crate::decision::{Judgement, Signal, Subject};
use crate::sign_codes::{ARCHIVED_PROGRAM, LINK_MISMATCH, SignKind};
use crate::spam::{Acquaintance, Advice, Level};
use crate::verdict::Action;

/// Where a sign was found. This decides for which recipients it counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// In the name or the address of a sender.
    Sender,
    /// In the name of an author that has the form of a service, or the recipient's own name. It is dropped if the
    /// author is authenticated.
    Service,
    /// In the name of an author that may be a service as well as a phisher. If the author is authenticated, the
    /// links with which services count clicks do not add to it.
    PossibleService,
    /// In a link, a form or a file.
    Content,
    /// In a domain block list.
    BlockList,
}

/// A sign of phishing in a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sign {
    /// The recipient domain for which it counts; `None` for all.
    pub domain: Option<DomainId>,
    /// Its code, as listed in docs/admin/spam-filtering.md#phishing.
    pub code: String,
    /// What it adds to the spam score, in tenths.
    pub score_tenths: u32,
    /// Where it was found.
    pub origin: Origin,
    /// What was found, for the message trace. It contains text of the sender.
    pub evidence: String,
}

impl Sign {
    pub(super) fn new(domain: DomainId, kind: SignKind, origin: Origin, evidence: &str) -> Self {
        let SignKind { code, score_tenths, reason } = kind;
        let evidence = format!("{reason}: {evidence}");
        Self { domain: Some(domain), code: code.to_owned(), score_tenths, origin, evidence }
    }

    /// Returns whether the sign is more than a suspicion: it reaches the default threshold of junk by itself.
    pub(crate) fn is_decisive(&self) -> bool {
        self.score_tenths >= ARCHIVED_PROGRAM.score_tenths
    }

    /// Returns whether the sign counts for a recipient with this advice. A reply alone does not excuse its sender,
    /// because a phisher can take over a conversation from a domain that looks alike.
    pub(crate) fn counts_for(&self, advice: &Advice) -> bool {
        // A move out of Junk gives an authenticated address this standing.
        let good = advice.standing.filter(|one| one.level == Level::Address && !one.is_junk);
        let is_rescued = good.is_some_and(|one| one.is_own);
        match self.origin {
            Origin::Sender | Origin::Service | Origin::PossibleService => {
                advice.acquaintance != Some(Acquaintance::Contact) && !is_rescued
            }
            Origin::Content => advice.acquaintance.is_none() && good.is_none(),
            Origin::BlockList => advice.acquaintance.is_none(),
        }
    }
}

/// Removes the signs that do not count for an authenticated author.
pub(crate) fn excuse_authenticated(signs: &mut Vec<Sign>) {
    let doubtful = signs.iter().filter(|sign| sign.origin == Origin::PossibleService);
    let domains: Vec<Option<DomainId>> = doubtful.map(|sign| sign.domain).collect();
    let counts_clicks = |sign: &Sign| sign.code == LINK_MISMATCH.code && domains.contains(&sign.domain);
    signs.retain(|sign| sign.origin != Origin::Service && !counts_clicks(sign));
}

/// Adds the signs that count for a domain to its judgement, unless a rule of the domain accepts the sender.
pub fn apply(signs: &[Sign], domain: DomainId, mut judgement: Judgement) -> Judgement {
    let Judgement { verdict, signals, junk_score_tenths, .. } = &mut judgement;
    if signals.iter().any(|signal| signal.subject == Subject::Rule && signal.score_tenths == 0) {
        return judgement;
    }
    let mut has_any = false;
    for sign in signs.iter().filter(|sign| sign.domain.is_none_or(|own| own == domain)) {
        let Sign { code, score_tenths, .. } = sign.clone();
        let is_lighter = |signal: &Signal| match signal.subject {
            Subject::Rule => false,
            Subject::AllowList => true,
            _ => signal.score_tenths < score_tenths,
        };
        let at = signals.iter().position(is_lighter).unwrap_or(signals.len());
        signals.insert(at, Signal { code, score_tenths, subject: Subject::Content });
        verdict.score_tenths += score_tenths;
        has_any = true;
    }
    if let Some(first) = signals.first().filter(|_| has_any && verdict.action == Action::Accept) {
        verdict.reason.clone_from(&first.code);
        if verdict.score_tenths >= *junk_score_tenths {
            verdict.action = Action::Junk;
        }
    }
    judgement
}
