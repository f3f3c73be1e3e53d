//! Translates restic's exclude patterns, so that they exclude nothing that restic saves.
//!
//! The two syntaxes look alike. But restic's `!` also covers everything below its match, a trailing slash means
//! nothing, `[!a]` is not a negation, and variables are replaced in files only.

use config::environment;
use config::excludes::ExcludeArgs;
use context::Context;
use context::exit::Failure;
use engine::base::error_kind::ErrorKind;
use engine::filter::read_exclude_file;
use engine::text::escape;

/// Translates restic's exclude options to Lifeboat's. The lines of exclude files become patterns.
pub(crate) fn translate_options(args: &ExcludeArgs, context: &Context) -> Result<ExcludeArgs, Failure> {
    let mut patterns = args.exclude.clone();
    for file in &args.exclude_file {
        let (file, text) = read_exclude_file(&context.environment.home().resolve_argument(file))
            .map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')) {
            match expand(line, |name| environment::named(name)?.into_string().ok()) {
                Ok(pattern) => patterns.push(pattern),
                // The script that runs restic may set it, and without it `$DIR/*` would mean everything.
                Err(name) => {
                    let text = format!(
                        "`{line}` in {} needs the variable {name}, which is not set",
                        escape::path(&file)
                    );
                    if line.starts_with('!') {
                        return Err(Failure::usage(text).hint("set it as your restic script does"));
                    }
                    context.output.warning(&format!("{text}; that line was not imported"));
                }
            }
        }
    }
    let (exclude, iexclude) = (translate(&patterns), translate(&args.iexclude));
    Ok(ExcludeArgs { exclude, iexclude, exclude_file: Vec::new(), ..args.clone() })
}

pub(crate) fn translate(patterns: &[String]) -> Vec<String> {
    patterns.iter().flat_map(|pattern| translate_one(pattern)).collect()
}

fn translate_one(pattern: &str) -> Vec<String> {
    let path = pattern.strip_prefix('!').unwrap_or(pattern);
    let mut names: Vec<&str> = Vec::new();
    for name in path.split('/').filter(|name| !["", "."].contains(name)) {
        if name != ".." || names.pop_if(|last| *last != "..").is_none() {
            names.push(name);
        }
    }
    let is_exception = path.len() < pattern.len();
    while is_exception && names.len() > 1 && names.ends_with(&["**"]) {
        names.pop();
    }
    let prefix = match names.first() {
        None => return Vec::from_iter((is_exception && path.starts_with('/')).then(|| "!**".to_owned())),
        Some(_) if path.starts_with('/') => "/",
        Some(first) if first.starts_with(['~', '$', '!']) => "\\",
        Some(_) => "",
    };
    let path = format!("{prefix}{}", names.join("/").replace("[!", "[\\!"));
    if is_exception { vec![format!("!{path}"), format!("!{path}/**")] } else { vec![path] }
}

/// Replaces `$NAME`, `${NAME}` and `$$`. The error is the name of a variable without a value.
fn expand(line: &str, lookup: impl Fn(&str) -> Option<String>) -> Result<String, &str> {
    let (mut text, mut rest) = (String::new(), line);
    while let Some((before, after)) = rest.split_once('$') {
        text.push_str(before);
        let name_len = after.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(after.len());
        let name;
        (name, rest) = match after.strip_prefix('{').and_then(|braced| braced.split_once('}')) {
            Some(braced) => braced,
            None => after.split_at(if after.starts_with('$') { 1 } else { name_len }),
        };
        match name {
            "" | "$" => text.push('$'),
            _ => text.push_str(&lookup(name).filter(|value| !value.is_empty()).ok_or(name)?),
        }
    }
    Ok(text + rest)
}
