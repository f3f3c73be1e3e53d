//! The starter runbooks that `runbook init` writes.

#[derive(Clone, Copy, Debug)]
pub struct StarterTemplate {
    pub name: &'static str,
    pub text: &'static str,
}

pub const STARTERS: [StarterTemplate; 5] = [
    StarterTemplate { name: "full-site-loss", text: include_str!("templates/full-site-loss.toml") },
    StarterTemplate { name: "one-host", text: include_str!("templates/one-host.toml") },
    StarterTemplate { name: "database-corruption", text: include_str!("templates/database-corruption.toml") },
    StarterTemplate { name: "ransomware", text: include_str!("templates/ransomware.toml") },
    StarterTemplate { name: "backup-overdue", text: include_str!("templates/backup-overdue.toml") },
];

pub fn starter(name: &str) -> Option<&'static StarterTemplate> {
    STARTERS.iter().find(|starter| starter.name == name)
}
