//! The plan file: a TOML document that users write and review.

pub mod check;
pub mod model;
pub mod render;
pub mod schema;

#[cfg(test)]
mod tests;
