//! `lifeboat database list`: lists the database dumps of a snapshot.

use crate::app::browsing::Opened;
use crate::app::choosing::FilterArgs;
use crate::app::context::Context;
use crate::app::exit::{CommandResult, Outcome};
use crate::base::role::Role;
use crate::cli::commands::database::databases_of;
use crate::database::cluster::CONFIGURATION;
use crate::database::manifest;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::choose::name::SnapshotName;
use crate::settings::values::parse_snapshot;
use crate::text::format;
use crate::text::table::Table;

/// The options of `database list`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat database list latest": "Show the dumps in the newest snapshot: engines, versions, positions, \
                                      files.",
})]
pub struct ListArgs {
    /// The snapshot: `latest`, `latest@HOST`, `latest~1`, a time, or the beginning of an id
    #[arg(value_name = "SNAP", value_parser = parse_snapshot)]
    pub snapshot: SnapshotName,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub fn run(args: &ListArgs, context: &Context) -> CommandResult {
    let opened = Opened::new(context, Role::Maintainer, "listing a snapshot's dumps")?;
    let snapshot = opened.snapshot(&args.snapshot, &args.filter)?;
    let databases: Vec<&Attachment> = databases_of(&snapshot).collect();
    opened.finish();
    if context.output.json {
        let schema = "lifeboat.database-list/1";
        return context.output.document(&object! { schema, snapshot: snapshot.id, databases });
    }
    if databases.is_empty() {
        let other = opened.other(|other| databases_of(other).next().is_some());
        let other = other.map(|other| format!("; {other}")).unwrap_or_default();
        context.output.note(&format!("snapshot {} has no database dump{other}", snapshot.id.short()));
        return Ok(Outcome::Done);
    }
    let mut table = Table::of("NAME  ENGINE  VERSION…  POSITION…  FILES…  #SIZE");
    for database in databases {
        let files: Vec<&str> = database
            .files
            .iter()
            .filter(|file| file.role != manifest::ROLE && file.role != CONFIGURATION)
            .map(|file| file.path.as_str())
            .collect();
        let fault = database.fault.as_ref().map(|why| format!(" (incomplete: {why})")).unwrap_or_default();
        table.row([
            database.name.clone(),
            database.engine.clone().unwrap_or_default(),
            database.version.clone().unwrap_or_default(),
            database.position.clone().unwrap_or_default(),
            format!("{}{fault}", files.join(" ")),
            format::size(database.files.iter().map(|file| file.bytes).sum()),
        ]);
    }
    context.output.table(&table)
}
