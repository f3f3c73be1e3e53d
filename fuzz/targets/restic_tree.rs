#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    lifeboat_fuzz::imports::restic_tree(input);
});
