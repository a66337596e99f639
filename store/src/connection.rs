//! HTTP/1.1 over TCP or TLS, for one request at a time, with limits on size. The caller limits the
//! time.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Waker};

use httparse::Status;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

use crate::message::Response;
use crate::tls::Tls;
use crate::{MOST_BYTES, tcp};

/// The longest head of a response, and the longest line before a chunk.
const MOST_HEAD: usize = 8 * 1024;
const MOST_HEADERS: usize = 64;
/// The longest body: a record in base64 with some text around it.
const MOST_BODY: usize = 2 * MOST_BYTES;

pub(crate) struct Connection {
    pub(crate) address: SocketAddr,
    stream: Box<dyn Stream>,
    /// The server can get another request.
    is_open: bool,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

enum Length {
    Known(usize),
    Chunked,
}

impl Connection {
    pub(crate) async fn open(address: SocketAddr, tls: Option<&Tls>) -> io::Result<Self> {
        tcp::first_of_two(|| Self::open_once(address, tls)).await
    }

    async fn open_once(address: SocketAddr, tls: Option<&Tls>) -> io::Result<Self> {
        let stream = tcp::connect(address).await?;
        let stream: Box<dyn Stream> = match tls {
            None => Box::new(stream),
            Some(tls) => Box::new(tls.connector.connect(tls.name.clone(), stream).await?),
        };
        Ok(Self { address, stream, is_open: true })
    }

    /// Returns whether the connection can be used again: the server has neither closed it nor said
    /// anything without being asked.
    pub(crate) fn is_idle(&mut self) -> bool {
        let mut byte = [0];
        let mut context = Context::from_waker(Waker::noop());
        let read = Pin::new(&mut self.stream).poll_read(&mut context, &mut ReadBuf::new(&mut byte));
        self.is_open && read.is_pending()
    }

    pub(crate) async fn exchange(&mut self, request: &[u8]) -> io::Result<Response> {
        let sent = self.send(request).await;
        // A server that refuses a request may close the connection before it has read all of it.
        match self.receive().await {
            Ok(response) => {
                self.is_open &= sent.is_ok();
                Ok(response)
            }
            Err(error) => Err(sent.err().unwrap_or(error)),
        }
    }

    async fn send(&mut self, request: &[u8]) -> io::Result<()> {
        self.stream.write_all(request).await?;
        self.stream.flush().await
    }

    async fn receive(&mut self) -> io::Result<Response> {
        let mut buffer = Vec::new();
        let (mut response, length) = loop {
            match self.parse_head(&buffer)? {
                // Preliminary answers say nothing about the result.
                Some((used, response, _)) if response.status < 200 => drop(buffer.drain(..used)),
                Some((used, response, length)) => {
                    buffer.drain(..used);
                    break (response, length);
                }
                None => self.fill(&mut buffer).await?,
            }
        };
        response.body = match length {
            Length::Known(length) => self.read_known(buffer, length).await?,
            Length::Chunked => self.read_chunks(buffer).await?,
        };
        Ok(response)
    }

    /// Returns how long the head is, and the response without its body, or `None` if there is more
    /// to read.
    fn parse_head(&mut self, buffer: &[u8]) -> io::Result<Option<(usize, Response, Length)>> {
        let mut headers = [httparse::EMPTY_HEADER; MOST_HEADERS];
        let mut head = httparse::Response::new(&mut headers);
        let start = &buffer[..buffer.len().min(MOST_HEAD)];
        let used = match head.parse(start) {
            Ok(Status::Complete(used)) => used,
            Ok(Status::Partial) if buffer.len() < MOST_HEAD => return Ok(None),
            Ok(Status::Partial) => return Err(invalid("the head of its answer is too long")),
            Err(_) => return Err(invalid("this is no HTTP")),
        };
        let headers = head.headers.iter().map(|header| {
            (header.name.to_owned(), String::from_utf8_lossy(header.value).trim().to_owned())
        });
        let response = Response {
            status: head.code.unwrap_or_default(),
            headers: headers.collect(),
            body: Vec::new(),
        };
        let closes = response
            .header("connection")
            .is_some_and(|value| value.to_ascii_lowercase().contains("close"));
        self.is_open &= head.version == Some(1) && !closes;
        let length = length(&response)?;
        Ok(Some((used, response, length)))
    }

    async fn read_known(&mut self, mut buffer: Vec<u8>, length: usize) -> io::Result<Vec<u8>> {
        while buffer.len() < length {
            self.fill(&mut buffer).await?;
        }
        self.is_open &= buffer.len() == length;
        buffer.truncate(length);
        Ok(buffer)
    }

    async fn read_chunks(&mut self, mut buffer: Vec<u8>) -> io::Result<Vec<u8>> {
        let mut body = Vec::new();
        loop {
            let (start, size) = match httparse::parse_chunk_size(&buffer) {
                Ok(Status::Complete(found)) => found,
                Ok(Status::Partial) if buffer.len() < MOST_HEAD => {
                    self.fill(&mut buffer).await?;
                    continue;
                }
                _ => return Err(invalid("the length of a chunk is not valid")),
            };
            let size = usize::try_from(size).ok().filter(|size| *size <= MOST_BODY - body.len());
            let end = start + size.ok_or_else(|| invalid("its answer is too long"))?;
            while buffer.len() < end + 2 {
                self.fill(&mut buffer).await?;
            }
            if start == end {
                // Headers may follow. They are not read, so that the connection ends with them.
                self.is_open &= buffer[end..] == *b"\r\n";
                return Ok(body);
            }
            if buffer[end..end + 2] != *b"\r\n" {
                return Err(invalid("a chunk is longer than its length"));
            }
            body.extend_from_slice(&buffer[start..end]);
            buffer.drain(..end + 2);
        }
    }

    async fn fill(&mut self, buffer: &mut Vec<u8>) -> io::Result<()> {
        buffer.reserve(MOST_HEAD);
        if self.stream.read_buf(buffer).await? == 0 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "it was closed"));
        }
        Ok(())
    }
}

fn length(response: &Response) -> io::Result<Length> {
    let known = response.header("content-length");
    match (known, response.header("transfer-encoding")) {
        _ if response.status < 200 || matches!(response.status, 204 | 304) => Ok(Length::Known(0)),
        (None, Some(coding)) if coding.eq_ignore_ascii_case("chunked") => Ok(Length::Chunked),
        (Some(length), None) => match length.parse::<usize>() {
            Ok(length) if length <= MOST_BODY => Ok(Length::Known(length)),
            Ok(_) => Err(invalid("its answer is too long")),
            Err(_) => Err(invalid("the length of its answer is not valid")),
        },
        // A body that ends with the connection looks the same if a part of it is lost.
        _ => Err(invalid("its answer does not say how long it is")),
    }
}

fn invalid(why: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}
