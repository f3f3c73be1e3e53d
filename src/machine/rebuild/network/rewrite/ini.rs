//! Rewrites the two formats that consist of sections: systemd.network(5), and NetworkManager's nm-settings-keyfile(5).

use super::NetworkRewrite;
use crate::rebuild::network::is_ipv6;

/// The lines of each section, with its name. The first has no name.
struct IniFile(Vec<(String, Vec<String>)>);

fn key_and_value(line: &str) -> Option<(&str, &str)> {
    line.split_once('=').map(|(key, value)| (key.trim(), value.trim()))
}

impl IniFile {
    fn parse(text: &str) -> Self {
        let mut sections = vec![(String::new(), Vec::new())];
        for line in text.lines() {
            match line.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
                Some(name) => sections.push((name.to_owned(), Vec::new())),
                None => sections.last_mut().into_iter().for_each(|(_, lines)| lines.push(line.to_owned())),
            }
        }
        Self(sections)
    }

    fn values<'a>(&'a self, section: &'a str, key: &'a str) -> impl Iterator<Item = &'a str> {
        let lines = self.0.iter().filter(move |(name, _)| name == section).flat_map(|(_, lines)| lines);
        lines
            .filter_map(|line| key_and_value(line))
            .filter(move |(own, _)| *own == key)
            .map(|(_, value)| value)
    }

    /// Removes the `keys` of `section`, also with a number, as in `address1` and `route1_options`.
    fn remove(&mut self, section: &str, keys: &[&str]) {
        let is_removed =
            |key: &str| keys.contains(&key.split(|c: char| c.is_ascii_digit()).next().unwrap_or(key));
        for (_, lines) in self.0.iter_mut().filter(|(name, _)| name == section) {
            lines.retain(|line| !key_and_value(line).is_some_and(|(key, _)| is_removed(key)));
        }
    }

    /// Adds `new_lines` to the first `section`, which is created if they need it.
    fn add(&mut self, section: &str, new_lines: impl IntoIterator<Item = String>) {
        let new_lines = Vec::from_iter(new_lines);
        match self.0.iter_mut().find(|(name, _)| name == section) {
            Some((_, lines)) => drop(lines.splice(..0, new_lines)),
            None if new_lines.is_empty() => {}
            None => self.0.push((section.to_owned(), new_lines)),
        }
    }

    fn render(self) -> String {
        let lines = self.0.into_iter().flat_map(|(name, lines)| {
            (!name.is_empty()).then(|| format!("[{name}]")).into_iter().chain(lines)
        });
        lines.map(|line| line + "\n").collect()
    }
}

pub(super) fn rewrite_networkd(edit: &NetworkRewrite, text: &str) -> Option<String> {
    let mut file = IniFile::parse(text);
    let patterns =
        ["Name", "MACAddress", "PermanentMACAddress"].into_iter().flat_map(|key| file.values("Match", key));
    let is_matched = patterns.flat_map(str::split_whitespace).any(|pattern| edit.is_selected_by(pattern));
    if !is_matched && !edit.has_old_address(text) {
        return None;
    }
    file.0.retain(|(name, _)| name != "Address" && name != "Route");
    file.remove("Network", &["Address", "Gateway", "DNS", "DHCP"]);
    file.remove("Link", &["MTUBytes"]);
    file.remove("DHCPv4", &["ClientIdentifier"]);
    if let Some(new) = &edit.new {
        let addresses = new.addresses.iter().map(|address| format!("Address={address}"));
        let servers = new.static_name_servers().iter().map(|server| format!("DNS={server}"));
        file.add(
            "Network",
            new.uses_dhcp4().then(|| "DHCP=ipv4".into()).into_iter().chain(addresses).chain(servers),
        );
        // So that the server knows the machine as it has known the rescue system.
        file.add("DHCPv4", new.uses_dhcp4().then(|| "ClientIdentifier=mac".into()));
        file.add("Link", new.unusual_mtu().map(|mtu| format!("MTUBytes={mtu}")));
        for route in new.static_routes() {
            let mut lines = vec![format!("Destination={}", route.to), format!("Gateway={}", route.via)];
            lines.extend(route.is_on_link.then(|| "GatewayOnLink=yes".into()));
            file.0.push(("Route".into(), lines));
        }
    }
    Some(file.render())
}

pub(super) fn rewrite_keyfile(edit: &NetworkRewrite, text: &str) -> Option<String> {
    let mut file = IniFile::parse(text);
    let mut names = file.values("connection", "interface-name").chain(file.values("ethernet", "mac-address"));
    let is_matched = names.any(|name| edit.is_selected_by(name));
    drop(names);
    if !is_matched && !edit.has_old_address(text) {
        return None;
    }
    let new = edit.new.clone().unwrap_or_default();
    for (section, ipv6) in [("ipv4", false), ("ipv6", true)] {
        let addresses = Vec::from_iter(new.fixed_addresses(ipv6));
        if ipv6 && addresses.is_empty() && file.values(section, "method").all(|method| method != "manual") {
            continue;
        }
        file.remove(
            section,
            &["method", "address", "addresses", "gateway", "dns", "ignore-auto-dns", "route"],
        );
        let is_automatic = addresses.is_empty() || !ipv6 && new.uses_dhcp4();
        let mut lines = vec![format!("method={}", if is_automatic { "auto" } else { "manual" })];
        lines.extend((1..).zip(addresses).map(|(number, address)| format!("address{number}={address}")));
        // NetworkManager itself adds a route to a gateway outside the subnet.
        for (number, route) in (1..).zip(new.static_routes().filter(|route| is_ipv6(route.via) == ipv6)) {
            lines.push(if route.is_default {
                format!("gateway={}", route.via)
            } else {
                format!("route{number}={},{}", route.to, route.via)
            });
        }
        let servers = new.static_name_servers().iter().filter(|server| is_ipv6(server) == ipv6);
        let servers = String::from_iter(servers.map(|server| format!("{server};")));
        lines.extend((!servers.is_empty()).then(|| format!("dns={servers}")));
        file.add(section, lines);
    }
    file.remove("ethernet", &["mtu"]);
    file.add("ethernet", new.unusual_mtu().map(|mtu| format!("mtu={mtu}")));
    Some(file.render())
}
