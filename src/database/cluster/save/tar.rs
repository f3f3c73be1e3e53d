//! A base backup by `pg_basebackup`, for a server whose files cannot be read here: one tar, with the WAL at its end.
//! The program streams only a cluster without further tablespaces. From version 13 on the tar has a `backup_manifest`,
//! against which a restore verifies each file.

use std::io::{self, Read, Write as _};
use std::path::Path;
use std::thread;

use engine::repo::snapshot::attachment::{Attachment, ContributeError};
use zeroize::Zeroizing;

use crate::client::{attached_file, io_context};
use crate::cluster::TAR_ROLE;
use crate::cluster::archiver::{DIRECTORY, HOST_FILE, KEY_FILE};
use crate::cluster::save::{ArchiverSigner, BaseBackupWriter, WalExtent, manual_restore_manifest};
use crate::generator::GeneratorReader;
use crate::manifest::DumpManifest;
use crate::postgres::{connection_args, with_secrets};

const FILE: &str = "base.tar";
const BUFFER_BYTES: usize = 64 << 10;

impl BaseBackupWriter<'_> {
    /// `is_local` is true if only the job's `options` keep the files from being read directly.
    pub(super) fn save_as_tar(
        &mut self,
        attachment: &mut Attachment,
        is_local: bool,
    ) -> Result<(Option<WalExtent>, DumpManifest), ContributeError> {
        let (source, facts) = (self.source, &self.facts);
        let (server, name) = (&source.spec.server, &source.spec.name);
        if !facts.may_replicate {
            let role = &facts.role;
            return Err(ContributeError(format!(
                "the role {role} lacks the REPLICATION attribute, which a base backup needs: ALTER ROLE {role} REPLICATION"
            )));
        }
        if let Some(tablespace) = facts.tablespaces.first() {
            let hint = if is_local {
                "remove `options`, so that Lifeboat reads the files itself"
            } else {
                "run the job on the server's machine, as root or the server's account and with a superuser role"
            };
            return Err(ContributeError(format!(
                "pg_basebackup cannot stream the tablespace {}; {hint}",
                tablespace.name
            )));
        }
        if self.slot.is_none() {
            self.sink.warn(&format!(
                "database {name}: the server has no free replication slot, so this backup fails if a checkpoint \
                 occurs while it runs; raise max_replication_slots"
            ));
        }
        attachment.tool = Some(source.version_of("pg_basebackup")?);
        let base_args = [
            "--pgdata=-",
            "--format=tar",
            "--wal-method=fetch",
            "--checkpoint=fast",
            "--no-password",
            "--verbose",
        ];
        let mut arguments: Vec<String> = base_args.map(String::from).into();
        arguments.push(format!("--label=lifeboat {name}"));
        arguments.extend(connection_args(server));
        arguments.extend(server.options.iter().cloned());
        let mut output = source
            .start_without_stdin(with_secrets(server, server.invocation("pg_basebackup", arguments)))?;
        let mut put =
            |tar: &mut dyn Read| self.sink.put(attached_file(FILE, TAR_ROLE, "cluster"), tar).map(drop);
        if facts.is_superuser || source.spec.recovery_window.is_none() {
            put(&mut output).map_err(io_context(FILE))?;
        } else {
            self.archiver_signer = stream_and_find_signer(&mut output, put).map_err(io_context(FILE))?;
        }
        let extent = parse_extent(&output.stderr_tail());
        if extent.is_none() {
            self.sink.warn(&format!("database {name}: pg_basebackup did not report its WAL position"));
        }
        let mut steps = vec!["install -d -m 0700 -o postgres DIR".into(), format!("tar -x -C DIR < {FILE}")];
        steps.extend((facts.major > 12).then(|| "pg_verifybackup DIR".into()));
        Ok((extent, manual_restore_manifest(FILE, steps, &facts.version)))
    }
}

/// Streams `tar` to `put`, and returns who signs the server's WAL, if the tar says that.
fn stream_and_find_signer(
    tar: &mut dyn Read,
    put: impl FnOnce(&mut dyn Read) -> io::Result<()>,
) -> io::Result<Option<ArchiverSigner>> {
    let (pipe_reader, mut pipe) = io::pipe()?;
    let search = thread::spawn(move || {
        let mut archive = tar::Archive::new(pipe_reader);
        let paths = [HOST_FILE, KEY_FILE].map(|name| Path::new(DIRECTORY).join(name));
        let entry = archive
            .entries()
            .ok()?
            .map_while(Result::ok)
            .find(|entry| entry.path().is_ok_and(|path| paths.iter().any(|one| *one == path)))?;
        let is_key = entry.path().ok()?.ends_with(KEY_FILE);
        let mut contents = Zeroizing::new(Vec::with_capacity(BUFFER_BYTES));
        entry.take(BUFFER_BYTES as u64).read_to_end(&mut contents).ok()?;
        Some(if is_key {
            ArchiverSigner::Key(contents)
        } else {
            ArchiverSigner::Host(String::from_utf8_lossy(&contents).trim().to_owned())
        })
    });
    put(&mut GeneratorReader::new(move |out: &mut Vec<u8>| {
        tar.take(BUFFER_BYTES as u64).read_to_end(out)?;
        // This fails once the search has ended.
        let _ = pipe.write_all(out);
        Ok(out.len() == BUFFER_BYTES)
    }))?;
    Ok(search.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
}

/// Reads the output of `pg_basebackup --verbose`.
fn parse_extent(output: &str) -> Option<WalExtent> {
    let word_after = |mark: &str| output.split_once(mark)?.1.split_whitespace().next();
    Some(WalExtent {
        start: word_after("write-ahead log start point: ")?.parse().ok()?,
        end: word_after("write-ahead log end point: ")?.parse().ok()?,
        timeline: word_after(" on timeline ")?.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::parse_extent;

    #[test]
    fn the_position_is_read_from_what_the_program_says() {
        let words = "pg_basebackup: initiating base backup, waiting for checkpoint to complete\n\
                     pg_basebackup: checkpoint completed\n\
                     pg_basebackup: write-ahead log start point: 0/2000028 on timeline 1\n\
                     pg_basebackup: write-ahead log end point: 0/2000100\n\
                     pg_basebackup: base backup completed";
        let found = parse_extent(words).unwrap();
        assert_eq!((found.start.0, found.end.0, found.timeline), (0x200_0028, 0x200_0100, 1));
        assert!(parse_extent("something else").is_none());
    }
}
