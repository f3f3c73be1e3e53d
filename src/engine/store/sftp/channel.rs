//! Sends SFTP requests over the pipes of an `ssh`, any number at once, and hands each its reply.
//!
//! A request is queued when its future is first polled. There are no time limits here: `remote` has them.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader, BufWriter};
use tokio::process::{ChildStdin, ChildStdout};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::store::sftp::wire::{
    self, PacketType, SftpAttributes, SftpDirEntry, SftpReply, SftpRequest, StatusCode,
};
use crate::sys::parallel::lock;

const VERSION: u32 = 3;
const PACKET_MAX_BYTES: u32 = 1 << 20;

#[derive(Clone, Debug)]
pub(crate) enum SftpError {
    /// The server has refused the request, with this message.
    Status(StatusCode, String),
    Ended,
    /// A reply cannot be parsed, or does not fit its request.
    Malformed,
}

/// The waiter for each request id, or the reason why the session ended.
type PendingRequests = Result<HashMap<u32, oneshot::Sender<SftpReply>>, SftpError>;

pub(crate) struct SftpChannel {
    outbox: mpsc::UnboundedSender<Vec<u8>>,
    pending: Arc<Mutex<PendingRequests>>,
    next_id: AtomicU32,
    reader: JoinHandle<()>,
}

impl SftpChannel {
    /// Performs the handshake; also returns the names of the server's extensions.
    pub(crate) async fn begin(
        input: ChildStdout,
        mut output: ChildStdin,
    ) -> Result<(Self, Vec<String>), SftpError> {
        output
            .write_all(&SftpRequest::new(PacketType::Init).finish(VERSION))
            .await
            .map_err(|_| SftpError::Ended)?;
        let mut input = BufReader::new(input);
        let (_, SftpReply::Version(extensions)) = receive(&mut input).await? else {
            return Err(SftpError::Malformed);
        };
        let (outbox, packets) = mpsc::unbounded_channel();
        let pending = Arc::new(Mutex::new(Ok(HashMap::new())));
        tokio::spawn(transmit(packets, output));
        let reader = tokio::spawn(dispatch_replies(input, Arc::clone(&pending)));
        Ok((Self { outbox, pending, next_id: AtomicU32::new(1), reader }, extensions))
    }

    async fn request(&self, request: SftpRequest) -> Result<SftpReply, SftpError> {
        let (id, (sender, reply)) = (self.next_id.fetch_add(1, Ordering::Relaxed), oneshot::channel());
        lock(&self.pending).as_mut().map_err(|error| error.clone())?.insert(id, sender);
        self.outbox.send(request.finish(id)).map_err(|_| SftpError::Ended)?;
        match reply.await {
            Ok(SftpReply::Status(code, message)) if code != StatusCode::Ok => {
                Err(SftpError::Status(code, message))
            }
            Ok(reply) => Ok(reply),
            Err(_) => Err(lock(&self.pending).as_ref().err().cloned().unwrap_or(SftpError::Ended)),
        }
    }

    /// Sends a request that has no result but its status.
    pub(crate) async fn request_status(&self, request: SftpRequest) -> Result<(), SftpError> {
        let SftpReply::Status(..) = self.request(request).await? else { return Err(SftpError::Malformed) };
        Ok(())
    }

    pub(crate) async fn request_handle(&self, request: SftpRequest) -> Result<Bytes, SftpError> {
        let SftpReply::Handle(handle) = self.request(request).await? else {
            return Err(SftpError::Malformed);
        };
        Ok(handle)
    }

    /// The first `N` numbers of the reply to an extension.
    pub(crate) async fn request_numbers<const N: usize>(
        &self,
        request: SftpRequest,
    ) -> Result<[u64; N], SftpError> {
        let SftpReply::Numbers(numbers) = self.request(request).await? else {
            return Err(SftpError::Malformed);
        };
        numbers.first_chunk().copied().ok_or(SftpError::Malformed)
    }

    async fn attributes(&self, request: SftpRequest) -> Result<SftpAttributes, SftpError> {
        let SftpReply::Attributes(attributes) = self.request(request).await? else {
            return Err(SftpError::Malformed);
        };
        Ok(attributes)
    }

    pub(crate) async fn stat(&self, path: impl AsRef<[u8]>) -> Result<SftpAttributes, SftpError> {
        self.attributes(SftpRequest::new(PacketType::Stat).string(path)).await
    }

    pub(crate) async fn lstat(&self, path: impl AsRef<[u8]>) -> Result<SftpAttributes, SftpError> {
        self.attributes(SftpRequest::new(PacketType::Lstat).string(path)).await
    }

    pub(crate) async fn fstat(&self, handle: Bytes) -> Result<SftpAttributes, SftpError> {
        self.attributes(SftpRequest::new(PacketType::Fstat).string(handle)).await
    }

    pub(crate) async fn read(&self, handle: Bytes, offset: u64, length: u32) -> Result<Bytes, SftpError> {
        let request = SftpRequest::new(PacketType::Read).string(handle).offset(offset).number(length);
        let SftpReply::Data(data) = self.request(request).await? else { return Err(SftpError::Malformed) };
        Ok(data)
    }

    pub(crate) async fn write(&self, handle: Bytes, offset: u64, data: &[u8]) -> Result<(), SftpError> {
        self.request_status(SftpRequest::new(PacketType::Write).string(handle).offset(offset).string(data))
            .await
    }

    pub(crate) async fn readdir(&self, handle: Bytes) -> Result<Vec<SftpDirEntry>, SftpError> {
        let request = SftpRequest::new(PacketType::ReadDir).string(handle);
        let SftpReply::Names(entries) = self.request(request).await? else {
            return Err(SftpError::Malformed);
        };
        Ok(entries)
    }

    pub(crate) async fn close(&self, handle: Bytes) -> Result<(), SftpError> {
        self.request_status(SftpRequest::new(PacketType::Close).string(handle)).await
    }

    pub(crate) async fn remove(&self, path: impl AsRef<[u8]>) -> Result<(), SftpError> {
        self.request_status(SftpRequest::new(PacketType::Remove).string(path)).await
    }
}

impl Drop for SftpChannel {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

/// Writes packets until the channel is dropped. If that fails, ssh is ending, which the reader notices.
async fn transmit(mut packets: mpsc::UnboundedReceiver<Vec<u8>>, output: ChildStdin) -> std::io::Result<()> {
    let mut output = BufWriter::new(output);
    while let Some(packet) = packets.recv().await {
        output.write_all(&packet).await?;
        if packets.is_empty() {
            output.flush().await?;
        }
    }
    Ok(())
}

async fn dispatch_replies(mut input: BufReader<ChildStdout>, pending: Arc<Mutex<PendingRequests>>) {
    let end_reason = loop {
        let (id, reply) = match receive(&mut input).await {
            Ok(received) => received,
            Err(error) => break error,
        };
        match lock(&pending).as_mut().ok().and_then(|all| all.remove(&id)) {
            // Some requests are never awaited.
            Some(waiter) => drop(waiter.send(reply)),
            None => break SftpError::Malformed,
        }
    };
    *lock(&pending) = Err(end_reason);
}

async fn receive(input: &mut BufReader<ChildStdout>) -> Result<(u32, SftpReply), SftpError> {
    let length = input.read_u32().await.map_err(|_| SftpError::Ended)?;
    if length > PACKET_MAX_BYTES {
        return Err(SftpError::Malformed);
    }
    let mut packet = vec![0; length as usize];
    input.read_exact(&mut packet).await.map_err(|_| SftpError::Ended)?;
    wire::parse(packet.into()).ok_or(SftpError::Malformed)
}
