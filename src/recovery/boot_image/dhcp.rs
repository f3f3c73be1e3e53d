//! Asks a DHCP server for an address (RFC 2131), without renewal: a rescue usually ends before the lease expires.
//!
//! Hosts with networkd or NetworkManager have no standalone client. The caller routes broadcasts to the interface.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, UdpSocket};
use std::time::{Duration, Instant};

use engine::crypto::derive::random_bytes;

const REPLY_TIMEOUT: Duration = Duration::from_secs(4);
const MAGIC_COOKIE: [u8; 4] = [99, 130, 83, 99];
const OPTIONS_OFFSET: usize = 240;
/// The options, followed by the message types.
const SUBNET_MASK: u8 = 1;
const ROUTER: u8 = 3;
const NAME_SERVERS: u8 = 6;
const MTU: u8 = 26;
const REQUESTED_ADDRESS: u8 = 50;
const MESSAGE_TYPE: u8 = 53;
const SERVER_ID: u8 = 54;
const REQUESTED_OPTIONS: u8 = 55;
/// RFC 3442, and the code that Microsoft's servers use for the same.
const CLASSLESS_ROUTES: [u8; 2] = [121, 249];
const DISCOVER: u8 = 1;
const OFFER: u8 = 2;
const REQUEST: u8 = 3;
const ACKNOWLEDGE: u8 = 5;

/// A server's options. The offered address is added as `REQUESTED_ADDRESS`.
type DhcpOptions = BTreeMap<u8, Vec<u8>>;

/// The lease for the interface `mac`, as `ADDRESS/PREFIX,GATEWAY,MTU,NAME-SERVERS`. Further routes follow as
/// `,NETWORK/PREFIX=GATEWAY …`, beginning with those on the link, whose gateway is 0.0.0.0.
pub fn lease(mac: [u8; 6]) -> io::Result<String> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 68))?;
    socket.set_broadcast(true)?;
    socket.set_read_timeout(Some(REPLY_TIMEOUT))?;
    let id: [u8; 4] = random_bytes();
    let exchange = |kind: u8, offer: &DhcpOptions, reply_kind: u8| -> io::Result<DhcpOptions> {
        socket.send_to(&encode_request(id, mac, kind, offer), (Ipv4Addr::BROADCAST, 67))?;
        let (mut packet, started) = ([0; 1500], Instant::now());
        while started.elapsed() < REPLY_TIMEOUT {
            let length = socket.recv(&mut packet)?;
            if let Some(reply) = parse(&packet[..length], id)
                .filter(|answer| answer.get(&MESSAGE_TYPE) == Some(&vec![reply_kind]))
            {
                return Ok(reply);
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    };
    Ok(format_lease(&exchange(REQUEST, &exchange(DISCOVER, &DhcpOptions::new(), OFFER)?, ACKNOWLEDGE)?))
}

fn encode_request(id: [u8; 4], mac: [u8; 6], kind: u8, offer: &DhcpOptions) -> Vec<u8> {
    // Set the broadcast flag, because the interface has no address yet.
    let mut packet =
        [&[1, 1, 6, 0][..], &id, &[0, 0, 0x80, 0], &[0; 16], &mac, &[0; 202], &MAGIC_COOKIE].concat();
    // RFC 3442 wants the classless routes to be requested before the router.
    let wanted = [&CLASSLESS_ROUTES[..], &[SUBNET_MASK, ROUTER, NAME_SERVERS, MTU]].concat();
    packet.extend([MESSAGE_TYPE, 1, kind, REQUESTED_OPTIONS, wanted.len() as u8].iter().chain(&wanted));
    for (code, value) in offer.iter().filter(|(code, _)| [REQUESTED_ADDRESS, SERVER_ID].contains(code)) {
        packet.extend([*code, value.len() as u8].iter().chain(value));
    }
    packet.push(255);
    // Relays drop packets shorter than a BOOTP message.
    packet.resize(packet.len().max(300), 0);
    packet
}

fn parse(packet: &[u8], id: [u8; 4]) -> Option<DhcpOptions> {
    let (head, mut rest) = packet
        .split_at_checked(OPTIONS_OFFSET)
        .filter(|(head, _)| head[4..8] == id && head.ends_with(&MAGIC_COOKIE))?;
    let mut options = DhcpOptions::from([(REQUESTED_ADDRESS, head[16..20].to_vec())]);
    loop {
        rest = match rest {
            [] | [_] | [255, ..] => return Some(options),
            [0, rest @ ..] => rest,
            [code, length, rest @ ..] => {
                let (value, rest) = rest.split_at_checked(usize::from(*length))?;
                // A long option comes in several parts (RFC 3396).
                if *code != REQUESTED_ADDRESS {
                    options.entry(*code).or_default().extend(value);
                }
                rest
            }
        };
    }
}

/// Destination, prefix and gateway of each classless route; `None` if the option is malformed.
fn parse_routes(mut option: &[u8]) -> Option<Vec<(Ipv4Addr, u8, Ipv4Addr)>> {
    let mut routes = Vec::new();
    while let Some((&prefix, rest)) = option.split_first() {
        let (significant, rest) =
            rest.split_at_checked(usize::from(prefix).div_ceil(8)).filter(|_| prefix <= 32)?;
        let (gateway, rest) = rest.split_first_chunk::<4>()?;
        let mut octets = [0; 4];
        octets[..significant.len()].copy_from_slice(significant);
        let mask = u32::MAX.checked_shl(32 - u32::from(prefix)).unwrap_or(0);
        routes.push((Ipv4Addr::from(u32::from_be_bytes(octets) & mask), prefix, Ipv4Addr::from(*gateway)));
        option = rest;
    }
    Some(routes).filter(|routes| !routes.is_empty())
}

fn format_lease(options: &DhcpOptions) -> String {
    let addresses = |code: u8, count: usize| {
        let all = options.get(&code).into_iter().flat_map(|value| value.as_chunks::<4>().0).take(count);
        Vec::from_iter(all.map(|one| Ipv4Addr::from(*one).to_string())).join(" ")
    };
    let prefix = options.get(&SUBNET_MASK).map_or(24, |mask| mask.iter().map(|byte| byte.count_ones()).sum());
    let mtu = options.get(&MTU).and_then(|value| value[..].try_into().ok()).map_or(1500, u16::from_be_bytes);
    let classless = CLASSLESS_ROUTES.iter().find_map(|code| parse_routes(options.get(code)?));
    // With classless routes, the router option does not count.
    let mut gateway = if classless.is_some() { String::new() } else { addresses(ROUTER, 1) };
    let mut routes = classless.unwrap_or_default();
    if let Some(default) = routes.iter().position(|(_, prefix, via)| *prefix == 0 && !via.is_unspecified()) {
        gateway = routes.remove(default).2.to_string();
    }
    routes.sort_by_key(|(.., via)| !via.is_unspecified());
    let routes =
        Vec::from_iter(routes.iter().map(|(to, prefix, via)| format!("{to}/{prefix}={via}"))).join(" ");
    let (address, name_servers) = (addresses(REQUESTED_ADDRESS, 1), addresses(NAME_SERVERS, 3));
    let separator = if routes.is_empty() { "" } else { "," };
    format!("{address}/{prefix},{gateway},{mtu},{name_servers}{separator}{routes}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lease_with(options: &[&[u8]]) -> String {
        let head = [&[0; 16][..], &[10, 0, 0, 7], &[0; 216], &MAGIC_COOKIE, &[ROUTER, 4, 10, 9, 9, 9]];
        format_lease(&parse(&[head.concat(), options.concat()].concat(), [0; 4]).unwrap())
    }

    #[test]
    fn classless_routes_replace_the_router_unless_they_are_malformed() {
        let (network, on_link) = ([16, 10, 0, 10, 0, 0, 1], [32, 10, 0, 0, 1, 0, 0, 0, 0]);
        for code in CLASSLESS_ROUTES {
            assert_eq!(
                lease_with(&[&[code, 7], &network, &[code, 9], &on_link]),
                "10.0.0.7/24,,1500,,10.0.0.1/32=0.0.0.0 10.0.0.0/16=10.0.0.1"
            );
        }
        assert_eq!(
            lease_with(&[&[121, 5, 0, 10, 0, 0, 1], &[249, 7], &network]),
            "10.0.0.7/24,10.0.0.1,1500,"
        );
        assert_eq!(
            lease_with(&[&[121, 7, 12, 10, 255, 10, 0, 0, 1]]),
            "10.0.0.7/24,,1500,,10.240.0.0/12=10.0.0.1"
        );
        for malformed in [&[121, 3, 16, 10, 0][..], &[121, 10, 33, 1, 2, 3, 4, 5, 6, 7, 8, 9], &[121, 0]] {
            assert_eq!(lease_with(&[malformed]), "10.0.0.7/24,10.9.9.9,1500,");
        }
    }
}
