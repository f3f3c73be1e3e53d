//! Reads a plan file, and reports its errors and warnings.

use std::path::Path;

use engine::base::error_kind::ErrorKind;
use engine::sys::file::read_text;
use engine::text::escape;
use recovery::plan::file::check::{check, warnings};
use recovery::plan::file::model::PlanFile;
use support::schema::diagnostic;

use crate::Context;
use crate::exit::Failure;

const FILE_MAX_BYTES: u64 = 4 << 20;

pub fn read(path: &Path, context: &Context) -> Result<(String, PlanFile), Failure> {
    let source =
        read_text(path, FILE_MAX_BYTES).map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
    let display_path = escape::path(path);
    let diagnostics = match check(&source) {
        Ok(file) => {
            warnings(&source).iter().for_each(|warning| context.output.warning(&warning.render_short(path)));
            return Ok((source, file));
        }
        Err(diagnostics) => diagnostics,
    };
    let messages: Vec<String> =
        diagnostics.iter().map(|mistake| mistake.render(path, context.output.style)).collect();
    let count = diagnostic::format_error_count(&diagnostics);
    Err(Failure::usage(format!("the plan file {display_path} has {count}\n{}", messages.concat().trim_end())))
}
