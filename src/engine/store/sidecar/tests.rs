//! Side files give back exactly what they promise, for objects of any size.

use std::convert::Infallible;

use bytes::Bytes;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use crate::store::kind::SidecarKind;
use crate::store::sidecar::file::{Sidecar, encode};
use crate::store::sidecar::layout::ShardLayout;
use crate::store::sidecar::patch::slice_reader;
use crate::store::sidecar::ratio::ParityRatio;

fn noise(len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    blake3::Hasher::new().update(&len.to_le_bytes()).finalize_xof().fill(&mut bytes);
    bytes
}

fn protected(len: usize, percent: u8) -> (Vec<u8>, ShardLayout, Bytes) {
    let share = ParityRatio::parse(&format!("{percent}%")).unwrap();
    let (object, layout) = (noise(len), ShardLayout::choose(SidecarKind::Parity, share, len as u64).unwrap());
    let file = encode(layout, &object);
    assert!(file.len() as u64 <= ShardLayout::file_max_bytes(len as u64));
    (object, layout, file)
}

fn lengths() -> impl Strategy<Value = usize> {
    let near_a_sector = (1..600usize, 0..3usize).prop_map(|(sectors, more)| sectors * 4096 + more - 1);
    prop_oneof![1..400usize, 1..50_000usize, near_a_sector, 1..9_000_000usize]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(41), ..ProptestConfig::with_cases(200 / testutils::soak::stride(4) as u32) })]

    #[test]
    fn any_stretch_of_16_kib_comes_back(len in lengths(), percent in 1..=25u8, at: Index, cut in 1..=16_384usize) {
        let (object, _, file) = protected(len, percent);
        let (side, mut damaged) = (Sidecar::parse(&file).unwrap(), object.clone());
        prop_assert!(side.is_intact() && side.matches_object(&object));
        damaged.iter_mut().skip(at.index(len)).take(16_384).for_each(|byte| *byte ^= 0x55);
        for damaged in [&damaged[..], &object[..len.saturating_sub(cut)], &[&object[..], b"more"].concat()] {
            prop_assert!(!side.matches_object(damaged));
            prop_assert!(side.reconstruct(damaged).unwrap() == object);
        }
    }

    #[test]
    fn as_many_shards_come_back_as_there_is_parity_and_no_more(len in 30_000..9_000_000usize, picks: [Index; 32]) {
        let (object, layout, file) = protected(len, 3);
        let (side, mut damaged) = (Sidecar::parse(&file).unwrap(), object.clone());
        let mut intact: Vec<usize> = (1..layout.object_shards()).collect();
        for pick in &picks[..layout.parity_shards] {
            damaged[layout.shard_range(intact.remove(pick.index(intact.len())), 1).start] ^= 1;
        }
        prop_assert!(side.reconstruct(&damaged).unwrap() == object);
        damaged[..4096].fill(0);
        prop_assert!(side.reconstruct(&damaged).is_none());
        // The header comes back even so, for the rest to be decrypted.
        let patch = side.compute_patch::<Infallible>(slice_reader(&damaged)).unwrap();
        let read = patch.read::<Infallible>(100..9000, slice_reader(&damaged)).unwrap();
        prop_assert!(read == [&object[100..184], &damaged[184..9000]].concat());
    }

    #[test]
    fn parity_with_a_bad_sector_of_its_own_still_mends_one(len in 30_000..3_000_000usize, at: Index, own: Index) {
        let (object, _, file) = protected(len, 3);
        let spoil = |bytes: &[u8], at: Index| {
            let mut spoilt = bytes.to_vec();
            let sector = spoilt.chunks_mut(4096).nth(at.index(bytes.len()) / 4096).unwrap();
            sector.iter_mut().for_each(|byte| *byte = !*byte);
            Bytes::from(spoilt)
        };
        let side = Sidecar::parse(&spoil(&file, own)).unwrap();
        prop_assert!(!side.is_intact() && !side.matches_object(&object));
        prop_assert!(side.reconstruct(&spoil(&object, at)).unwrap() == object);
    }
}

#[test]
fn a_full_pack_gets_16_shards_and_survives_a_stretch_of_960_kib() {
    let (object, layout, file) = protected(32 << 20, 3);
    assert_eq!((layout.shard_bytes, layout.parity_shards), (64 << 10, 16));
    let mut damaged = object.clone();
    damaged[12_345_678..][..960 << 10].fill(0);
    assert!(Sidecar::parse(&file).unwrap().reconstruct(&damaged).unwrap() == object);
}

#[test]
fn a_share_is_a_word_or_a_small_whole_percentage() {
    for (text, percent) in [("on", 3), ("Off", 0), ("0%", 0), ("10 %", 10), ("25%", 25)] {
        assert_eq!(ParityRatio::parse(text).unwrap().percent(), percent);
    }
    assert!(["", "3", "26%", "-1%", "2.5%", "yes"].iter().all(|text| ParityRatio::parse(text).is_err()));
}
