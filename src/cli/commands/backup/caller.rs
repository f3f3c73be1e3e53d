//! The command line as the caller of a job: it reads the settings, opens the repository, and prints.

use std::cell::RefCell;

use crate::app::context::{Context, RepositoryChoice};
use crate::app::exit::Failure;
use crate::app::{disks, locks, opening, replicas};
use crate::base::monitor::Interrupt;
use crate::base::monitor::Monitor;
use crate::cli::commands::backup::{Args, report, task};
use crate::cli::databases;
use crate::health::record::{Figures, Record, Records};
use crate::job::after::Done;
use crate::job::caller::Caller;
use crate::job::dumps::Dump;
use crate::job::spec::{Destination, Work};
use crate::oversight::stating::Reached;
use crate::repo::open::prefetch::Purpose;
use crate::settings::model::Job;

/// Maximum number of warnings quoted in the alarm for an incomplete backup.
const WARNINGS_QUOTED: usize = 10;

pub struct CommandLine<'a> {
    args: &'a Args,
    context: &'a Context,
    job: Option<Job<'a>>,
    interrupt: &'a Interrupt,
    /// How far the backup got with its repository.
    pub reached: RefCell<Reached>,
    /// The figures and the warnings for the notification. They stand even if the hook `after` fails.
    pub findings: RefCell<(Figures, String)>,
}

impl<'a> CommandLine<'a> {
    pub fn new(args: &'a Args, context: &'a Context, job: Option<Job<'a>>) -> Result<Self, Failure> {
        let (reached, findings) = Default::default();
        Ok(Self { args, context, job, interrupt: context.interrupt()?, reached, findings })
    }

    fn choice(&self) -> Result<RepositoryChoice, Failure> {
        self.context.repository(self.job.map(|(_, job)| job))
    }
}

impl Caller for CommandLine<'_> {
    type Failure = Failure;
    type Progress = Box<dyn Monitor>;

    fn work(&self) -> Result<Work, Failure> {
        task::work(self.args, self.context, self.job)
    }

    fn dumps(&self) -> Result<Vec<Dump>, Failure> {
        self.job.map_or(Ok(Vec::new()), |(_, job)| databases::dumps(job, self.context))
    }

    fn destination(&self) -> Result<Destination, Failure> {
        self.reached.replace(Reached::Refused);
        let repository =
            opening::repository_for(self.context, self.job.map(|(_, job)| job), Purpose::Backup)?;
        self.reached.replace(Reached::Open(Box::new(repository.clone())));
        let (choice, local) = (self.choice()?, self.context.local_paths()?);
        Ok(Destination { repository, title: choice.title(), windows: choice.windows, local })
    }

    /// Backups without a job often have different sources, so they are not compared.
    fn earlier(&self) -> Option<Record> {
        Records::open(&self.context.state_dir().ok()?).load("backup", self.job?.0)
    }

    fn interrupt(&self) -> &Interrupt {
        self.interrupt
    }

    fn progress(&self) -> Self::Progress {
        let replicas = self.choice().map(|choice| choice.replicas).unwrap_or_default();
        let buckets = replicas.iter().filter(|one| one.url.starts_with("s3://")).count();
        let progress = self.context.output.progress();
        progress.watch_traffic(&self.context.counters, buckets as u64);
        progress
    }

    fn backed_up(&self, done: &Done) -> Result<(), Failure> {
        let (context, warnings) = (self.context, &done.report.warnings);
        let quoted = if done.report.faults > 0 { warnings.len().min(WARNINGS_QUOTED) } else { 0 };
        self.findings.replace((done.figures.clone(), warnings[..quoted].join("\n")));
        disks::remember(context, &self.choice()?);
        done.warnings.iter().for_each(|text| context.output.warning(text));
        if let Reached::Open(repository) = &*self.reached.borrow() {
            replicas::warn(context, repository.client(), done.replicas.as_ref());
        }
        done.unlocked.iter().for_each(|one| locks::report_failures(context, &one.store, &one.objects));
        report::print_result(context, self.job, &done.report, done.replicas.as_ref()).map(drop)
    }

    fn note(&self, text: &str) {
        self.context.output.note(text);
    }

    fn warn(&self, text: &str) {
        self.context.output.warn(text);
    }
}
