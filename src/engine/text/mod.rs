//! Human-readable text: tables, sizes, times, reports, escaping and spelling suggestions.
//!
//! Callers choose the output width and whether to use colour. This module never prints and never reads the
//! environment.

pub mod escape;
pub mod figure;
pub mod format;
pub mod html;
pub mod report;
pub(crate) mod similar;
pub mod style;
pub mod table;
pub mod window;
pub mod zone;
