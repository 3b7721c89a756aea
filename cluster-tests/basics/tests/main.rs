//! Runs the real binary through the main tasks of a mail server. `cluster-tests/tests` has the tests that need
//! other programs, root, or much time.

mod failures;
#[expect(dead_code, reason = "the other tests of whole servers use the rest")]
#[path = "../../tests/support/mail.rs"]
mod mail;
mod protocols;
