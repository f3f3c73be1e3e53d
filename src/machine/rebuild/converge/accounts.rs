//! Users and groups: creates missing ones, and updates existing ones.
//!
//! Missing accounts are created before packages are installed. Existing accounts are updated afterwards,
//! because their shell may come from a package, and the administrator must be able to log in throughout.

use std::collections::BTreeMap;

use crate::action::{CommandLine, Stage, Stdin};
use crate::model::Sensitive;
use crate::model::accounts::{Password, User};
use crate::rebuild::converge::{Converge, chain};
use crate::rebuild::request::Rebuild;
use crate::script;

/// Sets the password hashes of the accounts named in `$0`, from the captured `shadow` on standard input.
const PASSWORDS: &str = script!("accounts/passwords.sh").trim_ascii();

/// Applies usermod options to the user `$0`, one at a time. Skips a shell that does not exist, and skips the
/// home directory if the user has running processes (usermod status 8).
const SETTLE: &str = script!("accounts/settle.sh");

#[derive(Default)]
struct Made {
    commands: Vec<CommandLine>,
    warnings: Vec<String>,
}

pub(super) fn plan(asked: &Converge<'_>, rebuild: &mut Rebuild) {
    let mut made = Made::default();
    groups(asked, &mut made);
    let missing = users(asked, &mut made);
    members(asked, &mut made);
    rebuild.warnings.extend(made.warnings);
    let opened = opened(asked);
    let mut add = chain(rebuild, Stage::Users);
    if !made.commands.is_empty() {
        let title = match missing {
            0 => "set groups".to_owned(),
            count => format!("make {count} users, and groups"),
        };
        add("accounts", &title, made.commands.into());
    }
    if !opened.is_empty() {
        let set = asked.script(PASSWORDS, [opened.join(" ")]);
        let command = CommandLine { stdin: Stdin::Entry("/etc/shadow".into()), ..set };
        add("passwords", "restore the passwords of accounts", vec![command].into());
    }
}

/// Updates existing users, after the other actions of the given stage.
pub(super) fn settle(asked: &Converge<'_>, stage: Stage, rebuild: &mut Rebuild) {
    let (old, new) = (&asked.captured.accounts, &asked.here.accounts);
    let mut commands = Vec::new();
    for user in &old.users {
        let Some(here) = new.users.iter().find(|one| one.name == user.name) else { continue };
        let fields = [
            ("-s", &user.shell, &here.shell),
            ("-d", &user.home, &here.home),
            ("-c", &user.gecos, &here.gecos),
        ];
        let differs = fields.into_iter().filter(|(_, old, here)| old != here);
        let set: Vec<String> =
            differs.flat_map(|(option, old, _)| [option.to_owned(), old.clone()]).collect();
        if !set.is_empty() {
            commands.push(asked.script(SETTLE, [user.name.clone()].into_iter().chain(set)));
        }
    }
    if !commands.is_empty() {
        let title = format!("set shell, home or name of {} users", commands.len());
        chain(rebuild, stage)("settle", &title, commands.into());
    }
}

fn groups(asked: &Converge<'_>, made: &mut Made) {
    let (old, new) = (&asked.captured.accounts, &asked.here.accounts);
    let taken: BTreeMap<u32, &str> =
        new.groups.iter().map(|group| (group.gid, group.name.as_str())).collect();
    for group in &old.groups {
        let (name, gid) = (&group.name, group.gid.to_string());
        if let Some(here) = new.groups.iter().find(|one| one.name == *name) {
            if here.gid != group.gid {
                made.warnings.push(other_number("group", name, group.gid, here.gid));
            }
            continue;
        }
        match taken.get(&group.gid) {
            None => {
                let mut words = vec!["groupadd", "-f", "-g", &gid];
                words.extend(closed(group.password_hash.as_ref()).into_iter().flatten());
                words.push(name);
                made.commands.push(asked.inside(words));
            }
            Some(taken) => {
                made.warnings.push(format!(
                    "the group {name} had the number {gid}, which {taken} has here; a new number is assigned"
                ));
                made.commands.push(asked.inside(["groupadd", "-f", "-r", name]));
            }
        }
    }
}

fn other_number(what: &str, name: &str, old: u32, here: u32) -> String {
    format!("the {what} {name} had the number {old} and has {here} here; restored files get the new number")
}

/// Creates missing users and returns how many there are.
fn users(asked: &Converge<'_>, made: &mut Made) -> usize {
    let (old, new) = (&asked.captured.accounts, &asked.here.accounts);
    let taken: BTreeMap<u32, &str> = new.users.iter().map(|user| (user.uid, user.name.as_str())).collect();
    let mut missing = 0;
    for user in &old.users {
        let Some(here) = new.users.iter().find(|one| one.name == user.name) else {
            missing += 1;
            let taken = taken.get(&user.uid);
            if let Some(taken) = taken {
                made.warnings.push(format!(
                    "the user {} had the number {}, which {taken} has here; a new number is assigned",
                    user.name, user.uid
                ));
            }
            made.commands.push(user_made(asked, user, taken.is_none()));
            made.commands.extend(expiry(asked, user));
            continue;
        };
        if here.uid != user.uid {
            made.warnings.push(other_number("user", &user.name, user.uid, here.uid));
        }
        if let Some(day) = user.ageing.expires_day.filter(|day| here.ageing.expires_day != Some(*day)) {
            made.warnings.push(format!(
                "the expiry date of the existing user {0} is not restored, because that could lock you out; \
                 to restore it, run `chage -E {day} {0}`",
                user.name
            ));
        }
    }
    missing
}

/// Sets the expiry date and inactivity period separately, because `useradd -r` ignores both.
fn expiry(asked: &Converge<'_>, user: &User) -> Option<CommandLine> {
    let days = [user.ageing.expires_day, user.ageing.inactive_days];
    let [expires, inactive] = days.map(|days| days.unwrap_or(-1).to_string());
    (days != [None, None]).then(|| asked.inside(["chage", "-E", &expires, "-I", &inactive, &user.name]))
}

fn user_made(asked: &Converge<'_>, user: &User, keeps_number: bool) -> CommandLine {
    let group = asked.captured.accounts.groups.iter().find(|group| group.gid == user.gid);
    let group = group.map_or_else(|| user.gid.to_string(), |group| group.name.clone());
    let script = "id -u \"$0\" >/dev/null 2>&1 || exec useradd \"$@\" \"$0\"";
    let mut words = vec![user.name.clone()];
    if keeps_number {
        words.extend(["-u".to_owned(), user.uid.to_string()]);
    }
    words.extend(closed(user.password_hash.as_ref()).into_iter().flatten().map(str::to_owned));
    let days = &user.ageing;
    let ageing = [
        ("PASS_MAX_DAYS", days.maximum_days),
        ("PASS_MIN_DAYS", days.minimum_days),
        ("PASS_WARN_AGE", days.warning_days),
    ];
    // Service accounts have no password ageing.
    if user.password_hash.is_some() && ageing.iter().all(|(_, days)| days.is_none()) {
        words.push("-r".to_owned());
    }
    for (key, days) in ageing.into_iter().filter_map(|(key, days)| Some((key, days?))) {
        words.extend(["-K".to_owned(), format!("{key}={days}")]);
    }
    // `-M`: the home directory is restored with the files.
    let fixed = ["-M", "-N", "-g", &group, "-d", &user.home, "-s", &user.shell, "-c", &user.gecos];
    words.extend(fixed.map(str::to_owned));
    asked.script(script, words)
}

/// The `-p` option for a lock marker such as `*`, which is not a secret. Omitted for the default, `!`.
fn closed(hash: Option<&Sensitive>) -> Option<[&str; 2]> {
    let hash = hash?.expose()?;
    let is_closed = !hash.is_empty() && hash != "!" && hash.chars().all(|c| "*!".contains(c));
    is_closed.then_some(["-p", hash])
}

/// Adds missing members to groups. Extra members are kept, as they may include the administrator.
fn members(asked: &Converge<'_>, made: &mut Made) {
    for group in &asked.captured.accounts.groups {
        let here = asked.here.accounts.groups.iter().find(|one| one.name == group.name);
        let here = here.map_or(&[][..], |one| &one.members);
        let extra: Vec<&str> =
            here.iter().filter(|one| !group.members.contains(one)).map(String::as_str).collect();
        if !extra.is_empty() {
            let (name, extra) = (&group.name, extra.join(" "));
            made.warnings.push(format!(
                "the group {name} keeps members that it did not have in the snapshot: {extra}"
            ));
            let lacking = group.members.iter().filter(|one| !here.contains(one));
            made.commands.extend(lacking.map(|one| asked.inside(["gpasswd", "-a", one, name])));
        } else if here != group.members {
            made.commands.push(asked.inside(["gpasswd", "-M", &group.members.join(","), &group.name]));
        }
    }
}

/// Accounts that had a password but have none here. Existing passwords are kept, because they may be the
/// administrator's only way in.
fn opened<'a>(asked: &Converge<'a>) -> Vec<&'a str> {
    let here = &asked.here.accounts.users;
    let is_open = |name: &str| here.iter().any(|one| one.name == name && one.password == Password::Set);
    // If the capture could not read a hash, it is looked up in the snapshot's `/etc/shadow`.
    let had = asked.captured.accounts.users.iter().filter(|user| {
        let is_new = !here.iter().any(|one| one.name == user.name);
        user.password == Password::Set || (user.password == Password::Unknown && is_new)
    });
    had.map(|user| user.name.as_str()).filter(|name| !is_open(name)).collect()
}
