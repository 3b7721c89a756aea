//! The files of a message in the webmail, and mail that is signed or in `winmail.dat`.

use sterna_cluster_tests::require;

use super::script::run;
use crate::console::script::needs;

#[test]
fn files_are_shown_saved_and_added() {
    require!(needs());
    run("files");
}

#[test]
fn wrapped_mail_is_read_and_forwarded() {
    require!(needs());
    run("wrapped_mail");
}
