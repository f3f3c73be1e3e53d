//! Opens a repository as a new machine would: with the user's key, and without any local files.
//!
//! A local cache or state could make a repository look intact although no other machine can use it.

use std::cell::{Cell, OnceCell};

use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::maintain::recover::survey::ViewOpener;
use engine::repo::keys::keyring::Keyring;
use engine::repo::open::pin::LocationPin;
use engine::repo::open::stores::load_config;
use engine::repo::open::{LocalPaths, Repository};
use engine::store::client::Client;

use crate::exit::Failure;
use crate::opening::{self, Credentials};
use crate::scratch::ScratchDir;
use crate::{Context, RepositoryChoice};

pub struct FreshOpener<'a> {
    context: &'a Context,
    choice: &'a RepositoryChoice,
    /// Asked for only once.
    credentials: OnceCell<Credentials>,
    keyring: Option<Keyring>,
    scratch: ScratchDir,
    open_count: Cell<u32>,
}

impl<'a> FreshOpener<'a> {
    pub fn new(context: &'a Context, choice: &'a RepositoryChoice) -> Result<Self, Failure> {
        let scratch = ScratchDir::create(None, "fresh", context)?;
        Ok(Self {
            context,
            choice,
            credentials: OnceCell::new(),
            keyring: None,
            scratch,
            open_count: Cell::new(0),
        })
    }

    /// Like [`Self::new`], with the key that has opened `repository`, so that the user is not prompted twice.
    pub fn with_key_of(
        context: &'a Context,
        choice: &'a RepositoryChoice,
        repository: &Repository,
    ) -> Result<Self, Failure> {
        Ok(Self { keyring: Some(repository.keyring().clone()), ..Self::new(context, choice)? })
    }

    /// The repository's fingerprint from the configuration, or else the one pinned on this machine.
    pub fn pin_for(&self, client: &Client) -> Option<String> {
        let local_pin =
            || LocationPin::of(&self.context.state_dir().ok()?, &client.location()).pinned().ok()?;
        self.choice.fingerprint.clone().or_else(local_pin)
    }
}

impl ViewOpener for FreshOpener<'_> {
    type Error = Failure;

    fn open(&self, client: Client) -> Result<Repository, Failure> {
        let local_dir =
            self.scratch.path.join(self.open_count.replace(self.open_count.get() + 1).to_string());
        let listener = self.context.listener.clone();
        let paths =
            LocalPaths { cache: local_dir.join("cache"), state: local_dir.join("state"), monitor: listener };
        let config = match load_config(&client) {
            Ok(config) => config,
            Err(error) => {
                return opening::open_without_config(self.context, self.choice, client, paths, &error);
            }
        };
        if let Some(keyring) =
            self.keyring.clone().filter(|one| one.contents().keys.len() == config.public.generations.len())
        {
            return Ok(Repository::from_parts(client, config, keyring, None, paths)?);
        }
        let credentials = match self.credentials.get() {
            Some(credentials) => credentials,
            None => {
                let loaded = Credentials::load(self.choice)?;
                self.credentials.get_or_init(|| loaded)
            }
        };
        let pinned = self.pin_for(&client);
        opening::open_with(client, config, credentials, Role::Restorer, pinned.as_deref(), paths)
    }

    fn kind_of(error: &Failure) -> ErrorKind {
        error.kind()
    }
}
