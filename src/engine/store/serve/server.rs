//! The server's side: reads requests, and carries out those that are allowed, each on a thread of its own.
//!
//! The directory store does the work, so no key leaves the directory and no link is followed. The client may be an
//! attacker: what it can make this process hold in memory is bounded, and a refused body is never kept.

use std::io::{self, BufRead, Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::{Condvar, Mutex, PoisonError};
use std::thread;

use bytes::Bytes;

use crate::store::directory::DirectoryStore;
use crate::store::key::Key;
use crate::store::kind::ObjectKind;
use crate::store::rights::Act;
use crate::store::serve::access::{Access, Job};
use crate::store::serve::quota::Quota;
use crate::store::serve::wire::{self, Entry, Hello, Reply, Request, VERSION, Welcome};
use crate::store::ssh::fault::Fault;
use crate::store::{BlockingStore as _, ObjectMeta};

/// Limits on concurrent requests and on their total bytes. A single request may exceed the byte limit.
const JOBS_MAX: usize = 32;
const HELD_MAX_BYTES: u64 = 96 << 20;
/// The assumed size of a listing.
const LISTING_BYTES: u64 = 16 << 20;

/// What `authorized_keys` says about a login.
#[derive(Clone, Debug)]
pub struct Service {
    pub directory: PathBuf,
    pub access: Access,
    pub quota: Option<Quota>,
}

/// The requests that are being worked on: their number and their bytes.
#[derive(Default)]
struct Budget {
    held: Mutex<(usize, u64)>,
    freed: Condvar,
}

struct Share<'a>(&'a Budget, u64);

impl Budget {
    fn take(&self, bytes: u64) -> Share<'_> {
        let is_spent = |held: &mut (usize, u64)| {
            held.0 > 0 && (held.0 >= JOBS_MAX || held.1.saturating_add(bytes) > HELD_MAX_BYTES)
        };
        let held = self.held.lock().unwrap_or_else(PoisonError::into_inner);
        let mut held = self.freed.wait_while(held, is_spent).unwrap_or_else(PoisonError::into_inner);
        *held = (held.0 + 1, held.1 + bytes);
        Share(self, bytes)
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let mut held = self.0.held.lock().unwrap_or_else(PoisonError::into_inner);
        *held = (held.0 - 1, held.1 - self.1);
        self.0.freed.notify_one();
    }
}

impl Service {
    /// Serves one client until its input ends. An error means that it broke the protocol, or has gone.
    pub fn serve(&self, mut input: impl BufRead, mut output: impl Write + Send) -> io::Result<()> {
        // An SFTP client would wait for an answer, and this side for the end of its line.
        if input.fill_buf()?.first().is_some_and(|byte| *byte != b'{') {
            return Err(io::Error::other("this key is for Lifeboat alone: use an ssh:// address"));
        }
        let Some(hello) = wire::read::<Hello>(&mut input)? else { return Ok(()) };
        let store = self.open(&hello);
        let fault = store.as_ref().err().cloned();
        output.write_all(&wire::line(&Welcome {
            lifeboat: VERSION,
            roles: self.access.roles.clone(),
            fault,
        }))?;
        output.flush()?;
        store.map_or(Ok(()), |store| self.answer_all(&store, input, &Mutex::new(output)))
    }

    fn open(&self, hello: &Hello) -> Result<DirectoryStore, Fault> {
        if !hello.lifeboat.contains(&VERSION) {
            let why =
                format!("the server speaks version {VERSION} of the protocol; update the older Lifeboat");
            return Err(Fault::Invalid { why });
        }
        // Subdirectories are refused too: permissions match keys relative to the root.
        let real = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).ok();
        if real(Path::new(&hello.path)).is_none_or(|meant| Some(meant) != real(&self.directory)) {
            let why = format!("this key is for {} and no other directory", self.directory.display());
            return Err(Fault::Invalid { why });
        }
        if hello.create && self.access.allows(Act::Create, ObjectKind::Config.prefix()) {
            Ok(DirectoryStore::create(&self.directory)?)
        } else {
            Ok(DirectoryStore::open(&self.directory)?)
        }
    }

    fn answer_all(
        &self,
        store: &DirectoryStore,
        mut input: impl BufRead,
        output: &Mutex<impl Write + Send>,
    ) -> io::Result<()> {
        let budget = Budget::default();
        let reply = |id: u64, outcome: Result<Bytes, Fault>| {
            let (fault, body) = (outcome.as_ref().err().cloned(), outcome.unwrap_or_default());
            let line = wire::line(&Reply { id, bytes: body.len() as u64, fault, lax: store.is_lax_now() });
            let mut output = output.lock().unwrap_or_else(PoisonError::into_inner);
            output.write_all(&line).and_then(|()| output.write_all(&body)).and_then(|()| output.flush())
        };
        thread::scope(|scope| -> io::Result<()> {
            while let Some(request) = wire::read::<Request>(&mut input)? {
                let mut rest = input.by_ref().take(request.bytes);
                let job = match self.access.admit(&request) {
                    Ok(job) => job,
                    Err(fault) => {
                        reply(request.id, Err(fault))?;
                        io::copy(&mut rest, &mut io::sink())?;
                        continue;
                    }
                };
                let share = budget.take(held_bytes(store, &job).max(request.bytes));
                let mut body = Vec::new();
                body.try_reserve_exact(usize::try_from(request.bytes).map_err(io::Error::other)?)?;
                if (rest.read_to_end(&mut body)? as u64) < request.bytes {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                let (id, reply) = (request.id, &reply);
                thread::Builder::new().spawn_scoped(scope, move || {
                    // If the client has gone, the input ends too.
                    let _ = reply(id, self.carry_out(store, job, body.into()));
                    drop(share);
                })?;
            }
            Ok(())
        })
    }

    fn carry_out(&self, store: &DirectoryStore, job: Job, body: Bytes) -> Result<Bytes, Fault> {
        let charged = |key: &Key, write: &dyn Fn() -> Result<(), Fault>| match &self.quota {
            Some(quota) => quota.within((&self.directory, store), (key, body.len() as u64), write),
            None => write(),
        };
        match job {
            Job::Create(key) => charged(&key, &|| Ok(store.create_now(&key, &body)?))?,
            Job::Put(key) => charged(&key, &|| Ok(store.put_now(&key, &body)?))?,
            Job::Delete(key) => store.delete_now(&key)?,
            Job::Get(key, max_bytes) => return Ok(store.get_now(&key, max_bytes)?),
            Job::Range(key, range) => return Ok(store.get_range_now(&key, range)?),
            Job::Stat(key) => return Ok(entries(vec![store.stat_now(&key)?])),
            Job::List(prefix) => return Ok(entries(store.list_now(&prefix)?)),
        }
        Ok(Bytes::new())
    }
}

/// The size of the answer to `job`, roughly.
fn held_bytes(store: &DirectoryStore, job: &Job) -> u64 {
    let size = |key: &Key| store.stat_now(key).map_or(0, |meta| meta.size);
    match job {
        Job::Get(key, max_bytes) => size(key).min(*max_bytes),
        Job::Range(key, range) => size(key).min(range.end.saturating_sub(range.start)),
        Job::List(_) => LISTING_BYTES,
        _ => 0,
    }
}

fn entries(objects: Vec<ObjectMeta>) -> Bytes {
    let entry = |meta: ObjectMeta| (meta.key.to_string(), meta.size, meta.modified);
    wire::line(&objects.into_iter().map(entry).collect::<Vec<Entry>>()).into()
}
