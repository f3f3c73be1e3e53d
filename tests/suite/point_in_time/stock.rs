//! The workflows around WAL replay, on Debian's PostgreSQL as `setup` configures it. The steps are in stock.sh.

use std::fs;

use crate::servers::are_there;
use crate::systemd_lifecycle::Machine;
use crate::world::{World, copy_program};

#[test]
#[ignore = "system"]
fn a_stock_cluster_gets_copies_a_standby_a_gap_and_a_new_machine() {
    if !crate::skip::has_root() || !are_there(&["systemd-nspawn", "nsenter"]) {
        return;
    }
    let world = World::new();
    copy_program(env!("CARGO_BIN_EXE_lifeboat"), world.path("lifeboat"));
    fs::copy(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/suite/point_in_time/stock.sh"), world.path("steps"))
        .unwrap();
    let on_the_old = [
        "setup_offers_it_for_a_large_cluster",
        "a_quiet_moment_before_a_later_backup_is_reached",
        "a_quiet_moment_before_the_end_of_its_segment_is_reached",
        "a_backup_from_another_host_counts",
        "a_standby_follows_its_primary_without_a_key",
        "setup_moves_an_archiver_out_of_the_data_directory",
        "the_limit_leaves_a_gap_that_status_reports",
        "a_recovery_in_place_passes_over_a_faulty_backup_and_names_what_is_gone",
    ];
    let on_the_new = [
        "a_rescue_stops_the_empty_server_of_the_package",
        "a_rescue_of_dumps_restarts_that_server_and_takes_over_with_its_own_key",
    ];
    for steps in [&on_the_old[..], &on_the_new] {
        let Some(machine) = Machine::boot(&world.path("")) else { return };
        for step in steps {
            let run = machine.run(&format!("exec 2>&1; . /shared/steps; {step}"));
            assert_eq!(run.status, Some(0), "{step}:\n{}", run.stdout);
        }
    }
}
