//! What a client may do with which objects. `repo::keys::permissions` says what each role gets.
//!
//! Patterns mean what they mean in an IAM policy, so that a bucket and `lifeboat serve` decide alike.

/// Something that can be done with an object. Everybody may list; no role may replace an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObjectAction {
    Read,
    /// Write an object that does not exist.
    Create,
    Delete,
    /// List the versions in a bucket.
    ListVersions,
    /// Read an object and its earlier versions.
    ReadVersions,
    DeleteVersions,
    /// Have an object fetched from an archive class.
    WarmUp,
}

/// Allows one action on some objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectGrant {
    /// Says what the grant is for; a policy's `Sid`.
    pub name: &'static str,
    pub action: ObjectAction,
    /// Key patterns; a trailing `*` matches any suffix.
    pub key_patterns: Vec<String>,
}

impl ObjectGrant {
    pub(crate) fn allows(&self, action: ObjectAction, key: &str) -> bool {
        let matches = |pattern: &String| match pattern.strip_suffix('*') {
            Some(start) => key.starts_with(start),
            None => key == pattern,
        };
        (self.action == action || (self.action, action) == (ObjectAction::ReadVersions, ObjectAction::Read))
            && self.key_patterns.iter().any(matches)
    }
}
