//! Runs the target `dav` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| sterna_fuzz::targets::dav::check(input));
