//! Rewrites the stanzas of an interface in interfaces(5), for ifupdown and ifupdown2.

use super::NetworkRewrite;
use crate::rebuild::network::{IpSettings, is_ipv6};

const REPLACED_OPTIONS: [&str; 9] = [
    "address",
    "netmask",
    "broadcast",
    "network",
    "gateway",
    "pointopoint",
    "dns-nameservers",
    "dns-nameserver",
    "mtu",
];
const STANZA_WORDS: [&str; 8] =
    ["iface", "auto", "mapping", "source", "source-directory", "rename", "no-auto-down", "no-scripts"];

fn first_word(line: &str) -> &str {
    line.split_whitespace().next().unwrap_or_default()
}

pub(super) fn rewrite(edit: &NetworkRewrite, text: &str) -> Option<String> {
    let name = &edit.old.interface;
    let begins_stanza =
        |line: &str| STANZA_WORDS.contains(&first_word(line)) || first_word(line).starts_with("allow-");
    let lines = Vec::from_iter(text.lines());
    let mut new_stanzas = edit.new.as_ref().map(|new| stanzas(name, new)).unwrap_or_default();
    let added = new_stanzas.concat();
    let is_replaced = |line: &str| {
        let sets_old = (line.contains("route") || line.contains("addr")) && edit.names_old(line);
        REPLACED_OPTIONS.contains(&first_word(line)) || sets_old || added.iter().any(|own| own == line)
    };
    let (mut out, mut is_found) = (Vec::new(), false);
    for stanza in lines.chunk_by(|_, next| !begins_stanza(next)) {
        let head = Vec::from_iter(stanza[0].split_whitespace());
        if head.len() < 2 || head[..2] != ["iface", name] {
            out.extend(stanza.iter().map(|line| (*line).to_owned()));
            continue;
        }
        is_found = true;
        let is_automatic = head.get(2) == Some(&"inet6") && matches!(head.get(3), Some(&("auto" | "dhcp")));
        let kept = Vec::from_iter(
            stanza[1..].iter().filter(|line| !is_replaced(line)).map(|line| (*line).to_owned()),
        );
        let options_end =
            kept.iter().rposition(|line| !first_word(line).is_empty() && !first_word(line).starts_with('#'));
        let (options, comments) = kept.split_at(options_end.map_or(0, |at| at + 1));
        if is_automatic {
            out.push(stanza[0].to_owned());
        } else if !new_stanzas.is_empty() {
            out.extend(new_stanzas.remove(0));
        } else if !options.is_empty() {
            out.push(format!("iface {name} {} manual", head.get(2).unwrap_or(&"inet")));
        }
        out.extend_from_slice(options);
        if !is_automatic {
            out.extend(new_stanzas.drain(..).flatten());
        }
        out.extend_from_slice(comments);
    }
    out.extend(new_stanzas.into_iter().flatten());
    is_found.then(|| out.join("\n") + "\n")
}

/// One stanza for each address, as lines.
fn stanzas(name: &str, new: &IpSettings) -> Vec<Vec<String>> {
    let mut stanzas = Vec::new();
    if let Some(lease) = &new.lease {
        stanzas
            .push(vec![format!("iface {name} {}", if is_ipv6(lease) { "inet6 auto" } else { "inet dhcp" })]);
    }
    for (family, ipv6) in [("inet", false), ("inet6", true)] {
        for (number, address) in new.fixed_addresses(ipv6).enumerate() {
            let mut stanza = vec![format!("iface {name} {family} static"), format!("    address {address}")];
            // ifupdown adds `onlink` to a default route by itself.
            for route in new.static_routes().filter(|route| number == 0 && is_ipv6(route.via) == ipv6) {
                stanza.push(if route.is_default && new.default_gateway(ipv6) == Some(route.via) {
                    format!("    gateway {}", route.via)
                } else {
                    format!("    up ip route append {} via {} dev {name} onlink", route.to, route.via)
                });
            }
            stanzas.push(stanza);
        }
    }
    if let Some(first) = stanzas.first_mut() {
        let servers = new.static_name_servers();
        first.extend((!servers.is_empty()).then(|| format!("    dns-nameservers {}", servers.join(" "))));
        first.extend(new.unusual_mtu().map(|mtu| format!("    mtu {mtu}")));
    }
    stanzas
}
