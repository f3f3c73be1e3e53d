//! A temporary server in a container, from the image in which the dump was taken.
//!
//! It has the exact version and extensions of the original, which this machine may lack. The container has no
//! network, and its data is below the sandbox's root like any other temporary server's. Nothing is pulled: the
//! snapshot names the image, and its author must not choose what a drill downloads.

use engine::base::hex;
use engine::repo::snapshot::attachment::Attachment;
use machine::action::{CommandLine, DoneCheck, PlanAction};
use machine::container::ContainerRuntime;
use machine::container::exec::ContainerExec;
use machine::script;

use crate::throwaway::{GIVE_UP, ThrowawayServer};

/// Starts an idle container, after removing those of killed runs. It ends by itself after a week.
const RUN: &str = script!("image/run.sh");

/// What `PREPARE` defines, for a script that runs as the server's account already.
const PREPARE_INSIDE: &str = script!("image/prepare_inside.sh");

/// An image on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerImage {
    pub runtime: ContainerRuntime,
    pub name: String,
}

impl ServerImage {
    /// The image of `dump`'s container, by its id or else by its name, if this machine has it.
    pub fn of(dump: &Attachment) -> Option<Self> {
        let mut names = ["image_id", "image"].into_iter().filter_map(|fact| dump.details.get(fact));
        names.find_map(|name| {
            let runtime =
                name.starts_with(char::is_alphanumeric).then(|| ContainerRuntime::with_image(name))??;
            Some(Self { runtime, name: name.clone() })
        })
    }
}

/// The name of the container that the sandbox at `root` has for the server of `dump`.
fn container_name(root: &str, dump: &str) -> String {
    format!("lifeboat-{}", hex::encode(&blake3::hash(format!("{root}/{dump}").as_bytes()).as_bytes()[..8]))
}

impl ThrowawayServer {
    /// The container in which the server runs, if it has one.
    pub fn container(&self) -> Option<ContainerExec> {
        self.image.as_ref().map(|image| self.container_exec(image))
    }

    fn container_exec(&self, image: &ServerImage) -> ContainerExec {
        ContainerExec {
            runtime: image.runtime,
            name: container_name(&self.root, &self.name),
            account: Some(self.account.clone()),
        }
    }

    pub(super) fn start_in_image(&self, image: &ServerImage) -> PlanAction {
        let exec = self.container_exec(image);
        let (runtime, dir, port) = (image.runtime.program(), self.directory(), self.port.to_string());
        let on_host =
            |words: &[&str]| CommandLine { unconfined: true, ..CommandLine::new(words.iter().copied()) };
        let in_container = |command: CommandLine| CommandLine { container: Some(exec.clone()), ..command };
        let script = [PREPARE_INSIDE, GIVE_UP, &self.daemon.defaults().start_script.concat()].concat();
        let bin = self.bin_dir.as_deref().unwrap_or_default();
        let run =
            ["sh", "-c", RUN, "sh", runtime, &exec.name, &image.name, &self.base_dir(), &dir, &self.account];
        let start =
            ["sh", "-c", &script, "sh", "/lifeboat", &dir, &self.account, bin, &port, self.engine.name()];
        PlanAction {
            title: format!("start a temporary server for {} in a container of {}", self.name, image.name),
            operation: vec![
                on_host(&run),
                in_container(CommandLine::new(
                    start.into_iter().chain(self.settings.iter().map(String::as_str)),
                )),
            ]
            .into(),
            check: Some(DoneCheck::Succeeds(in_container(self.ping_command()))),
            release: vec![on_host(&[runtime, "rm", "-fv", &exec.name])],
            programs: None,
            ..self.start_action()
        }
    }
}
