//! Interprets the replies of receivers. The reply code alone is not enough: some receivers send a permanent
//! code when they mean "try later", and large receivers use their replies to ask a fast sender for less mail.

use std::time::Duration;

use serde::Deserialize;
use sterna_gateway_smtp::codec::PeerReply;

/// First pause after a provider has asked this server to slow down. The pause doubles with each further such
/// reply.
pub(super) const PROVIDER_FIRST_PAUSE: Duration = Duration::from_secs(60);

/// A rule that maps replies which contain a certain text to an action.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReplyRule {
    /// Part of the reply, codes included. Case is ignored.
    pub text: String,
    /// The action for matching replies.
    pub action: ReplyAction,
    /// How long to pause, for [`ReplyAction::Pause`].
    pub pause_seconds: Option<u64>,
}

/// What to do after a reply. The action also decides whether the message is retried, regardless of the reply
/// code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReplyAction {
    /// Treat the failure as permanent.
    Fail,
    /// Treat the failure as temporary, and retry.
    Retry,
    /// Retry, and send less mail to the provider.
    Slow,
    /// Retry, and send nothing to the provider for a while.
    Pause,
}

/// The action that a reply asks for: like [`ReplyAction`], but a pause includes its duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Request {
    Fail,
    Retry,
    Slow,
    Pause(Duration),
}

/// Reply texts of Gmail, Outlook.com, Yahoo, 163, QQ and Postfix, taken from their documentation.
const KNOWN: [(&str, Request); 13] = [
    (" 4.7.28 ", Request::Slow),
    (" 4.7.650 ", Request::Slow),
    (" 4.7.651 ", Request::Slow),
    ("[tss04]", Request::Pause(Duration::from_secs(30 * 60))),
    ("hl:icc", Request::Slow),
    ("hl:ifc", Request::Slow),
    ("mi:dmc", Request::Retry),
    ("dt:spm", Request::Pause(Duration::from_secs(2 * 60))),
    ("mi:sfq", Request::Pause(Duration::from_secs(15 * 60))),
    ("frequency limited", Request::Pause(Duration::from_secs(15 * 60))),
    ("rate limit", Request::Slow),
    ("too many connections", Request::Slow),
    ("too much mail from", Request::Slow),
];

/// Returns what a reply asks for, or `None` if no rule matches, so that only its code matters. The configured
/// rules in `own` take precedence over the built-in rules, and the first match applies.
pub(super) fn request_in(reply: &PeerReply, own: &[ReplyRule]) -> Option<Request> {
    let text = reply.to_string().to_lowercase();
    let own =
        own.iter().find(|rule| text.contains(&rule.text.to_lowercase())).map(|rule| match rule.action {
            ReplyAction::Fail => Request::Fail,
            ReplyAction::Retry => Request::Retry,
            ReplyAction::Slow => Request::Slow,
            ReplyAction::Pause => {
                Request::Pause(rule.pause_seconds.map_or(PROVIDER_FIRST_PAUSE, Duration::from_secs))
            }
        });
    let known = || KNOWN.iter().find(|(part, _)| text.contains(part)).map(|(_, request)| *request);
    own.or_else(known).or((reply.code == 421).then_some(Request::Slow))
}

#[cfg(test)]
mod tests {
    use sterna_gateway_smtp::codec::ReplyParser;

    use super::*;

    #[test]
    fn replies_of_large_receivers_are_understood() {
        let request = |text: &str, own: &[ReplyRule]| {
            let reply = ReplyParser::default().parse(&mut format!("{text}\r\n").as_bytes().into());
            request_in(&reply.expect("valid").expect("complete"), own)
        };
        let minutes = |minutes: u64| Some(Request::Pause(Duration::from_secs(60 * minutes)));
        for (text, expected) in [
            ("421 4.7.28 Our system has detected an unusual rate of unsolicited mail", Some(Request::Slow)),
            ("450 4.2.1 The user you are trying to contact is receiving mail too quickly", None),
            (
                "451 4.7.650 The mail server [192.0.2.1] has been temporarily rate limited",
                Some(Request::Slow),
            ),
            ("421 4.7.0 [TSS04] Messages from 192.0.2.1 temporarily deferred", minutes(30)),
            ("553 5.7.2 [TSS06] All messages from 192.0.2.1 will be permanently deferred", None),
            ("550 Ip frequency limited", minutes(15)),
            ("554 DT:SPM 163 smtp1", minutes(2)),
            ("450 4.7.1 Error: too much mail from 192.0.2.1", Some(Request::Slow)),
            ("421 4.3.2 Service shutting down", Some(Request::Slow)),
            ("550 5.1.1 No such user", None),
        ] {
            assert_eq!(request(text, &[]), expected, "{text}");
        }
        let rule = |text: &str, action, pause_seconds| ReplyRule { text: text.into(), action, pause_seconds };
        let own = [
            rule("No Such", ReplyAction::Retry, None),
            rule("421 4.3.2", ReplyAction::Fail, None),
            rule("busy", ReplyAction::Pause, Some(60)),
        ];
        assert_eq!(request("550 5.1.1 no such user", &own), Some(Request::Retry));
        assert_eq!(request("421 4.3.2 Service shutting down", &own), Some(Request::Fail));
        assert_eq!(request("450 We are busy", &own), minutes(1));
    }
}
