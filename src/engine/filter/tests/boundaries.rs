//! Tests of `--one-file-system` at mount points.

use super::*;

#[test]
fn on_one_file_system_mount_points_are_kept_and_what_is_mounted_is_not() {
    let scene = Scene::plain();
    let filter = filter(|options| options.one_file_system = true);
    let here = filter.for_source(&scene.path, &scene.stat());
    let mut elsewhere = scene.stat();
    (elsewhere.dev, elsewhere.mount_id) = (elsewhere.dev + 1, elsewhere.mount_id.map(|id| id + 1));
    let there = filter.for_source(&scene.path, &elsewhere);
    for (filter, reason) in [(here, None), (there, Some(ExcludeReason::OtherFileSystem))] {
        // A single file that is mounted from elsewhere, such as a container's resolv.conf, belongs there.
        assert_eq!(filter.evaluate(&scene.handle, b"/x/file", scene.listed("file")), None);
        assert_eq!(filter.evaluate(&scene.handle, b"/x/dir", scene.listed("dir")), None);
        assert_eq!(filter.evaluate_before_open(scene.listed("dir")), reason);
        assert_eq!(filter.enter(&scene.handle, &scene.path, &scene.listing).contents_excluded, reason);
    }
    let off = excludes(&["none"]).for_source(&scene.path, &elsewhere);
    assert_eq!(off.evaluate_before_open(scene.listed("dir")), None);
    assert_eq!(off.enter(&scene.handle, &scene.path, &scene.listing).contents_excluded, None);
}

#[test]
fn a_bind_mount_of_the_same_disk_is_the_same_file_system() {
    let scene = Scene::plain();
    let mut elsewhere = scene.stat();
    elsewhere.mount_id = elsewhere.mount_id.map(|id| id + 1);
    let filter = filter(|options| options.one_file_system = true).for_source(&scene.path, &elsewhere);
    assert_eq!(filter.evaluate_before_open(scene.listed("dir")), None);
    assert_eq!(filter.enter(&scene.handle, &scene.path, &scene.listing).contents_excluded, None);
    let mut trigger = scene.listed("dir").clone();
    trigger.stat.attributes |= StatxAttributes::AUTOMOUNT.bits();
    assert_eq!(filter.evaluate_before_open(&trigger), Some(ExcludeReason::OtherFileSystem));
}
