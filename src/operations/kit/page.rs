//! The kit's printable page: the first commands to type, then reference information for a disaster.
//!
//! Anybody may read the page. So it shows what was written for people, and no command, request or value, any of which
//! may hold a password.

use std::path::Path;

use context::Context;
use engine::base::secret::SecretText;
use engine::sys::file::read_bounded;
use engine::text::escape::shell;
use engine::text::report::{ReportDocument, SectionBody};
use engine::text::{format, html};
use qrcode::QrCode;
use qrcode::render::svg;
use recovery::runbook::show::{checklist, plan_for_printing};
use recovery::runbook::{library, read};

use crate::kit::key::KitKey;
use crate::kit::{FILE_MAX_BYTES, KIT_DIR, KitManifest, PROGRAM, programs};
use crate::notify::contacts::contact_list;

/// A blank to fill in by hand.
const BLANK: &str = "........................................";
/// The kinds of runbook steps whose text is printed.
const STEPS_FOR_PEOPLE: [&str; 4] = ["manual", "approval", "choice", "notify"];
/// Minimum side length of a QR code, in pixels: about 5 cm on paper.
const QR_CODE_PIXELS: u32 = 200;

/// The damage that a stolen kit can do, and how to prevent it.
pub(crate) fn describe_risk(key: &KitKey) -> String {
    let exposure = "Whoever finds the kit learns where the backups are, and reads the contacts and the outlines of runbooks";
    match (key.is_in_archive, key.sharing) {
        (true, _) => {
            "Whoever finds the archive can read every backup: it contains the key, as you chose. Keep it \
                      in a safe."
                .into()
        }
        (_, Some(sharing)) => {
            format!(
                "{exposure}. Any {} of the {} shares open all backups: give each to a different person.",
                sharing.needed, sharing.total
            )
        }
        _ => format!("{exposure}, but no backup without the passphrase: keep that elsewhere."),
    }
}

/// True if the file at `path` is the page of a kit.
pub(crate) fn is_kit_page(path: &Path) -> bool {
    let text = read_bounded(path, FILE_MAX_BYTES).unwrap_or_default();
    String::from_utf8_lossy(&text).contains(&format!("{KIT_DIR}/{PROGRAM} kit open"))
}

/// True if the file at `path` is the page of a kit, but not for the repository with this `fingerprint`.
pub(crate) fn is_for_other_repository(path: &Path, fingerprint: &str) -> bool {
    let text = read_bounded(path, FILE_MAX_BYTES).unwrap_or_default();
    is_kit_page(path) && !String::from_utf8_lossy(&text).contains(fingerprint)
}

/// The page with a sheet for each share.
pub(crate) fn page(manifest: &KitManifest, archive: &str, key: &KitKey, context: &Context) -> ReportDocument {
    let mut report = page_without_shares(manifest, archive, key, context);
    for (index, share) in key.shares.iter().enumerate() {
        add_share(&mut report, manifest, (index + 1, share));
    }
    report
}

pub(crate) fn page_without_shares(
    manifest: &KitManifest,
    archive: &str,
    key: &KitKey,
    context: &Context,
) -> ReportDocument {
    let mut report = ReportDocument::new(format!("When {} is lost", manifest.host));
    let commands = format!("tar xf {}\n{KIT_DIR}/{PROGRAM} kit open", shell(archive));
    let requirement = match (key.is_in_archive, manifest.sharing) {
        (true, _) => "It needs nothing else".to_owned(),
        (_, Some(sharing)) => {
            format!("It asks for {} of the {} shares", sharing.needed, sharing.total)
        }
        _ => "It asks for the passphrase".to_owned(),
    };
    report.add(
        "Type this first",
        SectionBody::Drawing {
            html: format!("<pre class=\"big\">{}</pre>", html::escape(&commands)),
            text: format!(
                "As root on any Linux machine ({}), in the directory of the archive. {requirement}, restores the \
                 configuration, and shows the command that restores the data: type that next.",
                std::env::consts::ARCH
            ),
        },
    );
    for other in manifest.processors.iter().skip(1) {
        report.continue_section(SectionBody::Text(format!(
            "If `uname -m` prints {other}, type this after unpacking:"
        )));
        report.continue_section(SectionBody::Lines(vec![format!(
            "cp {} {KIT_DIR}/{PROGRAM}",
            programs::path_of(other)
        )]));
    }
    if context.settings().is_ok_and(|settings| settings.job.values().any(|job| job.is_whole_machine())) {
        report.continue_section(SectionBody::Text(
            "To restore the whole machine onto an empty disk, boot it from this kit's rescue USB drive, and answer the \
             questions. Without that drive, do the above in any rescue system, and continue with these commands \
             instead. The first shows the serial number of the disk. Then reboot."
                .into(),
        ));
        let rescue = format!("{KIT_DIR}/{PROGRAM} rescue {} --to-disk SERIAL", shell(&manifest.host));
        report.continue_section(SectionBody::Lines(vec!["lsblk -do NAME,SIZE,MODEL,SERIAL".into(), rescue]));
    }
    let mut rows: Vec<(String, String)> = Vec::new();
    for url in &manifest.urls {
        rows.push(("Repository".to_owned(), url.clone()));
        rows.extend(
            manifest
                .ways
                .iter()
                .filter(|connection| connection.url == *url)
                .flat_map(|connection| connection.page_rows()),
        );
    }
    let mut add_row = |name: &str, value: &str| rows.push((name.to_owned(), value.to_owned()));
    add_row("Fingerprint", &manifest.fingerprint);
    add_row("Made", &format::utc(manifest.made));
    add_row("Key", &manifest.slot);
    let version = env!("CARGO_PKG_VERSION");
    add_row(
        "Program",
        &format!("Lifeboat {version}; the archive contains builds for {}", manifest.processors.join(" and ")),
    );
    if manifest.sharing.is_none() && !key.is_in_archive {
        add_row("Passphrase is kept at", BLANK);
    }
    report.add("The backups", SectionBody::Pairs(rows));
    if let Some(url) = manifest.urls.first() {
        let command = format!("lifeboat kit open --repo {} --host {}", shell(url), shell(&manifest.host));
        report.add("Without the archive, once Lifeboat is installed", SectionBody::Lines(vec![command]));
        report.continue_section(SectionBody::Text(format!(
            "Copy the program, which is one file, from any machine that has version {version} or a later \
             one. Or build it from its source, with Rust and a C compiler: cargo install --locked --path ."
        )));
    }
    report.add("If the kit is stolen", SectionBody::Text(describe_risk(key)));
    let slot = shell(&manifest.slot);
    report.continue_section(SectionBody::Lines(vec![format!("lifeboat key remove {slot}")]));
    add_site(&mut report, context);
    report
}

/// Adds contacts, jobs and runbooks, if there are any.
fn add_site(report: &mut ReportDocument, context: &Context) {
    let people = contact_list(context);
    if !people.is_empty() {
        let pairs = people.iter().map(|person| (person.name.clone(), person.details.clone()));
        report.add("Whom to call", SectionBody::Pairs(pairs.collect()));
    }
    let Ok(settings) = context.settings() else { return };
    let row = |(name, job): (&String, &config::model::JobSettings)| {
        let sources: Vec<String> = job.sources.iter().map(|path| path.to_string_lossy().into()).collect();
        let databases = job.database.iter().map(|database| format!("database {}", database.name));
        let project = job.compose.iter().map(|name| format!("project {name}"));
        let project = project.chain(job.container.iter().map(|name| format!("container {name}")));
        let contents = sources.into_iter().chain(project).chain(databases).collect::<Vec<_>>().join(", ");
        vec![name.clone(), contents, job.schedule.clone().unwrap_or_default()]
    };
    if !settings.job.is_empty() {
        let rows = settings.job.iter().map(row).collect();
        report.add("What is backed up", SectionBody::Rows { titles: vec!["Job", "What", "When"], rows });
    }
    let path = config::locate(context.global.config.as_deref(), &context.environment);
    let dir = path.as_deref().and_then(std::path::Path::parent).map(|dir| dir.join("runbooks"));
    let texts = dir.map(|dir| library::load_all(&dir)).unwrap_or_default();
    let runbooks = read::read_all(&texts);
    for (name, runbook) in &runbooks {
        let (mut outline, mut steps) = (runbook.clone(), plan_for_printing(runbook, &runbooks));
        outline.inputs.iter_mut().for_each(|input| input.value.default = None);
        for step in steps.iter_mut().filter(|step| !STEPS_FOR_PEOPLE.contains(&step.kind)) {
            step.does = vec![format!("see `lifeboat runbook show {}`", shell(name))];
        }
        report.append(checklist::checklist(&outline, &steps, &[]));
    }
}

fn add_share(report: &mut ReportDocument, manifest: &KitManifest, (number, share): (usize, &SecretText)) {
    let Some(sharing) = manifest.sharing else { return };
    let (needed, total) = (sharing.needed, sharing.total);
    // Upper case gives a smaller QR code, and the share parser accepts it too.
    let code = QrCode::new(share.expose().to_ascii_uppercase());
    // Inside HTML, the XML declaration must be removed.
    let qr_svg = code.map(|code| {
        let image = code.render::<svg::Color<'_>>().min_dimensions(QR_CODE_PIXELS, QR_CODE_PIXELS).build();
        image.find("<svg").map(|at| image[at..].to_owned()).unwrap_or_default()
    });
    let (prefix, letters) = share.expose().split_at(share.expose().find('1').map_or(0, |at| at + 1));
    let letters: Vec<char> = letters.chars().collect();
    let groups = letters.chunks(4).map(|group| group.iter().collect::<String>());
    let groups: Vec<String> = std::iter::once(prefix.to_owned()).chain(groups).collect();
    let share_lines: Vec<String> = groups.chunks(6).map(|line| line.join(" ")).collect();
    report.add_on_new_page(
        format!("Share {number} of {total} of the key to the backups of {}", manifest.host),
        SectionBody::Drawing {
            // A share always fits in a QR code.
            html: format!("{}<pre class=\"big\">{}</pre>", qr_svg.unwrap_or_default(), share_lines.join("\n")),
            text: format!(
                "Any {needed} of the {total} shares open all backups; one alone opens nothing. Keep this share apart \
                 from the others. The kit asks for it: lifeboat kit open. Made {}, key {}.",
                format::utc(manifest.made),
                manifest.slot
            ),
        },
    );
    report.continue_section(SectionBody::Pairs(vec![("Given to".into(), BLANK.into())]));
}
