//! Runs the target `calendar` under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| sterna_fuzz::targets::calendar::check(input));
