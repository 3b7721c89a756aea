//! Runs the target `vcard` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| sterna_fuzz::targets::vcard::check(input));
