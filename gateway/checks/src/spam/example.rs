//! Turns a message into an example.

use sterna_gateway_classifier::{CLASS_EXAMPLES, Content};
use sterna_gateway_message::header;
use sterna_storage_auxiliary::spam::{ExampleClass, ExampleEntry, Mark, NewExample};
use sterna_storage_types::Timestamp;

use super::sender::{Sender, domain_mark};
use crate::sign_codes::is_impersonation;

/// Maximum sent messages that an account keeps as examples.
pub(super) const SENT_EXAMPLES: usize = 100;
/// Maximum examples of an account, in the order of [`ExampleClass::ALL`].
pub(super) const LIMITS: [usize; 3] = [CLASS_EXAMPLES, CLASS_EXAMPLES, SENT_EXAMPLES];

/// How a message is learned.
#[derive(Debug, Clone, Copy)]
pub(super) struct Label {
    pub(super) class: ExampleClass,
    pub(super) is_moved: bool,
    pub(super) time: Timestamp,
}

/// Returns the example of a message, of which the start is enough.
pub(super) fn example(message: &[u8], label: Label) -> NewExample {
    let section = &message[..header::length(message)];
    let sender = Sender::of_stored(section);
    // A good reputation ends the signs of phishing, so a marked sender must not earn it by mail that is only read.
    let is_suspect = label.class == ExampleClass::Good
        && !label.is_moved
        && is_impersonation(&String::from_utf8_lossy(section));
    let features = Content::encoded_features(message);
    let entry = ExampleEntry {
        id: Mark::of("example", &features),
        is_moved: label.is_moved,
        time_s: seconds(label.time),
        author: sender.author.as_ref().map_or(0, |author| domain_mark(author).0[0]),
        senders: if label.class == ExampleClass::Sent || is_suspect { [None; 3] } else { sender.marks() },
    };
    NewExample { class: label.class, entry, features, body: None }
}

pub(super) fn seconds(time: Timestamp) -> u32 {
    time.as_secs().clamp(0, u32::MAX.into()) as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_move_speaks_for_a_marked_sender() {
        let counts = |code: &str, is_moved: bool| {
            let message = format!(
                "Authentication-Results: mx; dmarc=pass header.from=far.example\r\n\
                 X-Spam-Status: No, tests={code}=3.5\r\nFrom: a@far.example\r\n\r\nHello.\r\n"
            );
            let label = Label { class: ExampleClass::Good, is_moved, time: Timestamp::from_millis(5) };
            example(message.as_bytes(), label).entry.senders[0].is_some()
        };
        assert!(!counts("colleague-name", false));
        assert!(counts("colleague-name", true) && counts("link-mismatch", false));
    }
}
