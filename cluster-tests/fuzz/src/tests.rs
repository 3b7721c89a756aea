//! Runs each target on its seeds and on the inputs that fuzzing has found, without libFuzzer.

use std::fs;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

use sterna_require::{needs, require};

use crate::targets;

/// The limits on memory count the allocations of all threads.
static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());

fn replay(target: &str, check: fn(&[u8])) {
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = tempfile::tempdir().expect("a temporary folder");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/seeds/generate.py");
    assert!(Command::new("python3").arg(script).arg(folder.path()).status().expect("Python runs").success());
    // The script creates this folder with the first seed.
    let seeds = fs::read_dir(folder.path().join(target)).expect("seeds of the target");
    let mut paths: Vec<_> = seeds.map(|seed| seed.expect("a readable folder").path()).collect();
    paths.sort();
    for path in paths {
        // The output of a failed test ends with the name of its input.
        println!("{}", path.display());
        check(&fs::read(&path).expect("a seed"));
    }
}

#[test]
fn smtp_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("smtp", targets::smtp::check);
}

#[test]
fn imap_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("imap", targets::imap::check);
}

#[test]
fn session_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("session", targets::session::check);
}

#[test]
fn pop3_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("pop3", targets::pop3::check);
}

#[test]
fn message_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("message", targets::message::check);
}

#[test]
fn log_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("log", targets::log::check);
}

#[test]
fn records_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("records", targets::records::check);
}

#[test]
fn vcard_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("vcard", targets::vcard::check);
}

#[test]
fn calendar_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("calendar", targets::calendar::check);
}

#[test]
fn dav_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("dav", targets::dav::check);
}

#[test]
fn nested_event_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("nested_event", targets::nested_event::check);
}

#[test]
fn nested_card_target_accepts_its_seeds() {
    require!(needs::program("python3"));
    replay("nested_card", targets::nested_card::check);
}

fn assert_card_fits_reservation(start: &str, repeated: &str, count: usize) {
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let text = format!("BEGIN:VCARD\nUID:a\nVERSION:2.1\n{start}{}:a\nEND:VCARD\n", repeated.repeat(count));
    targets::nested_card::convert(text.as_bytes(), serde_json::Map::new());
}

#[test]
fn added_parameters_of_card_are_reserved() {
    assert_card_fits_reservation("PHOTO", ":a\nPHOTO", 2_100);
}

#[test]
fn added_escapes_of_card_are_reserved() {
    assert_card_fits_reservation("NOTE:a", ",", 70_000);
    assert_card_fits_reservation("NOTE;X-A=a", "\"", 76_500);
}
