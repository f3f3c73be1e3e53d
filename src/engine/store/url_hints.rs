//! Recognises repository addresses in other tools' syntax, and suggests the Lifeboat equivalent.
//!
//! Users of restic, borg, rclone or kopia type the syntax they know. Treated as a path, `host:/x` would
//! silently create a directory of that name on the very disk being backed up. Anything that looks like an
//! address is therefore refused; a local directory with such a name needs a leading `./`.

/// Domains of S3 services, for addresses without a scheme.
const S3_HOSTS: &[&str] = &[
    ".amazonaws.com",
    ".backblazeb2.com",
    ".digitaloceanspaces.com",
    ".r2.cloudflarestorage.com",
    ".wasabisys.com",
];

/// Why `text` is not accepted as a local directory, and what to type instead; `None` if it is accepted.
pub fn explain(text: &str) -> Option<String> {
    if text.starts_with('/') || text.starts_with("./") || text.starts_with("../") {
        return None;
    }
    let is_drive =
        matches!(text.as_bytes(), [letter, b':', b'/' | b'\\', ..] if letter.is_ascii_alphabetic());
    if text.starts_with("\\\\") || is_drive {
        return Some("this is a Windows path; mount the share, and specify its mount point".into());
    }
    if text.starts_with('~') {
        return Some(
            "`~` is not expanded here; use the full path of the home directory, or ./~ for a directory of that name"
                .into(),
        );
    }
    let first_component = text.split('/').next().unwrap_or_default();
    if let Some((scheme, _)) = first_component.split_once(':') {
        let rest = &text[scheme.len() + 1..];
        let as_remote = if scheme.contains(['@', '.']) {
            String::new()
        } else {
            format!("; for a remote of rclone, use rclone:{text}")
        };
        return Some(scheme_hint(scheme, rest).unwrap_or_else(|| sftp_hint(text) + &as_remote));
    }
    let rest = text[first_component.len()..].strip_prefix("//");
    match rest {
        // `s3//bucket`: the colon was forgotten.
        Some(rest) => scheme_hint(first_component, rest),
        None if S3_HOSTS.iter().any(|end| first_component.ends_with(end)) => Some(s3_hint(text)),
        None => None,
    }
}

/// Suggests the Lifeboat equivalent of another tool's `scheme`.
fn scheme_hint(scheme: &str, rest: &str) -> Option<String> {
    let address = rest.trim_start_matches('/');
    Some(match scheme.to_ascii_lowercase().as_str() {
        "s3" | "s3a" | "s3n" | "s3c" | "s3s" | "minio" => s3_hint(rest),
        "arn" => s3_hint(rest.rsplit(':').next().unwrap_or_default()),
        "http" | "https" if S3_HOSTS.iter().any(|end| host(address).ends_with(end)) => s3_hint(address),
        "http" | "https" => format!(
            "a web address alone is not enough; for a bucket on that server, use \
            s3://BUCKET/PREFIX?endpoint={}://{}",
            scheme.to_ascii_lowercase(),
            host(address)
        ),
        "sftp" | "ssh" | "scp" | "rsync" | "sshfs" => sftp_hint(address),
        "b2" => s3_compatible_hint("Backblaze B2", address, "https://s3.REGION.backblazeb2.com"),
        "gs" | "gcs" | "google" => {
            s3_compatible_hint("Google Cloud Storage", address, "https://storage.googleapis.com")
        }
        "swift" => s3_compatible_hint("OpenStack Swift", address, "https://SERVER"),
        "azure" | "azblob" | "az" | "abfs" | "abfss" | "wasb" | "wasbs" => {
            let path = address.replacen(':', "/", 1).replace("//", "/");
            let path = if path.is_empty() { "CONTAINER/PATH" } else { path.trim_end_matches('/') };
            rclone_hint("Azure Blob Storage", path)
        }
        "rclone" => format!("for a remote of rclone, use rclone:{address}"),
        "drive" | "gdrive" | "onedrive" | "dropbox" | "nextcloud" | "remote" => {
            format!("for a remote of rclone, use rclone:{scheme}:{address}")
        }
        "rest" => "restic's REST server is not supported; to import from it, specify its directory, as in \
             sftp:HOST:PATH; for new backups, `lifeboat man ssh` describes an equivalent server"
            .into(),
        "webdav" | "webdavs" | "dav" | "davs" => rclone_hint("WebDAV", "PATH"),
        "ftp" | "ftps" => rclone_hint("FTP", "PATH"),
        "smb" | "cifs" | "nfs" | "afp" => {
            format!("{scheme} is not supported; mount it, and specify the mount point")
        }
        "file" | "local" | "dir" | "path" | "filesystem" => {
            format!("for a directory, specify only its path: {rest}")
        }
        _ => return None,
    })
}

fn rclone_hint(service: &str, path: &str) -> String {
    format!("for {service}, create a remote with `rclone config`, and use rclone:REMOTE:{path}")
}

/// Translates `BUCKET/PREFIX` or `[SCHEME://]HOST/BUCKET/PREFIX` to the syntax used here.
fn s3_hint(rest: &str) -> String {
    let (scheme, address) = rest.split_once("://").unwrap_or(("", rest));
    let address = address.trim_start_matches('/');
    let server = host(address);
    let has_server = !scheme.is_empty()
        || server.contains(':')
        || server.starts_with("s3.")
        || S3_HOSTS.iter().any(|end| server.ends_with(end));
    if !has_server {
        return format!(
            "for an S3 bucket, use s3://{}",
            if address.is_empty() { "BUCKET/PREFIX" } else { address }
        );
    }
    let path = address[server.len()..].trim_matches('/');
    let bucket = if path.is_empty() { "BUCKET/PREFIX" } else { path };
    let region = server.strip_suffix(".amazonaws.com").map(|host| host.trim_start_matches("s3"));
    match region {
        Some("") => format!("for an S3 bucket, use s3://{bucket}"),
        Some(region) if region.starts_with(['.', '-']) => {
            format!("for an S3 bucket, use s3://{bucket}?region={}", &region[1..])
        }
        Some(_) => "for an S3 bucket, use s3://BUCKET/PREFIX".into(),
        None => {
            let scheme = if scheme.is_empty() { "https" } else { scheme };
            format!("for a bucket on that server, use s3://{bucket}?endpoint={scheme}://{server}")
        }
    }
}

/// Advice for an S3-compatible service that other tools address as `BUCKET:PATH`.
fn s3_compatible_hint(service: &str, address: &str, endpoint: &str) -> String {
    let address = address.replacen(':', "/", 1).replace("//", "/");
    let address = if address.is_empty() { "BUCKET" } else { address.trim_end_matches('/') };
    format!("for {service}, use its S3 interface: s3://{address}?endpoint={endpoint}")
}

/// Advice for `[USER@]HOST:PATH`, `[USER@]HOST[:PORT]/PATH`, or any other first component with a colon.
fn sftp_hint(address: &str) -> String {
    let (machine, path) = address.split_once('/').unwrap_or((address, ""));
    let has_port = |(_, port): &(&str, &str)| address.contains('/') && port.parse::<u16>().is_ok();
    let url = match machine.split_once(':').filter(|split| !has_port(split)) {
        Some((machine, first)) if !first.is_empty() => {
            format!("{machine}/~/{}", &address[machine.len() + 1..])
        }
        _ => format!("{}/{}", machine.trim_end_matches(':'), path.trim_start_matches('/')),
    };
    format!(
        "for a directory on another machine, use sftp://{url}; for a local directory with a colon in its name, \
        use ./NAME"
    )
}

fn host(address: &str) -> &str {
    address.split('/').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::explain;

    #[test]
    fn addresses_of_other_tools_are_answered_with_the_right_spelling() {
        for (typed, right) in [
            ("s3:https://s3.example.com/bucket/a", "s3://bucket/a?endpoint=https://s3.example.com"),
            ("s3:http://localhost:9000/bucket", "s3://bucket?endpoint=http://localhost:9000"),
            ("s3:s3.amazonaws.com/bucket/a", "s3://bucket/a"),
            ("s3:s3.eu-west-1.amazonaws.com/bucket", "s3://bucket?region=eu-west-1"),
            ("s3:bucket/x", "s3://bucket/x"),
            ("s3:/bucket/x", "s3://bucket/x"),
            ("s3//bucket/x", "s3://bucket/x"),
            ("S3://bucket/x", "s3://bucket/x"),
            ("arn:aws:s3:::bucket/x", "s3://bucket/x"),
            ("s3.eu-west-1.amazonaws.com/bucket", "s3://bucket?region=eu-west-1"),
            ("https://s3.example.com/x", "s3://BUCKET/PREFIX?endpoint=https://s3.example.com"),
            ("b2:bucket:path", "s3://bucket/path?endpoint=https://s3.REGION.backblazeb2.com"),
            ("b2://bucket/path", "s3://bucket/path?endpoint="),
            ("gs:bucket:/", "s3://bucket?endpoint=https://storage.googleapis.com"),
            ("scp:user@host:/srv/repo", "sftp://user@host/srv/repo;"),
            ("rsync://user@host/srv", "sftp://user@host/srv;"),
            ("user@host:/srv/repo", "sftp://user@host/srv/repo;"),
            ("host:repo", "sftp://host/~/repo;"),
            ("RCLONE:remote:path", "use rclone:remote:path"),
            ("gdrive:backups", "use rclone:gdrive:backups"),
            ("rest:http://host:8000/", "REST server is not supported"),
            ("azure:c:/a", "use rclone:REMOTE:c/a"),
            ("webdav://h/x", "rclone config"),
            ("smb://h/x", "mount it"),
            ("local:/x", "only its path: /x"),
            ("C:\\backup", "Windows"),
            ("C:/backup", "Windows"),
            ("\\\\server\\share", "Windows"),
            ("a:b", "./NAME"),
            ("~/repo", "home directory"),
            ("~root/repo", "home directory"),
            ("SFTP://user@host:2222//srv", "sftp://user@host:2222/srv;"),
        ] {
            let why = explain(typed).unwrap_or_else(|| panic!("{typed} is taken for a directory"));
            assert!(why.contains(right), "{typed}: {why}");
        }
    }

    #[test]
    fn directories_are_left_alone() {
        for path in [
            "/a:b", "./a:b", "../s3:x", "repo", "a/b:c", "a b", "a@b", "s3", "s3/x", "a?b=c", "a//b", "ü",
            ".",
        ] {
            assert_eq!(explain(path), None, "{path}");
        }
    }
}
