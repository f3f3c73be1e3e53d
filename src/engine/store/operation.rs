//! Names the store operations, so that wrappers can count and select them.

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum StoreOperation {
    Create,
    Put,
    Get,
    GetRange,
    Stat,
    List,
    Delete,
}

impl StoreOperation {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            StoreOperation::Create => "create",
            StoreOperation::Put => "write",
            StoreOperation::Get | StoreOperation::GetRange => "read",
            StoreOperation::Stat => "stat",
            StoreOperation::List => "list",
            StoreOperation::Delete => "delete",
        }
    }
}

#[cfg(test)]
impl StoreOperation {
    pub(crate) const ALL: [StoreOperation; 7] = [
        StoreOperation::Create,
        StoreOperation::Put,
        StoreOperation::Get,
        StoreOperation::GetRange,
        StoreOperation::Stat,
        StoreOperation::List,
        StoreOperation::Delete,
    ];
}
