//! File system features that are chosen at `mkfs` time.

/// The ext2/3/4 features passed to `mkfs`. Any others are runtime state or implied by this list.
pub(super) const EXT_FEATURES: &[&str] = &[
    "64bit",
    "bigalloc",
    "casefold",
    "dir_index",
    "dir_nlink",
    "ea_inode",
    "encrypt",
    "ext_attr",
    "extent",
    "extra_isize",
    "filetype",
    "flex_bg",
    "has_journal",
    "huge_file",
    "inline_data",
    "large_dir",
    "large_file",
    "metadata_csum",
    "metadata_csum_seed",
    "mmp",
    "orphan_file",
    "project",
    "quota",
    "resize_inode",
    "sparse_super",
    "sparse_super2",
    "uninit_bg",
    "verity",
];
/// Features of XFS that `mkfs` accepts, with the option that each belongs to.
pub(super) const XFS_FEATURES: &[(&str, &str)] = &[
    ("crc", "-m"),
    ("finobt", "-m"),
    ("rmapbt", "-m"),
    ("reflink", "-m"),
    ("inobtcount", "-m"),
    ("bigtime", "-m"),
    ("sparse", "-i"),
    ("nrext64", "-i"),
    ("exchange", "-i"),
    ("metadir", "-m"),
    ("ftype", "-n"),
    ("parent", "-n"),
];
/// btrfs features that newer versions of `mkfs` enable by default, or will.
pub(super) const BTRFS_FEATURES: &[&str] = &["no-holes", "free-space-tree", "block-group-tree"];

/// Whether `feature` is chosen at `mkfs` time, rather than set while the file system is in use.
pub(super) fn is_mkfs_feature(feature: &str) -> bool {
    // mke2fs and the kernel set these automatically, depending on sizes.
    let is_ext = EXT_FEATURES.contains(&feature) && !["large_file", "ext_attr"].contains(&feature);
    is_ext || BTRFS_FEATURES.contains(&feature) || XFS_FEATURES.iter().any(|(name, _)| *name == feature)
}
