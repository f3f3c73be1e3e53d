//! `RemoteStore`'s retries, limits and time limits by a virtual clock, with every sort of failure, and what
//! a lost acknowledgement must never turn into.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::clock::{AsyncClock as _, VirtualClock};
use crate::store::contract::{body, check_contract, key};
use crate::store::counters::StoreCounters;
use crate::store::error::StoreError;
use crate::store::faulty::{Fault, FaultPlan, FaultyStore};
use crate::store::inline::InlineStore;
use crate::store::memory::MemoryStore;
use crate::store::operation::StoreOperation;
use crate::store::options::{BandwidthSchedule, NoticeCallback, RateLimits, StoreOptions};
use crate::store::random::Random;
use crate::store::recording::RecordingStore;
use crate::store::remote::attempts::backoff_delay;
use crate::store::remote::{wrap, wrap_with};

struct World {
    memory: MemoryStore,
    record: RecordingStore,
    clock: VirtualClock,
    counters: Arc<StoreCounters>,
    client: Client,
}

/// A store that fails by `plan`, behind the wrapper.
fn world(plan: FaultPlan) -> World {
    world_with(plan, StoreOptions::default())
}

fn world_with(plan: FaultPlan, tuning: StoreOptions) -> World {
    let (memory, clock) = (MemoryStore::new(), VirtualClock::default());
    let faulty = FaultyStore::new(Arc::new(InlineStore::new(Arc::new(memory.clone()))), plan);
    let record = RecordingStore::new(Arc::new(faulty));
    let store = wrap_with(Arc::new(record.clone()), &tuning, Arc::new(clock.clone()), Random::seeded(7));
    World { memory, record, clock, counters: tuning.counters, client: Client::new(store).unwrap() }
}

#[test]
fn a_store_behind_the_wrapper_keeps_the_contract() {
    check_contract(|| {
        let tuning = StoreOptions { upload_bytes_per_second: Some(1 << 40), ..StoreOptions::default() };
        let clock = Arc::new(VirtualClock::default());
        // Ready at once, for by that clock any wait is over at once.
        let memory = Arc::new(InlineStore::new(Arc::new(MemoryStore::new())));
        wrap_with(memory, &tuning, clock, Random::seeded(7))
    });
}

#[test]
fn whatever_is_transient_is_tried_again_until_it_works() {
    for fault in [Fault::Fail, Fault::Unavailable, Fault::Throttle, Fault::Reset, Fault::Stall] {
        let plan = (0..3).fold(FaultPlan::new(3), |plan, n| plan.nth(n * 2, fault));
        let World { client, counters, .. } = world(plan);
        client.create(&key("a"), body("a")).unwrap();
        assert_eq!(client.get(&key("a")).unwrap(), body("a"), "{fault:?}");
        assert_eq!(client.get_range(&key("a"), 0..1).unwrap(), body("a"), "{fault:?}");
        assert_eq!(client.list("").unwrap().len(), 1, "{fault:?}");
        assert!(counters.read().retries >= 2, "{fault:?}: {:?}", counters.read());
    }
}

#[test]
fn a_permanent_error_fails_at_once() {
    let World { client, record, clock, .. } = world(FaultPlan::new(1).from(0, Fault::Kill));
    assert!(client.create(&key("a"), body("a")).is_err());
    assert!(client.get(&key("b")).is_err());
    let World { client: full, record: of_full, .. } = world(FaultPlan::new(1).from(0, Fault::Full));
    assert!(matches!(full.create(&key("a"), body("a")), Err(StoreError::Full { .. })));
    let World { client: whole, record: of_whole, .. } = world(FaultPlan::new(1));
    assert!(matches!(whole.get(&key("missing")), Err(StoreError::NotFound { .. })));
    assert_eq!([&record, &of_full, &of_whole].map(|record| record.operations().len()), [2, 1, 1]);
    assert_eq!(clock.now(), Duration::ZERO);
}

#[test]
fn attempts_and_time_are_bounded_and_the_last_error_is_what_is_told() {
    let tuning = StoreOptions { attempts_max: 5, ..StoreOptions::default() };
    let World { client, record, counters, .. } = world_with(FaultPlan::new(1).from(0, Fault::Reset), tuning);
    assert!(matches!(client.stat(&key("a")), Err(StoreError::Io { .. })));
    assert_eq!((record.operations().len(), counters.read().abandoned_operations), (5, 1));

    let limit = Duration::from_secs(100);
    let tuning = StoreOptions { attempts_max: u32::MAX, retry_deadline: limit, ..StoreOptions::default() };
    let World { client, clock, .. } = world_with(FaultPlan::new(1).from(0, Fault::Throttle), tuning);
    assert!(matches!(client.stat(&key("a")), Err(StoreError::Throttled { .. })));
    assert!(clock.now() <= limit && clock.now() > limit / 4, "{:?}", clock.now());
}

#[test]
fn waits_double_within_their_bounds_with_full_jitter() {
    let first = Duration::from_millis(100);
    let reset = StoreError::Service {
        location: "s".into(),
        key: "k".into(),
        action: "read",
        code: "500".into(),
        message: "".into(),
        is_transient: true,
    };
    let (least, most) = (0, u64::MAX);
    assert_eq!(backoff_delay(first, &reset, 1, least), Duration::ZERO);
    for (made, bound) in [(1, 100), (2, 200), (3, 400), (8, 12_800), (9, 20_000), (4_000_000_000, 20_000)] {
        let longest = backoff_delay(first, &reset, made, most).as_secs_f64() * 1000.0;
        assert!((longest - f64::from(bound)).abs() < 1.0, "{made}: {longest}");
    }
    let throttled = |after| StoreError::Throttled {
        location: "s".into(),
        key: "k".into(),
        action: "read",
        retry_after: after,
    };
    // Slower than other failures, never earlier than asked, and no longer than is sensible.
    assert!(backoff_delay(first, &throttled(None), 1, most) > Duration::from_millis(999));
    let asked = backoff_delay(first, &throttled(Some(Duration::from_secs(30))), 1, least);
    assert_eq!(asked, Duration::from_secs(30));
    let endless = backoff_delay(first, &throttled(Some(Duration::MAX)), 1, least);
    assert_eq!(endless, Duration::from_secs(120));
}

#[test]
fn a_lost_acknowledgement_of_a_create_is_success() {
    for fault in [Fault::LoseAcknowledgement, Fault::Reset, Fault::Stall] {
        // By its seed a fault happens after or before the operation; both must come out the same.
        for seed in 0..20 {
            let World { client, memory, .. } = world(FaultPlan::new(seed).nth(0, fault));
            client.create(&key("a"), body("mine")).unwrap();
            assert_eq!((client.get(&key("a")).unwrap(), memory.len()), (body("mine"), 1));
        }
    }
    let World { client, counters, .. } = world(FaultPlan::new(1).nth(0, Fault::LoseAcknowledgement));
    client.create(&key("empty"), Bytes::new()).unwrap();
    assert_eq!(counters.read().lost_acknowledgements, 1);
}

#[test]
fn another_object_is_a_conflict_whether_or_not_an_attempt_was_in_doubt() {
    for fault in [Fault::Fail, Fault::LoseAcknowledgement] {
        for other in ["other", "othe", "longer than mine", ""] {
            let World { client, memory, .. } = world(FaultPlan::new(1).nth(0, fault));
            memory.overwrite(&key("a"), body(other));
            let result = client.create(&key("a"), body("mine."));
            assert!(matches!(result, Err(StoreError::AlreadyExists { .. })), "{result:?}");
        }
    }
    let World { client, record, .. } = world(FaultPlan::new(1));
    client.create(&key("a"), body("same")).unwrap();
    let again = client.create(&key("a"), body("same"));
    // Without a doubt there is nothing to read back: an equal object of somebody else's is a conflict.
    assert!(matches!(again, Err(StoreError::AlreadyExists { .. })), "{again:?}");
    assert_eq!(record.count(StoreOperation::Get, ""), 0);
}

#[test]
fn damage_on_the_way_back_does_not_make_a_conflict_of_ones_own_object() {
    for fault in [Fault::FlipBit, Fault::Shorten] {
        let plan = FaultPlan::new(5)
            .nth(0, Fault::LoseAcknowledgement)
            .nth(0, fault)
            .only(StoreOperation::Get)
            .nth(1, fault)
            .only(StoreOperation::Get)
            .nth(2, Fault::Reset)
            .only(StoreOperation::Get);
        let World { client, .. } = world(plan);
        client.create(&key("a"), body("a body of some length, so that damage differs")).unwrap();
    }
}

#[test]
fn credentials_that_may_add_packs_but_not_read_them_recognise_their_own_by_name_and_size() {
    let plan = || {
        FaultPlan::new(1)
            .nth(0, Fault::LoseAcknowledgement)
            .only(StoreOperation::Create)
            .from(0, Fault::Deny)
            .only(StoreOperation::Get)
            .nth(0, Fault::Reset)
            .only(StoreOperation::List)
    };
    let World { client, counters, .. } = world(plan());
    client.create(&key("packs/00/a"), body("mine")).unwrap();
    assert_eq!(counters.read().lost_acknowledgements, 1);

    let World { client, memory, .. } = world(plan());
    memory.overwrite(&key("packs/00/a"), body("of another size"));
    let other = client.create(&key("packs/00/a"), body("mine"));
    assert!(matches!(other, Err(StoreError::AlreadyExists { .. })), "{other:?}");

    // Where several writers may want the name, a size proves nothing.
    let World { client, .. } = world(plan());
    let unknown = client.create(&key("runbooks/r/00000001"), body("mine"));
    assert!(matches!(unknown, Err(StoreError::Denied { .. })), "{unknown:?}");
}

#[test]
fn an_answer_cut_off_on_its_way_is_asked_for_again() {
    let plan = FaultPlan::new(7).nth(0, Fault::Shorten).only(StoreOperation::GetRange);
    let World { client, record, .. } = world(plan);
    client.create(&key("a"), body("0123456789")).unwrap();
    assert_eq!(client.get_range(&key("a"), 2..9).unwrap(), body("2345678"));
    assert_eq!(record.count(StoreOperation::GetRange, ""), 2);
    // Where the object itself is short, asking again helps nothing.
    assert!(matches!(client.get_range(&key("a"), 5..11), Err(StoreError::ShortRead { .. })));
    assert_eq!(record.count(StoreOperation::GetRange, ""), 3);
}

#[test]
fn deletes_are_repeated_and_stay_deletes() {
    let plan = FaultPlan::new(1).nth(0, Fault::LoseAcknowledgement).only(StoreOperation::Delete);
    let World { client, memory, .. } = world(plan);
    client.create(&key("a"), body("a")).unwrap();
    client.delete(&key("a")).unwrap();
    assert!(memory.is_empty());
}

#[test]
fn a_store_that_never_answers_is_given_up_after_half_a_minute() {
    let World { client, clock, .. } = world(FaultPlan::new(1).from(0, Fault::Stall));
    let error = client.stat(&key("a")).unwrap_err();
    assert!(error.is_transient() && error.to_string().contains("memory"), "{error}");
    assert!((20..45).contains(&clock.now().as_secs()), "{:?}", clock.now());
}

#[test]
fn people_are_told_what_is_waited_for_once() {
    let told: Arc<Mutex<Vec<String>>> = Arc::default();
    let heard = Arc::clone(&told);
    let notice = NoticeCallback(Arc::new(move |text| heard.lock().unwrap().push(text.to_owned())));
    let tuning = StoreOptions { on_notice: Some(notice), ..StoreOptions::default() };
    let stalling = FaultyStore::new(Arc::new(MemoryStore::new()), FaultPlan::new(1).from(0, Fault::Stall));
    let client = Client::new(wrap(Arc::new(stalling), &tuning)).unwrap();
    let pending = [key("a"), key("b")].map(|key| client.create_in_background(key, body("x")));
    let began = Instant::now();
    while told.lock().unwrap().is_empty() && began.elapsed() < Duration::from_secs(30) {
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(began.elapsed() >= Duration::from_secs(3), "not for every short wait");
    let told = told.lock().unwrap();
    assert!(told.len() == 1 && told[0].contains("waiting for memory"), "{told:?}");
    drop(pending);
}

#[test]
fn a_store_that_goes_away_is_asked_on_and_people_are_told_what_for() {
    let told: Arc<Mutex<Vec<String>>> = Arc::default();
    let heard = Arc::clone(&told);
    let notice = NoticeCallback(Arc::new(move |text| heard.lock().unwrap().push(text.to_owned())));
    let tuning = StoreOptions { on_notice: Some(notice), ..StoreOptions::default() };
    let away = (1..10).fold(FaultPlan::new(2), |plan, n| plan.nth(n, Fault::Fail));
    let World { client, clock, .. } = world_with(away, tuning);
    client.list("").unwrap();
    client.create(&key("a"), body("a")).unwrap();
    assert!(clock.now() > Duration::from_secs(3), "{:?}", clock.now());
    let told = told.lock().unwrap();
    assert!(told.len() == 1 && told[0].contains("retrying for up to 15m"), "{told:?}");
}

#[test]
fn a_store_that_has_answered_gets_all_the_time_there_is_when_it_stalls() {
    let tuning = StoreOptions { attempts_max: 3, ..StoreOptions::default() };
    let World { client, clock, counters, .. } = world_with(FaultPlan::new(1).from(1, Fault::Stall), tuning);
    client.list("").unwrap();
    assert!(client.stat(&key("a")).unwrap_err().is_transient());
    assert_eq!(counters.read().timeouts, 3);
    assert!(clock.now() >= StoreOptions::default().attempt_timeout * 3, "{:?}", clock.now());
}

#[test]
fn uploads_take_as_long_as_the_limit_says_and_downloads_are_paid_for_by_the_next() {
    let tuning = StoreOptions { upload_bytes_per_second: Some(1000), ..StoreOptions::default() };
    let World { client, clock, .. } = world_with(FaultPlan::new(1), tuning);
    for n in 0..11 {
        client.create(&key(&format!("packs/{n}")), Bytes::from(vec![0; 2000])).unwrap();
    }
    // Ten bodies are paid for before the eleventh goes.
    assert_eq!(clock.now(), Duration::from_secs(20));
    client.get(&key("packs/0")).unwrap();
    assert_eq!(clock.now(), Duration::from_secs(20));

    let tuning = StoreOptions { download_bytes_per_second: Some(1000), ..StoreOptions::default() };
    let World { client, clock, .. } = world_with(FaultPlan::new(1), tuning);
    client.create(&key("a"), Bytes::from(vec![0; 3000])).unwrap();
    client.get(&key("a")).unwrap();
    assert_eq!(clock.now(), Duration::ZERO);
    client.get_range(&key("a"), 0..500).unwrap();
    assert_eq!(clock.now(), Duration::from_secs(3));
}

#[test]
fn a_single_long_range_keeps_to_the_download_limit() {
    let tuning = StoreOptions { download_bytes_per_second: Some(1 << 20), ..StoreOptions::default() };
    let World { client, clock, .. } = world_with(FaultPlan::new(1), tuning);
    let body: Bytes = (0..5 << 20).map(|at| (at % 251) as u8).collect();
    client.create(&key("a"), body.clone()).unwrap();
    assert!(client.get_range(&key("a"), 7..5 << 20).unwrap() == body[7..]);
    assert_eq!(clock.now(), Duration::from_secs(4));
}

#[test]
fn retries_last_as_long_as_the_user_is_told() {
    let World { client, clock, .. } = world(FaultPlan::new(1).from(1, Fault::Reset));
    client.list("").unwrap();
    assert!(client.stat(&key("a")).unwrap_err().is_transient());
    let deadline = StoreOptions::default().retry_deadline;
    assert!((deadline - Duration::from_secs(21)..=deadline).contains(&clock.now()), "{:?}", clock.now());
}

#[test]
fn the_limit_changes_with_the_time_of_day_in_the_middle_of_a_run() {
    let rate = Arc::new(Mutex::new(None));
    let read = Arc::clone(&rate);
    let timetable =
        BandwidthSchedule(Arc::new(move || RateLimits { upload: *read.lock().unwrap(), download: None }));
    let tuning = StoreOptions {
        upload_bytes_per_second: Some(1000),
        schedule: Some(timetable),
        ..StoreOptions::default()
    };
    let World { client, clock, .. } = world_with(FaultPlan::new(1), tuning);
    for (name, now, seconds) in [("usual", None, 20), ("free", Some(0), 0), ("slow", Some(100), 200)] {
        *rate.lock().unwrap() = now;
        client.create(&key(name), Bytes::from(vec![0; 2000])).unwrap();
        let begun = clock.now();
        (0..10).for_each(|n| client.put(&key(&format!("{name}{n}")), Bytes::from(vec![0; 2000])).unwrap());
        assert_eq!((clock.now() - begun).as_secs(), seconds, "{name}");
    }
}
