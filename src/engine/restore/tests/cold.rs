//! Tests of waiting for cold storage.

use super::world::{Place, World, noise};
use crate::base::monitor::{Interrupt, NullMonitor};
use crate::restore::cold::warming::{WarmUpOptions, warm_up};
use crate::store::archive::{WarmUpRequest, WarmUpSpeed};

#[test]
fn a_copy_that_expires_during_the_wait_is_requested_again_but_not_forever() {
    let (world, origin) = World::of(&[("a", &noise(900_000, 1))]);
    let (how, interrupt) = (WarmUpRequest { speed: WarmUpSpeed::Bulk, days: 1 }, &Interrupt::default());
    let warming = WarmUpOptions {
        request: how,
        command: None,
        waits: true,
        poll_interval: None,
        monitor: &NullMonitor,
        interrupt,
    };
    for (batches, is_warm) in [(2, true), (9, false)] {
        *world.cold.lock().unwrap() = (0..batches).map(|batch| vec![batch % 2]).collect();
        let mut plan = world.plan(&origin, &Place::new().options).unwrap();
        assert_eq!(warm_up(&world, &mut plan, &warming).is_ok(), is_warm);
        assert_eq!(world.cold.lock().unwrap().is_empty(), is_warm);
    }
}
