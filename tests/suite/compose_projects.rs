//! Compose projects: a backup has the compose file, the exact images, and the files at one instant. The scripts are in
//! `compose_projects/`.

use crate::compose::play;
use crate::skip::are_there;

macro_rules! case {
    ($name:literal) => {
        concat!(
            include_str!("compose_projects/common.sh"),
            include_str!(concat!("compose_projects/", $name, ".sh"))
        )
    };
}

#[test]
#[ignore = "system"]
fn setup_finds_a_busy_project_which_is_drilled_and_rescued_on_its_own_release() {
    play("docker", case!("instant"));
}

#[test]
#[ignore = "system"]
fn setup_finds_a_busy_project_on_podman_too() {
    play("podman", case!("instant"));
}

#[test]
#[ignore = "system"]
fn after_a_bad_upgrade_a_project_is_rolled_back_completely_or_not_at_all() {
    play("docker", case!("back"));
}

#[test]
#[ignore = "system"]
fn a_project_may_be_edited_share_folders_be_stopped_and_be_given_up() {
    play("docker", case!("edited"));
}

#[test]
#[ignore = "system"]
fn a_backup_never_leaves_a_project_paused_or_unhealthy_however_it_ends() {
    play("docker", case!("killed"));
}

#[test]
#[ignore = "system"]
fn anything_that_appears_after_setup_is_reported_once_and_gets_a_job() {
    play("docker", case!("later"));
}

#[test]
#[ignore = "system"]
fn a_rollback_preserves_a_home_directory_and_the_data_of_other_projects() {
    play("docker", case!("neighbours"));
}

#[test]
#[ignore = "system"]
fn a_project_that_has_drifted_from_its_backup_is_reported_and_not_damaged() {
    play("docker", case!("drift"));
}

#[test]
#[ignore = "system"]
fn each_database_has_its_own_result_although_another_service_cannot_start() {
    play("docker", case!("results"));
}

#[test]
#[ignore = "system"]
fn a_service_that_was_down_at_backup_time_is_reported_and_is_not_a_success_if_it_had_crashed() {
    play("docker", case!("stopped"));
}

#[test]
#[ignore = "system"]
fn the_last_healthy_snapshot_is_offered_if_a_backup_ran_after_a_bad_upgrade() {
    play("docker", case!("unhealthy"));
}

#[test]
#[ignore = "system"]
fn a_sqlite_dump_is_drilled_and_rescued_on_a_machine_without_sqlite3() {
    play("docker", case!("without_sqlite3"));
}

#[test]
#[ignore = "system"]
fn a_host_with_a_proxy_a_shared_database_a_stack_and_a_plain_container_comes_back_on_a_newer_docker() {
    play("docker", case!("host"));
}

#[test]
#[ignore = "system"]
fn shared_volumes_come_back_and_shared_folders_and_sockets_with_other_numbers_are_named() {
    play("docker", case!("shared"));
}

#[test]
#[ignore = "system"]
fn a_setting_that_an_older_docker_drops_is_named() {
    play("docker", case!("older"));
}

#[test]
#[ignore = "system"]
fn a_projects_mariadb_is_recovered_to_a_point_in_time_and_rescued_to_the_end_of_its_log() {
    play("docker", case!("binlog"));
}

#[test]
#[ignore = "system"]
fn a_project_that_is_down_is_backed_up_and_rescued() {
    play("docker", case!("down"));
}

#[test]
#[ignore = "system"]
fn a_rootless_owner_gets_back_the_files_of_her_subordinate_ids() {
    if are_there(&["newuidmap", "busybox"]) {
        play("podman", case!("rootless"));
    }
}

#[test]
#[ignore = "system"]
fn a_rollback_is_refused_if_the_dump_lacks_rows_that_the_server_has() {
    play("docker", case!("unsaved"));
}
