//! Translates restic's addresses of repositories, so that `RESTIC_REPOSITORY` works as it is set.

/// The address of the store that restic calls `input`. Anything else is returned as it is, for
/// `store::location` to accept or explain.
pub fn translate(input: &str) -> String {
    match input.split_once(':') {
        Some(("local", path)) if path.starts_with('/') => path.to_owned(),
        Some(("local", path)) => format!("./{path}"),
        Some(("s3", rest)) => translate_s3(rest).unwrap_or_else(|| input.to_owned()),
        _ => input.to_owned(),
    }
}

/// restic's reading of `sftp://HOST/PATH`, where PATH begins at the home directory unless it has a second slash.
/// Lifeboat's begins at `/`, so both paths are tried.
pub fn home_relative_url(url: &str) -> Option<String> {
    let (server, path) = url.strip_prefix("sftp://")?.split_once('/')?;
    let is_plain = !path.starts_with(['/', '~']) && !path.starts_with("./");
    is_plain.then(|| format!("sftp://{server}/~/{path}"))
}

/// restic names the server first: `[https://]SERVER/BUCKET/PREFIX`.
fn translate_s3(rest: &str) -> Option<String> {
    let (scheme, location) = match rest
        .split_once("://")
        .filter(|(scheme, _)| ["http", "https"].contains(scheme))
    {
        Some(parts) => parts,
        // `s3://BUCKET` is Lifeboat's form, unless it plainly names a server.
        None if rest.starts_with("//") => ("https", rest.get(2..).filter(|place| starts_with_server(place))?),
        None => ("https", rest),
    };
    let (location, options) = location.split_once('?').unwrap_or((location, ""));
    let (server, bucket) = location.split_once('/')?;
    let aws_region = server.strip_suffix(".amazonaws.com").and_then(|host| host.strip_prefix("s3"));
    let server_option = match aws_region.map(|region| region.trim_start_matches(".dualstack")) {
        Some("") => String::new(),
        Some(region) if region.starts_with(['.', '-']) => format!("region={}", &region[1..]),
        _ => format!("endpoint={scheme}://{server}"),
    };
    let query: Vec<&str> = [&server_option, options].into_iter().filter(|part| !part.is_empty()).collect();
    let separator = if query.is_empty() { "" } else { "?" };
    Some(format!("s3://{}{separator}{}", bucket.trim_end_matches('/'), query.join("&")))
}

fn starts_with_server(location: &str) -> bool {
    let first = location.split(['/', '?']).next().unwrap_or_default();
    first.contains(':') || first.ends_with(".amazonaws.com")
}
