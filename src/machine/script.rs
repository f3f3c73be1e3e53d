//! Shell scripts that are kept in files, where they are linted.

/// Includes a script from a file beside the caller, without its first line, which is for shellcheck.
#[macro_export]
macro_rules! script {
    ($file:literal) => {
        $crate::script::body(include_str!($file))
    };
}

/// Strips the first line. The result begins and ends with a line feed, so that scripts can be joined.
pub const fn body(file: &str) -> &str {
    let mut end = 0;
    while file.as_bytes()[end] != b'\n' {
        end += 1;
    }
    file.split_at(end).1
}
