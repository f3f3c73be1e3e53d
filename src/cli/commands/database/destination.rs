//! Parses the destination of `database restore`.

use database::restore::LoadTarget;

/// Parses `[USER@]SERVER[:PORT]`, where SERVER is a host name, an IPv6 address in brackets, or a socket path.
pub(super) fn parse_destination(destination: &str, target: &mut LoadTarget) -> Option<()> {
    let (user, server) = match destination.rsplit_once('@') {
        Some((user, server)) => (Some(user), server),
        None => (None, destination),
    };
    if user == Some("") || server.is_empty() {
        return None;
    }
    target.user = user.map(str::to_owned);
    let (host, port) = match server.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, "")) => (address, None),
        Some((address, port)) => (address, Some(port.strip_prefix(':')?)),
        None => match server.rsplit_once(':') {
            Some((host, port)) if !host.contains(':') => (host, Some(port)),
            _ => (server, None),
        },
    };
    if let Some(port) = port {
        port.parse::<u16>().ok().filter(|port| *port > 0)?;
        target.port = Some(port.to_owned());
    }
    match host {
        "" => return None,
        socket if socket.contains('/') => target.socket = Some(socket.to_owned()),
        host => target.host = Some(host.to_owned()),
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_are_told_apart() {
        let read = |destination: &str| {
            let mut target = LoadTarget::default();
            parse_destination(destination, &mut target)
                .map(|()| (target.user, target.host, target.socket, target.port))
        };
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(read("db1"), Some((None, some("db1"), None, None)));
        assert_eq!(read("me@db1:5433"), Some((some("me"), some("db1"), None, some("5433"))));
        assert_eq!(read("/run/pg:5433"), Some((None, None, some("/run/pg"), some("5433"))));
        assert_eq!(read("[::1]:5432"), Some((None, some("::1"), None, some("5432"))));
        assert_eq!(read("::1"), Some((None, some("::1"), None, None)));
        for destination in ["", "@db1", "db1:", "db1:x", "db1:0", ":5432"] {
            assert_eq!(read(destination), None, "{destination}");
        }
    }
}
