//! Changes what a job saves, when it runs, and what it keeps.

use std::path::{Path, PathBuf};

use config::excludes::anchor_typed;
use config::model::JobSettings;
use config::retention::RetentionSettings;
use config::values::parse_duration;
use context::exit::Failure;
use engine::sys::file::absolute;
use engine::text::escape;

use crate::inventory::coverage::BackupCoverage;
use crate::inventory::list_coverable;
use crate::setup::change::ChangePlanner;
use crate::setup::document::{ConfigDocument, strings_of};
use crate::setup::rules;
use crate::setup::values::{LAPTOP_RPO_HOURS, NEVER, check_schedule, checked_sources, rpo_for};
use crate::status::inventory::job_scopes;

/// The file in `dir` that makes `job` leave out the others there.
fn marker_in(dir: &Path, job: &JobSettings) -> Option<PathBuf> {
    let names = job
        .exclude_if_present
        .iter()
        .map(Path::new)
        .chain((job.exclude_caches == Some(true)).then_some(Path::new("CACHEDIR.TAG")));
    names.map(|name| dir.join(name)).find(|file| file.exists())
}

/// Whether a file in a directory above `path` may keep `job` from saving it.
fn may_be_marked(path: &Path, job: &JobSettings) -> bool {
    path.ancestors().any(|dir| marker_in(dir, job).is_some() || dir.join(".lifeboatignore").exists())
}

impl ChangePlanner<'_> {
    pub(super) fn edit_jobs(&mut self) -> Result<(), Failure> {
        let before = self.document.text();
        self.add_sources()?;
        self.edit_excludes()?;
        if before != self.document.text() {
            self.change.pending.jobs.insert(self.job()?.0.to_owned());
        }
        // A removal needs no trial, whose snapshot would displace today's last one that has the folder.
        self.remove_sources()?;
        self.edit_retention()?;
        self.edit_schedule()
    }

    fn add_sources(&mut self) -> Result<(), Failure> {
        let (context, jobs) = (self.context, || self.settings.job.values());
        let mut sources = checked_sources(&self.request.sources, context)?;
        // `LINK` and `LINK/` are equal as paths, but only the second saves what the link leads to.
        sources.retain(|source| {
            !jobs()
                .flat_map(|job| &job.sources)
                .any(|own| own == source && (source.is_symlink() || !own.is_symlink()))
        });
        if sources.is_empty() {
            return Ok(());
        }
        let (scopes, inventory) =
            (job_scopes(self.settings, context), list_coverable(context.interrupt()?, context));
        let (name, own) = self.job()?;
        for source in sources {
            if let Some(marker) = marker_in(&source, own) {
                let text = format!("the job {name} leaves out what lies beside {}", escape::path(marker));
                return Err(Failure::usage(text).hint("delete that file, and run this again"));
            }
            let is_real = source.canonicalize().is_ok_and(|real| real == source);
            match scopes.path_coverage(&source, &inventory) {
                BackupCoverage::Saved(job)
                    if is_real
                        && !may_be_marked(&source, &self.settings.job[&job])
                        && self.request.remove.is_empty()
                        && (self.request.job.is_none() || job == name) =>
                {
                    context.output.note(&format!("the job {job} saves {} already", escape::path(&source)))
                }
                _ => self.document.push(&["job", name], "sources", &source.to_string_lossy()),
            }
        }
        Ok(())
    }

    fn remove_sources(&mut self) -> Result<(), Failure> {
        for typed in &self.request.remove {
            let ((name, job), home) = (self.job()?, self.context.environment.home());
            let path = absolute(home.resolve_argument(typed));
            let base = absolute(self.change.path.parent().unwrap_or(Path::new("/")));
            if !job.sources.contains(&path) {
                let hint = if job.sources.iter().any(|source| path.starts_with(source)) {
                    format!("it lies inside one: use --exclude {}", escape::shell(&path.to_string_lossy()))
                } else {
                    format!(
                        "its sources are: {}",
                        Vec::from_iter(job.sources.iter().map(escape::path)).join(", ")
                    )
                };
                return Err(Failure::usage(format!(
                    "{} is no source of the job {name}",
                    escape::path(&path)
                ))
                .hint(hint));
            }
            self.document.drop_from(&["job", name], "sources", |one| {
                home.resolve_setting(&PathBuf::from(one), &base) == path
            });
            if self.document.strings(&["job", name, "sources"]).is_empty()
                && job.database.is_empty()
                && job.project().is_none()
            {
                return Err(Failure::usage(format!("the job {name} would have nothing to save"))
                    .hint("name another folder in the same command"));
            }
            self.context.output.note(&format!(
                "retention will forget the snapshots with {} in time; `lifeboat protect` keeps one for good",
                escape::path(&path)
            ));
        }
        Ok(())
    }

    fn edit_excludes(&mut self) -> Result<(), Failure> {
        for pattern in &self.request.remove_exclude {
            let (name, job) = self.job()?;
            let spellings = [pattern.clone(), anchor_typed(pattern, &job.sources)];
            let is_same = |one: &str| {
                spellings.iter().any(|other| one.trim_end_matches('/') == other.trim_end_matches('/'))
            };
            let Some(key) = ["exclude", "iexclude", "exclude_files"]
                .into_iter()
                .find(|key| self.document.strings(&["job", name, key]).iter().any(|one| is_same(one)))
            else {
                let failure = Failure::usage(format!("the job {name} has no exclusion {pattern}"));
                return Err(failure.hint(format!(
                    "its patterns are: {}",
                    [&job.exclude[..], &job.iexclude].concat().join(" ")
                )));
            };
            self.document.drop_from(&["job", name], key, is_same);
            if self.document.strings(&["job", name, key]).is_empty() {
                self.document.remove(&["job", name], key);
            }
        }
        let excludes = rules::validate_excludes(&self.request.excludes, self.context)?;
        let mut candidates = self
            .settings
            .job
            .iter()
            .filter(|(name, _)| self.request.job.as_ref().is_none_or(|only| only == *name));
        let lines = rules::exclude_lines(&excludes);
        if lines.is_empty()
            || self.job().map_or_else(
                |_| candidates.any(|(_, job)| rules::has_excludes(job, &excludes)),
                |(_, job)| rules::has_excludes(job, &excludes),
            )
        {
            return Ok(());
        }
        let name = self.job()?.0;
        for (key, item) in ConfigDocument::parse(&lines)?.entries(&[]) {
            let present = self.document.strings(&["job", name, &key]);
            match item.as_value().filter(|value| !value.is_array()) {
                Some(value) => self.document.set(&["job", name], &key, value.clone()),
                None => strings_of(&item)
                    .iter()
                    .filter(|one| !present.contains(one))
                    .for_each(|one| self.document.push(&["job", name], &key, one)),
            }
        }
        Ok(())
    }

    /// The job that was named, or else all that `setup` would have treated as it has the folders' job.
    fn jobs_like(
        &self,
        is_alike: impl Fn(&JobSettings, &JobSettings) -> bool,
    ) -> Result<Vec<String>, Failure> {
        let (name, model) = self.job()?;
        let is_included = |(other, job): &(&String, &JobSettings)| {
            *other == name || self.request.job.is_none() && is_alike(job, model)
        };
        Ok(self.settings.job.iter().filter(is_included).map(|(name, _)| name.clone()).collect())
    }

    /// Rules that the options do not name stay: `--keep-daily 30` must not drop the monthly snapshots.
    fn edit_retention(&mut self) -> Result<(), Failure> {
        let retention = &self.request.retention;
        if *retention == RetentionSettings::default()
            || self.request.job.is_none()
                && self.job().is_err()
                && self.settings.job.values().any(|job| job.retention == *retention)
        {
            return Ok(());
        }
        let rules = ConfigDocument::parse(&rules::given_rules_line(retention))?.entries(&["retention"]);
        for name in self.jobs_like(|job, model| job.retention == model.retention)? {
            for (key, value) in rules.iter().filter_map(|(key, item)| Some((key, item.as_value()?))) {
                self.document.set(&["job", &name, "retention"], key, value.clone());
            }
        }
        Ok(())
    }

    fn edit_schedule(&mut self) -> Result<(), Failure> {
        let (request, rpo) = (self.request, self.settings.objectives.rpo);
        let was_laptop = rpo.is_some_and(|rpo| rpo.as_secs() >= LAPTOP_RPO_HOURS * 3600);
        let is_set = |when: &&String| {
            self.job().is_err() && self.settings.job.values().any(|job| job.schedule.as_ref() == Some(when))
        };
        let wanted = request.schedule.as_ref().filter(|when| *when != NEVER && !is_set(when));
        if wanted.is_none() && !request.remove_schedule && (!request.laptop || was_laptop || rpo.is_none()) {
            return Ok(());
        }
        wanted.map(|when| check_schedule(when)).transpose()?;
        let (name, job) = self.job()?;
        let new = wanted.or(job.schedule.as_ref()).filter(|_| !request.remove_schedule);
        if new == job.schedule.as_ref() && (!request.laptop || was_laptop) {
            return Ok(());
        }
        let changed = self.jobs_like(|job, model| job.schedule == model.schedule)?;
        for name in &changed {
            match new {
                Some(when) => self.document.set(&["job", name], "schedule", when),
                None => self.document.remove(&["job", name], "schedule"),
            }
        }
        // An objective that the user has chosen stays.
        let derived = |schedule: Option<&String>, is_laptop| rpo_for(schedule?, is_laptop);
        let is_derived = [false, true].iter().any(|is_laptop| {
            derived(job.schedule.as_ref(), *is_laptop).and_then(|text| parse_duration(&text).ok()) == rpo
        });
        let new_rpo = derived(new, request.laptop || was_laptop);
        match new_rpo {
            _ if !is_derived && !request.laptop => self
                .context
                .output
                .note("the configured `rpo` stays as it is; make sure that it fits the schedule"),
            Some(rpo) if changed.len() == self.settings.job.len() => {
                self.document.set(&["objectives"], "rpo", rpo)
            }
            Some(rpo) => {
                changed.iter().for_each(|name| self.document.set(&["job", name, "objectives"], "rpo", &rpo))
            }
            None if changed.len() == self.settings.job.len() => self.document.remove(&["objectives"], "rpo"),
            None => self.context.output.note(&format!(
                "the job {name} keeps its `rpo`, so `status` expects its backups all the same"
            )),
        }
        Ok(())
    }
}
