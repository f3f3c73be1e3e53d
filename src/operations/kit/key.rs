//! The kit's key: a passphrase for a separate key slot, typed, generated, or divided into shares.

use std::path::Path;

use context::exit::Failure;
use context::new_keys::NewPassphraseArgs;
use context::opening::{open_choice, prompts, read_passphrase};
use context::secrets::{PassphraseSource, prompt_new};
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::base::text_decode;
use engine::base::time::Clock as _;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::crypto::shares::{KeyShare, SHARES_MAX, ShareError, combine, generate_shares};
use engine::repo::keys::certificate::ANY_HOST;
use engine::repo::keys::slots::{NewSlot, create_slot, list_slots, remove_slot};
use engine::repo::open::Repository;
use engine::repo::open::pin::LocationPin;
use engine::sys::clock::SystemClock;
use engine::sys::file::read_text;

use crate::kit::{FILE_MAX_BYTES, KitArchive, PASSPHRASE_FILE, ShareThreshold};

/// The number of letters and digits in a share.
const SHARE_LEN: usize = 48;

/// The passphrase that opens a kit, and its key slot.
#[derive(Default)]
pub(crate) struct KitKey {
    /// `None` if the key is reused from an earlier kit whose archive did not contain the passphrase.
    pub passphrase: Option<SecretText>,
    pub slot: String,
    pub is_new: bool,
    /// True if the archive contains the passphrase.
    pub is_in_archive: bool,
    pub sharing: Option<ShareThreshold>,
    /// The shares to print; empty if they were printed for an earlier kit.
    pub shares: Vec<SecretText>,
}

impl KitKey {
    /// Picks the key, in order of preference: as requested by `args`, from the kit being updated, the `typed`
    /// passphrase, or a new passphrase.
    pub(crate) fn choose(
        args: &KitKeyArgs,
        previous_kit: Option<&KitArchive>,
        repository_passphrase: Option<SecretText>,
        repository: &Repository,
    ) -> Result<Self, Failure> {
        let new_key = |passphrase: SecretText| Self::add(passphrase, repository);
        if let Some(sharing) = args.shares {
            let (passphrase, shares) = generate_shares(sharing.needed, sharing.total);
            return Ok(Self { sharing: Some(sharing), shares, ..new_key(passphrase)? });
        }
        if args.key_inside {
            return Ok(Self { is_in_archive: true, ..new_key(generate_shares(2, 2).0)? });
        }
        if let Some(passphrase) = args.passphrase.read()? {
            return new_key(passphrase);
        }
        let slots = list_slots(repository.client())?;
        let has_slot = |before: &&KitArchive| slots.iter().any(|slot| slot.name == before.manifest.slot);
        let existing_key = |slot: &str| Self { slot: slot.to_owned(), ..Self::default() };
        match (previous_kit.filter(has_slot), repository_passphrase) {
            (Some(before), typed) => Ok(Self {
                passphrase: before
                    .passphrase
                    .as_deref()
                    .and_then(|bytes| text_decode::secret(bytes).ok())
                    .or(typed.filter(|_| repository.keyring().origin() == before.manifest.slot)),
                is_in_archive: before.passphrase.is_some(),
                sharing: before.manifest.sharing,
                ..existing_key(&before.manifest.slot)
            }),
            (None, Some(passphrase)) => {
                Ok(Self { passphrase: Some(passphrase), ..existing_key(repository.keyring().origin()) })
            }
            (None, None) => new_key(prompt_new("New passphrase for the kit: ").map_err(|failure| {
                failure.hint("give the kit a key with --new-passphrase-file, --shares 2/3 or --key-inside")
            })?),
        }
    }

    /// Takes the passphrase of a key that is reused from `file`, or else asks for it.
    pub(crate) fn unlock(
        &mut self,
        file: Option<&Path>,
        choice: &RepositoryChoice,
        context: &Context,
    ) -> Result<(), Failure> {
        let passphrase = match file {
            Some(file) => PassphraseSource::File(file.to_owned()).read("")?,
            None => prompt_passphrase(self.sharing, context)?,
        };
        ensure_opens_slot(&passphrase, &self.slot, choice, context)?;
        self.passphrase = Some(passphrase);
        Ok(())
    }

    fn add(passphrase: SecretText, repository: &Repository) -> Result<Self, Failure> {
        let recipient = SlotRecipient::passphrase(passphrase.clone(), WORK_FACTOR_DEFAULT)?;
        let new_slot = NewSlot {
            role: Role::Restorer,
            label: "kit",
            host: ANY_HOST,
            group: None,
            created: SystemClock.now(),
        };
        let slot = create_slot(repository.client(), repository.keyring(), &recipient, &new_slot, &prompts())?;
        Ok(Self { passphrase: Some(passphrase), slot: slot.to_string(), is_new: true, ..Self::default() })
    }

    /// Removes the newly added slot after creating the kit has failed.
    pub(crate) fn roll_back(&self, repository: &Repository, failure: Failure) -> Failure {
        if !self.is_new {
            return failure;
        }
        match remove_slot(repository.client(), repository.keyring(), &self.slot) {
            Ok(()) => failure,
            Err(_) => failure.hint(format!("remove its key: lifeboat key remove {}", self.slot)),
        }
    }
}

/// Fails unless `passphrase` opens the `slot` of a kit in `choice`.
pub(crate) fn ensure_opens_slot(
    passphrase: &SecretText,
    slot: &str,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<(), Failure> {
    let source = Some(PassphraseSource::Text(passphrase.clone()));
    let choice = RepositoryChoice { identity_files: Vec::new(), passphrase: source, ..choice.clone() };
    let mut repository = open_choice(context, &choice, Role::Restorer)?;
    // The kits of several machines may have one passphrase.
    if repository.keyring().origin() != slot {
        LocationPin::of(&context.state_dir()?, &repository.client().location())
            .remember_slot(Role::Restorer, slot);
        repository = open_choice(context, &choice, Role::Restorer)?;
    }
    if repository.keyring().origin() != slot {
        return Err(Failure::new(ErrorKind::Key, "this passphrase opens another key slot than the kit's")
            .hint("give the kit a new key with --new-passphrase or --shares; the kit was not changed"));
    }
    Ok(())
}

/// The repository's passphrase, unless identity files are given. Cached in `choice` to prompt only once.
pub(crate) fn repository_passphrase(choice: &mut RepositoryChoice) -> Result<Option<SecretText>, Failure> {
    if !choice.identity_files.is_empty() {
        return Ok(None);
    }
    let source = choice.passphrase.clone().unwrap_or(PassphraseSource::Terminal);
    let passphrase = read_passphrase(&source, choice)?;
    choice.passphrase = Some(PassphraseSource::Text(passphrase.clone()));
    Ok(Some(passphrase))
}

/// The passphrase of the kit unpacked in `dir`, taken from the options, the kit, shares or the terminal.
pub(crate) fn kit_passphrase(
    dir: &Path,
    sharing: Option<ShareThreshold>,
    shares_file: Option<&Path>,
    context: &Context,
) -> Result<SecretText, Failure> {
    if let Some(file) = shares_file {
        let text = SecretText::new(read_text(file, FILE_MAX_BYTES)?);
        return combine(&parse_shares(text.expose())?).map_err(share_failure);
    }
    let passphrase_file = Some(dir.join(PASSPHRASE_FILE)).filter(|path| path.exists());
    let source = PassphraseSource::from_flags(&context.global)
        .or(passphrase_file.map(PassphraseSource::File))
        .or_else(|| PassphraseSource::from_environment(&context.environment));
    source.map_or_else(|| prompt_passphrase(sharing, context), |source| source.read(""))
}

/// Asks for the passphrase of a kit, or for its shares.
pub(crate) fn prompt_passphrase(
    sharing: Option<ShareThreshold>,
    context: &Context,
) -> Result<SecretText, Failure> {
    match sharing {
        Some(sharing) => prompt_shares(sharing.needed, Vec::new(), context),
        None => {
            let input = PassphraseSource::Terminal.read("Passphrase of the kit, or a share: ")?;
            match KeyShare::parse(input.expose()) {
                Ok(share) => prompt_shares(share.needed, vec![share], context),
                Err(_) => Ok(input),
            }
        }
    }
}

/// Parses a file of shares. Each starts on a new line and may wrap onto the next, as on the printed page.
fn parse_shares(text: &str) -> Result<Vec<KeyShare>, Failure> {
    let mut lines = text_decode::entries(text).map(|(number, line)| (line, number));
    let mut shares = Vec::new();
    while let Some((line, number)) = lines.next() {
        let share = KeyShare::parse(line)
            .or_else(|error| KeyShare::parse(&[line, lines.next().ok_or(error)?.0].concat()));
        shares.push(
            share.map_err(|error| share_failure(error).context(format!("the share from line {number}")))?,
        );
    }
    Ok(shares)
}

fn share_failure(error: ShareError) -> Failure {
    Failure::new(ErrorKind::Key, error.to_string())
}

/// Explains why `input` was refused. The page prints a share on two lines, so one may have been left out.
fn explain_share_error(input: &str, error: &ShareError) -> String {
    match input.chars().filter(char::is_ascii_alphanumeric).count() {
        count @ ..SHARE_LEN => format!(
            "this share is incomplete: it has {count} of {SHARE_LEN} characters; type both lines as one"
        ),
        _ => error.to_string(),
    }
}

/// Prompts for each share in turn, asking again after a typo.
fn prompt_shares(needed: u8, mut shares: Vec<KeyShare>, context: &Context) -> Result<SecretText, Failure> {
    while shares.len() < usize::from(needed) {
        let prompt = format!("Share {} of {needed}: ", shares.len() + 1);
        let input =
            context.output.prompt(&prompt, "specify a file with one share per line: --shares-file FILE")?;
        match KeyShare::parse(&input) {
            Ok(share) if shares.iter().any(|other| other.is_same(&share)) => {
                prompts().show_message("You have already entered this share.");
            }
            Ok(share) => shares.push(share),
            Err(error) => prompts().show_message(&format!("{}.", explain_share_error(&input, &error))),
        }
    }
    combine(&shares).map_err(share_failure)
}

/// The key of a new kit.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "The kit's key")]
pub struct KitKeyArgs {
    /// Print N shares of a new key, any M of which open the repository; each share is printed on its own sheet
    #[arg(long, value_name = "M/N", value_parser = parse_sharing, conflicts_with = "key_inside")]
    pub shares: Option<ShareThreshold>,

    /// Store a new key in the archive: anyone who has the archive can read every backup
    #[arg(long)]
    pub key_inside: bool,

    /// Read the present passphrase of the kit that is renewed; it is needed to add the login of a new store
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shares", "key_inside", "new_passphrase_file"])]
    pub kit_passphrase_file: Option<std::path::PathBuf>,

    #[command(flatten)]
    pub passphrase: NewPassphraseArgs,
}

impl KitKeyArgs {
    /// The files that hold the kit's passphrase.
    pub(crate) fn files(&self) -> impl Iterator<Item = &std::path::PathBuf> {
        self.kit_passphrase_file.iter().chain(&self.passphrase.new_passphrase_file)
    }
}

fn parse_sharing(text: &str) -> Result<ShareThreshold, String> {
    let invalid =
        || format!("expected M/N, such as 2/3: N shares (2 to {SHARES_MAX}), any M of which are enough");
    let (needed, total) = text.split_once('/').ok_or_else(invalid)?;
    let (needed, total) = (needed.parse().map_err(|_| invalid())?, total.parse().map_err(|_| invalid())?);
    ((2..=total).contains(&needed) && total <= SHARES_MAX)
        .then_some(ShareThreshold { needed, total })
        .ok_or_else(invalid)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_of_a_share_is_called_incomplete_and_a_whole_one_mistyped() {
        let shares = generate_shares(2, 2).1;
        let share = shares[0].expose();
        assert!(explain_share_error(&share[..26], &ShareError::Mistyped).contains("incomplete"));
        assert!(explain_share_error(share, &ShareError::Mistyped).contains("mistyped"));
        assert_eq!(share.len(), SHARE_LEN);
    }
}
