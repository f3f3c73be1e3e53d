//! A check that a backup and a collection overtake, at each of its steps.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::base::monitor::{Monitor, MonitorEvent};
use crate::base::role::Role;
use crate::base::time::Clock as _;
use crate::crypto::prompts::{KeyPrompts, NoPrompts};
use crate::maintain::check::report::CheckReport;
use crate::maintain::check::{self, CheckOptions, ReadData};
use crate::maintain::collect::tests::world::World;
use crate::repo::keys::slots::{NewSlot, create_unlocked};

/// Runs `others` at the event with this number.
struct Meanwhile<'a> {
    at: u64,
    seen: AtomicU64,
    others: &'a (dyn Fn() + Sync),
}

impl Monitor for Meanwhile<'_> {
    fn event(&self, event: MonitorEvent<'_>) {
        if matches!(event, MonitorEvent::Stage(_) | MonitorEvent::Total { .. })
            && self.seen.fetch_add(1, Ordering::Relaxed) == self.at
        {
            (self.others)();
        }
    }
}

/// `None` if the check has fewer steps.
fn overtaken(at: u64, read_data: ReadData, loses_pack: bool) -> Option<CheckReport> {
    let world = World::new();
    let repository = world.plain();
    // Without a slot there would always be a finding, and so always a second pass.
    let slot = NewSlot {
        role: Role::Restorer,
        label: "owner",
        host: "host",
        group: None,
        created: world.clock.now(),
    };
    let prompts: Arc<dyn KeyPrompts> = Arc::new(NoPrompts);
    create_unlocked(repository.client(), repository.keyring(), &slot, &prompts).unwrap();
    world.back_up(&repository, &[1]).unwrap();
    let needed = world.client().list("packs/").unwrap();
    let old = world.back_up(&repository, &[2, 3]).unwrap();
    let others = || {
        world.back_up(&repository, &[3, 4]).unwrap();
        world.forget(&repository, old.id).unwrap();
        if !loses_pack {
            assert!(world.collect(&repository, Duration::ZERO).unwrap().packs_deleted > 0);
        }
    };
    for pack in needed.iter().filter(|_| loses_pack) {
        world.client().delete(&pack.key).unwrap();
    }
    let monitor = Meanwhile { at, seen: AtomicU64::new(0), others: &others };
    let context = check::CheckContext {
        repository: &world.repository("checker", world.client()).load_index().unwrap(),
        monitor: &monitor,
        interrupt: &world.interrupt,
        threads: 1,
        now: world.clock.now(),
        is_historical: false,
    };
    let report = check::check(&context, &CheckOptions { read_data, ..CheckOptions::default() }).unwrap();
    (monitor.seen.into_inner() > at).then_some(report)
}

#[test]
fn the_work_of_others_is_no_damage_and_hides_none() {
    for (read_data, loses_pack) in [(ReadData::None, false), (ReadData::All, false), (ReadData::All, true)] {
        let reports: Vec<CheckReport> = (0..).map_while(|at| overtaken(at, read_data, loses_pack)).collect();
        assert!(reports.len() >= 4);
        let wrong = reports.iter().enumerate().filter(|(_, report)| (report.damage_count > 0) != loses_pack);
        let wrong: Vec<(usize, Vec<&str>)> =
            wrong.map(|(at, report)| (at, report.findings.iter().map(|one| one.code).collect())).collect();
        assert!(wrong.is_empty(), "{read_data:?}, {loses_pack}: {wrong:?}");
    }
}
