//! Rewrites a device in a file of netplan. The file loses its comments.

use yaml_rust2::yaml::Hash;
use yaml_rust2::{Yaml, YamlEmitter, YamlLoader};

use super::NetworkRewrite;
use crate::rebuild::network::IpSettings;

const DEVICE_TYPES: [&str; 5] = ["ethernets", "bridges", "bonds", "vlans", "wifis"];
const REPLACED_KEYS: [&str; 7] =
    ["addresses", "gateway4", "gateway6", "routes", "dhcp4", "dhcp-identifier", "mtu"];

fn text(text: &str) -> Yaml {
    Yaml::String(text.to_owned())
}

fn list(texts: &[String]) -> Yaml {
    Yaml::Array(texts.iter().map(|one| text(one)).collect())
}

fn child<'a>(parent: &'a mut Yaml, key: &str) -> Option<&'a mut Yaml> {
    parent.as_mut_hash()?.get_mut(&text(key))
}

pub(super) fn rewrite(edit: &NetworkRewrite, contents: &str) -> Option<String> {
    let mut document = YamlLoader::load_from_str(contents).ok()?.into_iter().next()?;
    let network = child(&mut document, "network")?.as_mut_hash()?;
    let by_type =
        network.iter_mut().filter(|(kind, _)| kind.as_str().is_some_and(|kind| DEVICE_TYPES.contains(&kind)));
    let mut devices =
        by_type.filter_map(|(_, devices)| devices.as_mut_hash()).flat_map(|devices| devices.iter_mut());
    let (_, device) = devices.find(|(id, device)| {
        let names = [*id, &device["set-name"], &device["match"]["name"], &device["match"]["macaddress"]];
        let mut addresses = device["addresses"].as_vec().into_iter().flatten().filter_map(Yaml::as_str);
        names.into_iter().filter_map(Yaml::as_str).any(|name| edit.is_selected_by(name))
            || addresses.any(|address| edit.has_old_address(address))
    })?;
    let device = device.as_mut_hash()?;
    REPLACED_KEYS.iter().for_each(|key| drop(device.remove(&text(key))));
    let mut resolvers = device.remove(&text("nameservers")).and_then(Yaml::into_hash).unwrap_or_default();
    resolvers.remove(&text("addresses"));
    if let Some(new) = &edit.new {
        device.extend(settings(new).into_iter().map(|(key, value)| (text(key), value)));
        let servers = new.static_name_servers();
        resolvers.extend((!servers.is_empty()).then(|| (text("addresses"), list(servers))));
    }
    device.extend((!resolvers.is_empty()).then(|| (text("nameservers"), Yaml::Hash(resolvers))));
    let mut out = String::new();
    YamlEmitter::new(&mut out).dump(&document).ok()?;
    Some(out + "\n")
}

fn settings(new: &IpSettings) -> Vec<(&'static str, Yaml)> {
    let mut settings = vec![("dhcp4", Yaml::Boolean(new.uses_dhcp4()))];
    // So that the server knows the machine as it has known the rescue system.
    settings.extend(new.uses_dhcp4().then(|| ("dhcp-identifier", text("mac"))));
    settings.extend((!new.addresses.is_empty()).then(|| ("addresses", list(&new.addresses))));
    let routes = Vec::from_iter(new.static_routes().map(|route| {
        let on_link = route.is_on_link.then(|| (text("on-link"), Yaml::Boolean(true)));
        Yaml::Hash(Hash::from_iter(
            [(text("to"), text(route.to)), (text("via"), text(route.via))].into_iter().chain(on_link),
        ))
    }));
    settings.extend((!routes.is_empty()).then_some(("routes", Yaml::Array(routes))));
    settings.extend(new.unusual_mtu().map(|mtu| ("mtu", Yaml::Integer(mtu.into()))));
    settings
}
