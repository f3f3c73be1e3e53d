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
/// The options of RFC 2132, followed by the message types.
const SUBNET_MASK: u8 = 1;
const ROUTER: u8 = 3;
const NAME_SERVERS: u8 = 6;
const MTU: u8 = 26;
const REQUESTED_ADDRESS: u8 = 50;
const MESSAGE_TYPE: u8 = 53;
const SERVER_ID: u8 = 54;
const DISCOVER: u8 = 1;
const OFFER: u8 = 2;
const REQUEST: u8 = 3;
const ACKNOWLEDGE: u8 = 5;

/// A server's options. The offered address is added as `REQUESTED_ADDRESS`.
type DhcpOptions = BTreeMap<u8, Vec<u8>>;

/// The lease for the interface `mac`, as `ADDRESS/PREFIX,GATEWAY,MTU,NAME-SERVERS`.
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
    packet.extend([MESSAGE_TYPE, 1, kind, 55, 4, SUBNET_MASK, ROUTER, NAME_SERVERS, MTU]);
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
                options.entry(*code).or_insert(value.to_vec());
                rest
            }
        };
    }
}

fn format_lease(options: &DhcpOptions) -> String {
    let addresses = |code: u8, count: usize| {
        let all = options.get(&code).into_iter().flat_map(|value| value.chunks_exact(4)).take(count);
        Vec::from_iter(all.map(|one| Ipv4Addr::new(one[0], one[1], one[2], one[3]).to_string())).join(" ")
    };
    let prefix = options.get(&SUBNET_MASK).map_or(24, |mask| mask.iter().map(|byte| byte.count_ones()).sum());
    let mtu = options.get(&MTU).and_then(|value| value[..].try_into().ok()).map_or(1500, u16::from_be_bytes);
    format!(
        "{}/{prefix},{},{mtu},{}",
        addresses(REQUESTED_ADDRESS, 1),
        addresses(ROUTER, 1),
        addresses(NAME_SERVERS, 3)
    )
}
