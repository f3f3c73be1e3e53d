//! Names the store operations, so that wrappers can count and select them.

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Action {
    Create,
    Put,
    Get,
    GetRange,
    Stat,
    List,
    Delete,
}

impl Action {
    pub fn as_str(self) -> &'static str {
        match self {
            Action::Create => "create",
            Action::Put => "write",
            Action::Get | Action::GetRange => "read",
            Action::Stat => "look at",
            Action::List => "list",
            Action::Delete => "delete",
        }
    }
}

#[cfg(test)]
impl Action {
    pub const ALL: [Action; 7] = [
        Action::Create,
        Action::Put,
        Action::Get,
        Action::GetRange,
        Action::Stat,
        Action::List,
        Action::Delete,
    ];
}
