//! What the spam filter says about a message for one recipient, and the scores that follow.

use sterna_gateway_classifier::STARTING_DOUBT;

use super::reputation::{Level, Standing};

/// Share of the junk score for a text that is a little below the starting model's threshold, in percent.
const DOUBT_PERCENT: u32 = 40;

/// Why a message is never junk by its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acquaintance {
    /// The recipient has written to its authenticated author.
    Contact,
    /// It replies to a message of the recipient.
    Reply,
}

/// What is known about a message for one recipient. The default changes no verdict.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Advice {
    /// Whether the recipient's lists allow or block the sender.
    pub is_allowed: Option<bool>,
    /// Whether they do neither, but allow the list or forwarder that has passed the message on.
    pub is_forwarder_allowed: bool,
    /// Whether the recipient expects the message.
    pub acquaintance: Option<Acquaintance>,
    /// The sender's reputation.
    pub standing: Option<Standing>,
    /// How far the content is above the classifier's threshold; `None` while the classifier is silent.
    pub margin: Option<f32>,
    /// The same for the starting model, which judges only while the classifier is silent.
    pub starting_margin: Option<f32>,
}

impl Advice {
    /// Returns the code of the recipient's list that names the sender.
    pub fn list_code(&self) -> Option<&'static str> {
        let is_allowed = self.is_allowed.or(self.is_forwarder_allowed.then_some(true));
        is_allowed.map(|is_allowed| if is_allowed { "allowed-sender" } else { "blocked-sender" })
    }

    /// Returns the codes and scores, in tenths, of all that was learned. The lists are not among them.
    pub fn scores(&self, junk_score_tenths: u32) -> Vec<(&'static str, u32)> {
        match self.acquaintance {
            Some(Acquaintance::Contact) => return vec![("known-sender", 0)],
            Some(Acquaintance::Reply) => return vec![("reply", 0)],
            None => {}
        }
        let mut scores = Vec::new();
        let mut margin = self.margin;
        let mut starting_margin = self.starting_margin;
        if let Some(Standing { level, is_own, is_junk }) = self.standing {
            // The shares of the junk score are in percent. The shift moves the classifier's threshold.
            let (codes, percent, shift) = match level {
                Level::Address if is_own => (["good-address", "junk-address"], 100, f32::INFINITY),
                Level::Address => (["good-address-for-others", "junk-address-for-others"], 60, 0.5),
                Level::Domain => (["good-domain", "junk-domain"], 40, 0.2),
                Level::Network => (["good-network", "junk-network"], 20, 0.1),
            };
            scores.push((
                codes[usize::from(is_junk)],
                if is_junk { junk_score_tenths * percent / 100 } else { 0 },
            ));
            margin = margin.map(|margin| if is_junk { margin + shift } else { margin - shift });
            starting_margin = starting_margin.map(|margin| if is_junk { margin } else { margin - shift });
        }
        if margin.is_some_and(|margin| margin.is_finite() && margin > 0.0) {
            scores.push(("classifier", junk_score_tenths));
        }
        if let Some(margin) = starting_margin.filter(|margin| *margin > -STARTING_DOUBT) {
            let percent = if margin > 0.0 { 100 } else { DOUBT_PERCENT };
            scores.push(("suspect-wording", junk_score_tenths * percent / 100));
        }
        scores
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reputation_comes_before_content() {
        let scores = |level, is_own, is_junk, margin| {
            let standing = Some(Standing { level, is_own, is_junk });
            Advice { standing, margin: Some(margin), ..Advice::default() }.scores(50)
        };
        assert_eq!(scores(Level::Address, true, false, 9.0), [("good-address", 0)]);
        assert_eq!(scores(Level::Address, true, true, -9.0), [("junk-address", 50)]);
        assert_eq!(scores(Level::Address, false, true, -1.0), [("junk-address-for-others", 30)]);
        assert_eq!(scores(Level::Domain, true, true, -0.1), [("junk-domain", 20), ("classifier", 50)]);
        assert_eq!(scores(Level::Domain, true, false, 0.1), [("good-domain", 0)]);
        assert_eq!(scores(Level::Network, false, false, 0.5), [("good-network", 0), ("classifier", 50)]);
    }

    #[test]
    fn starting_model_yields_to_what_was_learned() {
        let suspect = Advice { starting_margin: Some(0.1), ..Advice::default() };
        assert_eq!(suspect.scores(50), [("suspect-wording", 50)]);
        let known = Advice { acquaintance: Some(Acquaintance::Contact), ..suspect };
        assert_eq!(known.scores(50), [("known-sender", 0)]);
        let good =
            |level| Advice { standing: Some(Standing { level, is_own: true, is_junk: false }), ..suspect };
        assert_eq!(good(Level::Address).scores(50), [("good-address", 0)]);
        assert_eq!(good(Level::Domain).scores(50), [("good-domain", 0), ("suspect-wording", 20)]);
    }
}
