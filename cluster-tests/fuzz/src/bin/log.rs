//! Runs the target `log` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| sterna_fuzz::targets::log::check(input));
