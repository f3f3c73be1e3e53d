//! `lifeboat database list`: lists the database dumps of a snapshot.

use context::Context;
use context::browsing::BrowseSession;
use context::databases::choose_dump;
use context::exit::{CommandOutcome, CommandResult};
use context::selection::FilterArgs;
use database::cluster::CONFIG_ROLE;
use database::manifest;
use engine::base::role::Role;
use engine::repo::snapshot::attachment::Attachment;
use engine::text::format;
use engine::text::table::TextTable;

use crate::cli::commands::database::{databases_of, find_dump, parse_names};

/// The options of `database list`.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! {
    "lifeboat database list latest": "Show the dumps in the newest snapshot: engines, versions, positions, \
                                      files.",
    "lifeboat database list wiki/mariadb": "Show the newest dump of the database `mariadb` of the job `wiki`.",
})]
pub struct DatabaseListArgs {
    /// The snapshot: `latest`, `latest@HOST`, `latest~1`, a time, or an id prefix
    #[arg(value_name = "SNAP")]
    pub snapshot: String,

    /// Only this dump, as NAME, JOB/NAME or HOST/JOB/NAME; the snapshot may then be omitted
    #[arg(value_name = "NAME")]
    pub name: Option<String>,

    #[command(flatten)]
    pub filter: FilterArgs,
}

pub(crate) fn run(args: &DatabaseListArgs, context: &Context) -> CommandResult {
    let (name, dump) = parse_names(&args.snapshot, args.name.as_deref())?;
    let session = BrowseSession::new(context, Role::Maintainer, "listing a snapshot's dumps")?;
    let snapshot = match dump {
        Some(_) => choose_dump(context, &session.browse_context()?, &name, &args.filter, (dump, false))?,
        None => session.snapshot(&name, &args.filter)?,
    };
    let databases: Vec<&Attachment> =
        if dump.is_some() { vec![find_dump(&snapshot, dump)?] } else { databases_of(&snapshot).collect() };
    session.finish();
    if context.output.json {
        let schema = "lifeboat.database-list/1";
        return context.output.document(&object! { schema, snapshot: snapshot.id, databases });
    }
    if databases.is_empty() {
        let other = session.suggest_other(|other| databases_of(other).next().is_some());
        let other = other.map(|other| format!("; {other}")).unwrap_or_default();
        context.output.note(&format!("snapshot {} has no database dump{other}", snapshot.id.short()));
        return Ok(CommandOutcome::Done);
    }
    let mut table = TextTable::from_header("NAME  ENGINE  VERSION…  POSITION…  FILES…  #SIZE");
    for database in databases {
        let files: Vec<&str> = database
            .files
            .iter()
            .filter(|file| file.role != manifest::ROLE && file.role != CONFIG_ROLE)
            .map(|file| file.path.as_str())
            .collect();
        let incomplete_note =
            database.fault.as_ref().map(|why| format!(" (incomplete: {why})")).unwrap_or_default();
        table.add_row([
            database.name.clone(),
            database.engine.clone().unwrap_or_default(),
            database.version.clone().unwrap_or_default(),
            database.position.clone().unwrap_or_default(),
            format!("{}{incomplete_note}", files.join(" ")),
            format::size(database.files.iter().map(|file| file.bytes).sum()),
        ]);
    }
    context.output.table(&table)
}
