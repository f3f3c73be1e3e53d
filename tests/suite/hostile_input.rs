//! Runs the fuzz targets on their seeds, past findings and random mutations of them. The parsers' invariants must
//! hold.

#[path = "../../fuzz/parsers.rs"]
mod parsers;

use std::fs;
use std::path::Path;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

use crate::properties::seeded;
use crate::world::files_below;

fn try_seeds(target: &str, is_accepted: fn(&[u8]) -> bool) {
    let files = files_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/seeds").join(target));
    let seeds: Vec<Vec<u8>> = files.iter().map(|file| fs::read(file).unwrap()).collect();
    for (file, seed) in files.iter().zip(&seeds) {
        let is_valid = file.file_name().unwrap().to_str().unwrap().starts_with("valid");
        assert_eq!(is_accepted(seed), is_valid, "{file:?}");
    }
    let change = (any::<Index>(), 0..3usize, vec(prop_oneof![any::<u8>(), Just(0), Just(255)], 0..3));
    proptest!(seeded(300), |(mut input in select(seeds), changes in vec(change, 1..4))| {
        for (at, removed, inserted) in changes {
            let at = at.index(input.len() + 1);
            input.splice(at..input.len().min(at + removed), inserted);
        }
        is_accepted(&input);
    });
}

#[test]
fn segments() {
    try_seeds("segment", parsers::segment);
}

#[test]
fn trees() {
    try_seeds("tree", parsers::tree);
}

#[test]
fn packs() {
    try_seeds("pack", parsers::pack);
}

#[test]
fn signed_records() {
    try_seeds("record", parsers::record);
}

#[test]
fn mysql_dumps() {
    try_seeds("mysql_dump", parsers::mysql_dump);
}

#[test]
fn redis_files() {
    try_seeds("rdb", parsers::rdb);
}

#[test]
fn requests_to_serve() {
    try_seeds("serve", parsers::serve);
}

#[test]
fn side_files() {
    try_seeds("side", parsers::side);
}

#[test]
fn files_of_other_programs() {
    try_seeds("tar", parsers::imports::tar);
    try_seeds("restic_tree", parsers::imports::restic_tree);
    try_seeds("wal", parsers::imports::wal);
}
