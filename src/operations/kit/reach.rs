//! Finds out whether a repository's server answers, so that a boot image can choose among its interfaces.
//!
//! It only connects: the credentials are sealed until somebody types the kit's passphrase.

use std::net::{TcpStream, ToSocketAddrs as _, UdpSocket};
use std::time::Duration;

use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::store::location::{self, StoreLocation};
use engine::store::scheme::Scheme;

use crate::kit::connection::StoreConnection;
use crate::kit::{KIT_DIR, open};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);
const SSH_PORT: u16 = 22;

/// Fails unless `host` accepts a connection on `port`.
pub fn reach_port(host: &str, port: u16) -> Result<(), Failure> {
    let failure = |why: String| Failure::new(ErrorKind::Failed, format!("{host}, port {port}: {why}"));
    let name = host.trim_matches(['[', ']']);
    let mut why = "it has no address".to_owned();
    for address in (name, port).to_socket_addrs().map_err(|error| failure(error.to_string()))? {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(_) => return Ok(()),
            Err(error) => why = error.to_string(),
        }
    }
    Err(failure(why))
}

/// Fails unless the first server on the way to `url` accepts a connection.
pub fn reach_store(url: &str, context: &Context) -> Result<(), Failure> {
    let dir = context.environment.path("HOME").unwrap_or_default().join(KIT_DIR);
    let connections = open::read_manifest(&dir, context).map(|kit| kit.ways).unwrap_or_default();
    match first_server(url, &connections)? {
        Some((host, port)) => reach_port(&host, port),
        None if Scheme::of(url) == Scheme::Rclone => ensure_default_route(),
        None => Ok(()),
    }
}

/// For a server whose name only rclone knows. Connecting a UDP socket chooses a route, and sends nothing.
fn ensure_default_route() -> Result<(), Failure> {
    let has_route =
        |own: &str, other: &str| UdpSocket::bind(own).and_then(|socket| socket.connect(other)).is_ok();
    // Addresses for documentation (RFC 5737 and RFC 3849).
    let is_found = has_route("0.0.0.0:0", "203.0.113.1:9") || has_route("[::]:0", "[2001:db8::1]:9");
    is_found.then_some(()).ok_or_else(|| Failure::new(ErrorKind::Failed, "there is no default route"))
}

/// The host and port to which a client of `url` connects; `None` for a directory, or if it is not known.
fn first_server(url: &str, connections: &[StoreConnection]) -> Result<Option<(String, u16)>, Failure> {
    Ok(match location::parse(url).map_err(|error| Failure::from_error(error.kind(), &error))? {
        StoreLocation::Directory(_) => None,
        StoreLocation::Ssh(address) => {
            let saved = connections.iter().find(|one| one.url == url).and_then(|one| one.servers.last());
            Some(saved.map_or((address.host, address.port.unwrap_or(SSH_PORT)), |server| {
                (server.host.clone(), server.port.parse().unwrap_or(SSH_PORT))
            }))
        }
        StoreLocation::Rclone(_) => {
            let login = connections.iter().find(|one| one.url == url).and_then(|one| one.rclone.as_ref());
            login.and_then(|login| login.endpoint.as_deref()).map(host_and_port)
        }
        StoreLocation::S3(options) => {
            let amazon = format!("s3.{}.amazonaws.com", options.region.as_deref().unwrap_or("us-east-1"));
            Some(host_and_port(&options.proxy.or(options.endpoint).unwrap_or(amazon)))
        }
    })
}

pub(crate) fn host_and_port(url: &str) -> (String, u16) {
    let (scheme, rest) = url.split_once("://").unwrap_or(("https", url));
    let authority = rest.split('/').next().and_then(|all| all.rsplit('@').next()).unwrap_or(rest);
    let explicit = authority.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = explicit.unwrap_or((authority, if scheme == "http" { 80 } else { 443 }));
    (host.to_owned(), port)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::connection::SshServer;

    #[test]
    fn the_first_server_is_the_endpoint_the_proxy_or_the_jump_host() {
        let server =
            |host: &str| SshServer { host: host.into(), port: "2222".into(), ..SshServer::default() };
        let (url, servers) = ("sftp://nas/repo".into(), vec![server("inner"), server("jump")]);
        let known = [StoreConnection { url, servers, ..StoreConnection::default() }];
        for (url, host, port) in [
            ("sftp://nas/repo", "jump", 2222),
            ("sftp://me@other/repo", "other", 22),
            ("s3://bucket/a?region=eu-west-1", "s3.eu-west-1.amazonaws.com", 443),
            ("s3://bucket/a?endpoint=http://192.0.2.9:9000", "192.0.2.9", 9000),
            ("s3://bucket/a?endpoint=https://[2001:db8::1]", "[2001:db8::1]", 443),
            ("s3://bucket/a?endpoint=https://store&proxy=http://proxy:3128", "proxy", 3128),
        ] {
            assert_eq!(first_server(url, &known).unwrap(), Some((host.to_owned(), port)), "{url}");
        }
        assert_eq!(first_server("/mnt/repo", &known).unwrap(), None);
    }
}
