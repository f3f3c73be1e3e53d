//! Lets a drill's guest read the repository, and nothing else: the protocol of `lifeboat serve`, over a virtual serial port.
//!
//! This process reads from the store, so the guest needs no credentials. No request reaches a call that writes.

use std::io::{self, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::sync::Mutex;
use std::thread;

use bytes::Bytes;
use engine::base::error_kind::chain;
use engine::store::ObjectMeta;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::key::{ObjectKey, check_prefix};
use engine::store::serve::wire::{
    self, ClientHello, ListedObject, ServeOp, ServeReply, ServeRequest, ServerHello, VERSION,
};
use engine::store::ssh::error::RemoteError;
use engine::sys::parallel::lock;

/// The number of concurrent requests, and the maximum size of a response.
const WORKERS: usize = 8;
const RESPONSE_MAX_BYTES: u64 = 1 << 30;

pub(crate) struct GuestChannel<'a> {
    pub client: &'a Client,
    /// The last error in reaching the store. It does not count against the backup.
    pub outage: Mutex<Option<String>>,
}

impl GuestChannel<'_> {
    /// Serves `port` until it is closed.
    pub(crate) fn serve(&self, port: &UnixStream) -> io::Result<()> {
        let (mut input, output) = (BufReader::new(port), Mutex::new(port));
        let Some(ClientHello { .. }) = wire::read(&mut input)? else { return Ok(()) };
        lock(&output)
            .write_all(&wire::encode(&ServerHello { lifeboat: VERSION, ..ServerHello::default() }))?;
        let reply = |request: ServeRequest| {
            let result = self.handle_request(&request);
            let (error, body) = (result.as_ref().err().cloned(), result.unwrap_or_default());
            let mut output = lock(&output);
            output.write_all(&wire::encode(&ServeReply {
                id: request.id,
                bytes: body.len() as u64,
                fault: error,
                lax: false,
            }))?;
            output.write_all(&body)
        };
        thread::scope(|scope| {
            let (requests, queue) = crossbeam_channel::bounded(WORKERS);
            for queue in std::iter::repeat_n(queue, WORKERS) {
                scope.spawn(move || queue.into_iter().try_for_each(reply));
            }
            while let Some(request) = wire::read::<ServeRequest>(&mut input)? {
                io::copy(&mut input.by_ref().take(request.bytes), &mut io::sink())?;
                requests.send(request).map_err(io::Error::other)?;
            }
            Ok(())
        })
    }

    fn handle_request(&self, request: &ServeRequest) -> Result<Bytes, RemoteError> {
        let (client, key) = (self.client, || ObjectKey::new(request.key.as_str()));
        let entries = |objects: Vec<ObjectMeta>| {
            let all = objects.into_iter().map(|meta| (meta.key.to_string(), meta.size, meta.modified));
            Bytes::from(wire::encode(&all.collect::<Vec<ListedObject>>()))
        };
        let result = match request.op {
            ServeOp::Get => client.get_bounded(&key()?, request.end.min(RESPONSE_MAX_BYTES)),
            ServeOp::Range
                if request
                    .end
                    .checked_sub(request.start)
                    .is_some_and(|bytes| bytes <= RESPONSE_MAX_BYTES) =>
            {
                client.get_range(&key()?, request.start..request.end)
            }
            ServeOp::Stat => client.stat(&key()?).map(|meta| entries(vec![meta])),
            ServeOp::List => check_prefix(&request.key).and_then(|()| client.list(&request.key)).map(entries),
            _ => return Err(RemoteError::Denied { why: "a drill's guest only reads".into() }),
        };
        result.map_err(|error| {
            let is_object_error = matches!(
                error,
                StoreError::NotFound { .. } | StoreError::ShortRead { .. } | StoreError::TooLarge { .. }
            );
            if !is_object_error && !error.is_unreadable() {
                *lock(&self.outage) = Some(chain(&error));
            }
            error.into()
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use engine::store::directory::DirectoryStore;

    use super::*;

    #[test]
    fn a_guest_reads_and_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let client = Client::new(Arc::new(DirectoryStore::create(dir.path()).unwrap())).unwrap();
        client.create(&ObjectKey::new("index/a").unwrap(), "precious".into()).unwrap();
        let (channel, (guest, port)) =
            (GuestChannel { client: &client, outage: Mutex::default() }, UnixStream::pair().unwrap());
        thread::scope(|scope| {
            scope.spawn(|| channel.serve(&port).unwrap());
            let mut guest = BufReader::new(guest);
            guest.get_mut().write_all(b"{\"lifeboat\":[1],\"path\":\"/\"}\n").unwrap();
            wire::read::<ServerHello>(&mut guest).unwrap().unwrap();
            let mut ask = |op, key: &str| {
                let request = ServeRequest { id: 1, op, key: key.into(), bytes: 3, start: 3, end: 8 };
                guest.get_mut().write_all(&[&wire::encode(&request)[..], b"new"].concat()).unwrap();
                let reply: ServeReply = wire::read(&mut guest).unwrap().unwrap();
                reply.fault.is_none().then(|| io::read_to_string(guest.by_ref().take(reply.bytes)).unwrap())
            };
            for (op, key) in [
                (ServeOp::Put, "index/a"),
                (ServeOp::Delete, "index/a"),
                (ServeOp::Create, "index/b"),
                (ServeOp::Get, "../x"),
                (ServeOp::Get, "index/b"),
            ] {
                assert_eq!(ask(op, key), None, "{op:?} {key}");
            }
            assert_eq!(ask(ServeOp::Get, "index/a").unwrap(), "precious");
            assert_eq!(ask(ServeOp::Range, "index/a").unwrap(), "cious");
        });
        assert_eq!(*lock(&channel.outage), None);
    }
}
