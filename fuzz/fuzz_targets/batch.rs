//! `cargo +nightly fuzz run batch --features libfuzzer`
#![no_main]
#![allow(unsafe_code, reason = "libFuzzer calls the target by an unmangled name")]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| rumormill_mesh::fuzz_batch(bytes));
