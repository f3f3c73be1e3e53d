//! `lifeboat wal setup` for MySQL and MariaDB: turns the binary log on, and verifies that it can be archived.

use context::Context;
use context::exit::Failure;
use context::opening;
use database::mysql::binlog::replay_server::find_programs;
use database::mysql::binlog::server::BinlogSource;
use engine::base::role::Role;
use engine::repo::wal::binlog::push::BinlogServer as _;
use engine::text::escape;
use operations::backup::binlog::ArchivedDatabase;
use operations::backup::databases;
use operations::wal_archiver::failed;

use crate::cli::commands::wal::setup::{WalSetupRow, WalSetupState};

/// Also returns the text for a person.
pub(super) fn set_up<'a>(
    database: ArchivedDatabase<'a>,
    applies: bool,
    context: &Context,
) -> Result<(String, WalSetupRow<'a>), Failure> {
    let (name, source) = (database.settings.name.as_str(), databases::source(database.settings, context)?);
    let server = BinlogSource::connect(&source).map_err(failed)?;
    let repository = opening::repository(context, Some(database.job), Role::Writer)?;
    let options = server.required_options();
    let statements: Vec<String> = options.iter().flat_map(|text| text.lines()).map(str::to_owned).collect();
    let listed: String = statements.iter().map(|line| format!("  {line}\n")).collect();
    let row = |state, segment| WalSetupRow { job: database.job_name, name, state, statements, segment };
    let name = escape::shell(&format!("{}/{name}", database.job_name));
    if let Some(options) = options {
        // That fails, and records that the log is interrupted.
        let _ = database.archive(&repository, context);
        if !applies {
            let text = format!(
                "{name}: the server does not log every change. It needs\n{listed}`lifeboat wal setup {name} --apply` sets that\n"
            );
            return Ok((text, row(WalSetupState::NeedsSettings, None)));
        }
        let by_hand = format!(
            "give the server these options, restart it, and run `lifeboat wal setup {name}` again:\n{listed}"
        );
        let path =
            server.install_options(&options).map_err(|error| failed(error).hint(by_hand.trim_end()))?;
        if database.settings.container.is_some() {
            context.output.warning(&format!(
                "{path} is lost when the container is created anew; to keep the log on, add these to its `command`: \
                 --log-bin=mysql-bin --binlog-format=ROW --sync-binlog=1 --log-bin-trust-function-creators"
            ));
        }
        let text = format!(
            "{name}: wrote to {path}\n{listed}{name}: restart the server, and run `lifeboat wal setup {name}` again\n"
        );
        return Ok((text, row(WalSetupState::NeedsRestart, None)));
    }
    // The archiver leaves a quiet server's file alone, which would not test the privilege for that.
    server.flush().map_err(|error| {
        let grant = server
            .missing_grant(&error.to_string())
            .map(|grant| format!("an administrator can allow it: {grant}"));
        grant.into_iter().fold(Failure::from(error), Failure::hint)
    })?;
    let report = database.push(&repository, &[], context)?;
    server.warnings().into_iter().for_each(|text| context.output.warning(&format!("{name}: {text}")));
    if database.settings.container.is_none() {
        let missing = find_programs(&source.spec.attachment(), None).err();
        missing.into_iter().for_each(|error| context.output.warning(&format!("{name}: {}", error.message)));
    }
    let text = format!(
        "{name}: the binary log can be archived; recoveries reach back to the first backup with it\n"
    );
    Ok((text, row(WalSetupState::Proved, report.and_then(|report| report.last_file))))
}
