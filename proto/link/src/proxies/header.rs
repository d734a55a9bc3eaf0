//! Reads a header of the PROXY protocol: version 1, which is a line of text, or version 2, which is binary.
//!
//! Invariant: no byte after the header is read. Those belong to TLS or HTTP.

use std::{io, net::SocketAddr};

use ppp::{v1, v2};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::limits;

/// These bytes tell the versions apart. Every header is longer.
pub(super) const START_BYTES: usize = v2::PROTOCOL_PREFIX.len();

const V1_START: &[u8] = b"PROXY ";
/// By the specification, with the line break.
const V1_BYTES_MAX: usize = 107;
/// The part of version 2 that every header has. It ends with the length of the rest.
const V2_FIXED_BYTES: usize = 16;

/// Why no header was read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HeaderError {
    #[error("the connection begins with other bytes")]
    Missing,
    #[error("the header is invalid or too long")]
    Invalid,
    #[error(transparent)]
    Read(#[from] io::Error),
}

/// The client's address; `None` if the proxy speaks for itself, as in a health check, or its client has no IP address.
pub(crate) async fn read(
    socket: &mut (impl AsyncRead + Unpin),
) -> Result<Option<SocketAddr>, HeaderError> {
    let mut header = vec![0; START_BYTES];
    socket.read_exact(&mut header).await?;
    if header.starts_with(V1_START) {
        read_v1(socket, header).await
    } else if header == v2::PROTOCOL_PREFIX {
        read_v2(socket, header).await
    } else {
        Err(HeaderError::Missing)
    }
}

/// Reads a header if the connection begins with one. Otherwise returns the few bytes that it has read to find out.
pub(crate) async fn skip(socket: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>, HeaderError> {
    let starts = [V1_START, v2::PROTOCOL_PREFIX];
    let mut seen = Vec::new();
    while !starts.contains(&&seen[..]) {
        seen.push(socket.read_u8().await?);
        if !starts.iter().any(|start| start.starts_with(&seen)) {
            return Ok(seen);
        }
    }
    read(&mut seen.as_slice().chain(socket)).await?;
    Ok(Vec::new())
}

/// Whether a header begins with these bytes.
pub(super) fn is_start(bytes: &[u8; START_BYTES]) -> bool {
    bytes.starts_with(V1_START) || bytes == v2::PROTOCOL_PREFIX
}

async fn read_v1(
    socket: &mut (impl AsyncRead + Unpin),
    mut header: Vec<u8>,
) -> Result<Option<SocketAddr>, HeaderError> {
    while !header.contains(&b'\n') && header.len() < V1_BYTES_MAX {
        header.push(socket.read_u8().await?);
    }
    let header = v1::Header::try_from(&header[..]).map_err(|_| HeaderError::Invalid)?;
    Ok(match header.addresses {
        v1::Addresses::Tcp4(from) => Some((from.source_address, from.source_port).into()),
        v1::Addresses::Tcp6(from) => Some((from.source_address, from.source_port).into()),
        v1::Addresses::Unknown => None,
    })
}

async fn read_v2(
    socket: &mut (impl AsyncRead + Unpin),
    mut header: Vec<u8>,
) -> Result<Option<SocketAddr>, HeaderError> {
    header.resize(V2_FIXED_BYTES, 0);
    socket.read_exact(&mut header[START_BYTES..]).await?;
    let rest = u16::from_be_bytes([header[V2_FIXED_BYTES - 2], header[V2_FIXED_BYTES - 1]]);
    let length = V2_FIXED_BYTES + usize::from(rest);
    if length > limits::PROXY_HEADER_BYTES_MAX {
        return Err(HeaderError::Invalid);
    }
    header.resize(length, 0);
    socket.read_exact(&mut header[V2_FIXED_BYTES..]).await?;
    let header = v2::Header::try_from(&header[..]).map_err(|_| HeaderError::Invalid)?;
    Ok(match header.addresses {
        _ if header.command == v2::Command::Local => None,
        v2::Addresses::IPv4(from) => Some((from.source_address, from.source_port).into()),
        v2::Addresses::IPv6(from) => Some((from.source_address, from.source_port).into()),
        v2::Addresses::Unix(_) | v2::Addresses::Unspecified => None,
    })
}
