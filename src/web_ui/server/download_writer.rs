//! The writer for a download. The response begins only with the second piece, so that an early failure can still be
//! explained on a page, and a small file needs no transfer slot.

use std::io::{self, Write};

use http_body_util::Either;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::download::Download;
use crate::server::response::{self, PortalResponse};
use crate::transfer::{ActiveDownloads, DownloadSender};

/// An odd size, so that a truncated tar archive rarely ends on a block boundary.
const PIECE_BYTES: usize = (512 << 10) + 1;

/// A connection that is waiting for its response headers.
pub(crate) struct Responder {
    pub reply: oneshot::Sender<PortalResponse>,
    pub _permit: OwnedSemaphorePermit,
}

impl Responder {
    pub(crate) fn respond(self, response: PortalResponse) -> io::Result<()> {
        self.reply.send(response).map_err(|_| io::Error::other("the connection was closed"))
    }
}

pub(crate) struct DownloadWriter<'a> {
    download: &'a Download,
    transfers: &'a ActiveDownloads,
    /// `None` once the response has begun.
    pub responder: Option<Responder>,
    transfer: Option<DownloadSender>,
    piece: Vec<u8>,
    written_bytes: u64,
    /// Bytes to discard after a rewind, because they were already written.
    skip_bytes: u64,
}

impl<'a> DownloadWriter<'a> {
    pub(crate) fn new(download: &'a Download, transfers: &'a ActiveDownloads, responder: Responder) -> Self {
        Self {
            download,
            transfers,
            responder: Some(responder),
            transfer: None,
            piece: Vec::new(),
            written_bytes: 0,
            skip_bytes: 0,
        }
    }

    /// The download is about to be written from its beginning.
    pub(crate) fn rewind(&mut self) {
        self.skip_bytes = self.written_bytes;
    }

    /// Returns the length of the download.
    pub(crate) fn finish(&mut self) -> io::Result<u64> {
        let piece = std::mem::take(&mut self.piece);
        if let Some(responder) = self.responder.take() {
            responder.respond(response::attachment(self.download, Either::Left(piece.into())))?;
        } else if let Some(transfer) = &mut self.transfer {
            transfer.send(piece)?;
            transfer.finish()?;
        }
        Ok(self.written_bytes)
    }

    /// Sends an archive's last piece, so that the archive ends inside the member that could not be read.
    pub(crate) fn abort(mut self) {
        if let Some(transfer) = self.transfer.as_mut().filter(|_| self.download.length_bytes().is_none()) {
            // Ignore errors: the client may have caused the abort.
            let _ = transfer.send(self.piece);
        }
    }

    fn send_piece(&mut self) -> io::Result<()> {
        let transfer = match &mut self.transfer {
            Some(transfer) => transfer,
            unbegun => {
                let (transfer, body) = self
                    .transfers
                    .begin()
                    .ok_or_else(|| io::Error::other("too many downloads are in progress"))?;
                let head = response::attachment(self.download, Either::Right(body));
                self.responder.take().map(|caller| caller.respond(head)).transpose()?;
                unbegun.insert(transfer)
            }
        };
        transfer.send(std::mem::replace(&mut self.piece, Vec::with_capacity(PIECE_BYTES)))
    }
}

impl Write for DownloadWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.skip_bytes > 0 || bytes.is_empty() {
            let len = self.skip_bytes.min(bytes.len() as u64);
            self.skip_bytes -= len;
            return Ok(len as usize);
        }
        if self.piece.len() == PIECE_BYTES {
            self.send_piece()?;
        }
        let len = bytes.len().min(PIECE_BYTES - self.piece.len());
        self.piece.extend_from_slice(&bytes[..len]);
        self.written_bytes += len as u64;
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
