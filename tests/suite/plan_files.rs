//! A plan file that is printed is read back as the same plan, whatever its names, paths and comments contain.

use std::path::PathBuf;
use std::time::Duration;

use engine::filter::EntryPatterns;
use engine::restore::options::literal_pattern;
use engine::sys::error::show_path;
use engine::sys::exact_path::{ExactPath, bytes_of, parse_escaped, path_of};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use recovery::plan::file::model::{
    ComponentSpec, DiskName, DiskSpec, InterfaceSpec, PlanCommand, PlanFailurePolicy, PlanFile, TargetKind,
    VerifySpec,
};
use recovery::plan::file::render::{PlanLayout, PlanTable, render};

use crate::properties::seeded;

/// Fragments that are special in TOML, in patterns, or in the escaped form of a path.
const PIECES: &[&str] = &[
    "a", "x", "fc", "n", " ", "\\", "\"", "'", "'''", "\n", "\r", "\t", "#", "=", ".", "[", "]", "{{", "}",
    "*", "?", "!", "\x7f", "\x01", "\u{85}", "\u{200c}", "\u{feff}", "ü", "🚀", "escaped:",
];

fn text() -> BoxedStrategy<String> {
    vec(select(PIECES), 0..6).prop_map(|pieces| pieces.concat()).boxed()
}

fn path() -> BoxedStrategy<PathBuf> {
    let piece = prop_oneof![
        4 => select(PIECES).prop_map(|piece| piece.as_bytes().to_vec()),
        1 => (0x80..=0xffu8).prop_map(|byte| vec![byte]),
    ];
    let name = vec(piece, 1..4).prop_map(|pieces| [b"/_".to_vec(), pieces.concat()].concat());
    vec(name, 1..3).prop_map(|names| path_of(names.concat())).boxed()
}

fn words() -> BoxedStrategy<PlanCommand> {
    vec(text(), 1..3).prop_map(PlanCommand).boxed()
}

fn duration() -> BoxedStrategy<Option<Duration>> {
    option::of((0..2_000_000u64).prop_map(Duration::from_secs)).boxed()
}

fn disk() -> BoxedStrategy<DiskName> {
    let name = "(wwn:|serial:|path:/dev/|image:/)[a-z\"\\\\]{1,4}";
    name.prop_map(|text| DiskName::parse(&text).unwrap()).boxed()
}

prop_compose! {
    fn verify()(
        kind in text(), within in duration(), query in option::of(text()), run in option::of(words()),
        port in any::<Option<u16>>(), min_size in option::of(0..1u64 << 62), inside in any::<bool>(),
    ) -> VerifySpec {
        VerifySpec { kind, within, query, run, port, min_size, inside, ..VerifySpec::default() }
    }
}

prop_compose! {
    fn component()(
        (kind, needs, exclude) in (text(), vec(text(), 0..3), vec(text(), 0..3)),
        (paths, from) in (vec(path().prop_map(ExactPath), 0..3), option::of(path().prop_map(ExactPath))),
        (order, delete, allow_setuid) in any::<(Option<i64>, bool, Option<bool>)>(),
        (run, cleanup, time_limit) in (option::of(words()), vec(words(), 0..2), duration()),
        environment in btree_map(text(), text(), 0..3),
        verify in vec(verify(), 0..3),
    ) -> ComponentSpec {
        ComponentSpec {
            kind, needs, exclude, paths, from, order, delete, allow_setuid, run, cleanup, time_limit,
            environment, verify, ..ComponentSpec::default()
        }
    }
}

prop_compose! {
    fn file()(
        (name, root, rto) in (text(), option::of(text()), duration()),
        kind in select(vec![TargetKind::BareMetal, TargetKind::RunningSystem, TargetKind::Sandbox]),
        on_failure in option::of(select(vec![PlanFailurePolicy::Halt, PlanFailurePolicy::Continue, PlanFailurePolicy::Retry])),
        (protect, disks) in (vec(disk(), 0..2), vec((disk(), disk(), any::<bool>()), 0..2)),
        interface in vec((text(), text()).prop_map(|(name, mac)| InterfaceSpec { name, mac }), 0..2),
        component in btree_map(text(), component(), 0..3),
    ) -> PlanFile {
        let mapped = |(from, to, wipe)| DiskSpec { from, to, size: None, wipe };
        let disk = disks.into_iter().map(mapped).collect();
        PlanFile { rto, on_failure, protect, disk, interface, component, ..PlanFile::new(name, kind, root) }
    }
}

proptest! {
    #![proptest_config(seeded(200))]

    #[test]
    fn a_printed_plan_is_parsed_as_the_same_plan(file in file(), comment in text()) {
        let layout = PlanLayout {
            header: comment.clone(),
            order: file.component.keys().rev().cloned().collect(),
            inline_comments: [((PlanTable::Top, "name"), comment.clone())].into(),
            table_comments: [(PlanTable::Target, comment.clone())].into(),
            footer: comment,
        };
        let printed = render(&file, &layout);
        let read = toml::from_str::<PlanFile>(&printed).map_err(|error| error.to_string());
        prop_assert_eq!(read, Ok::<PlanFile, String>(file), "{}", printed);
    }

    #[test]
    fn a_path_keeps_its_bytes_in_a_snapshot_and_in_a_plan(path in path()) {
        let shown = parse_escaped(&show_path(bytes_of(&path)));
        let read = ExactPath::decode(&ExactPath(path.clone()).encode());
        prop_assert_eq!([bytes_of(&shown), bytes_of(&read)], [bytes_of(&path); 2]);
    }

    #[test]
    fn a_literal_pattern_matches_its_own_path_alone(path in path(), (at, byte) in any::<(Index, u8)>()) {
        let patterns = EntryPatterns::new(&[literal_pattern(&path)]).unwrap();
        let mut other = bytes_of(&path).to_vec();
        prop_assert!(patterns.matches(&other, 0, false));
        let at = 1 + at.index(other.len() - 1);
        other[at] = byte;
        prop_assert_eq!(patterns.matches(&other, 0, false), other == bytes_of(&path));
    }
}
