//! Runs the target `pop3` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| sterna_fuzz::targets::pop3::check(input));
