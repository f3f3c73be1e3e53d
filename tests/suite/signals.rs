//! Ctrl-C, hangup and shutdown: a command exits promptly, whatever it is waiting for.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::program::Run;
use crate::world::{World, wait_for};

/// How long a command may take to exit: shorter than its own timeouts, but ample on a busy machine.
const EXIT_TIMEOUT: Duration = Duration::from_secs(25);

fn start(mut command: Command) -> Child {
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Sends `signal`, and asserts that the process exits in time.
fn end(child: Child, signal: Signal, what: &str) -> Run {
    let begun = Instant::now();
    kill_process(Pid::from_child(&child), signal).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(begun.elapsed() < EXIT_TIMEOUT, "{what}: it took {:?}", begun.elapsed());
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Run { status: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// True if child processes ignore `signal`, as they do SIGHUP under `nohup`.
fn is_ignored(signal: Signal) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:")).unwrap();
    u64::from_str_radix(ignored.trim(), 16).unwrap() >> (signal.as_raw() - 1) & 1 == 1
}

#[test]
fn a_hung_program_pipe_or_hook_does_not_prevent_exit() {
    let world = World::new();
    let hooks = "before = 'echo $$ > pid; sleep 1000'\nafter = 'echo after >> log'\n\
        on_failure = 'echo failed >> log'";
    fs::write(world.path("config"), format!("[job.app]\nsources = '/etc'\n[job.app.hooks]\n{hooks}"))
        .unwrap();
    let program = ["backup", "--command", "x", "--", "sh", "-c", "echo $$ > pid; echo half; sleep 1000"];
    let signals = [Signal::TERM, Signal::HUP, Signal::INT];
    for signal in signals.into_iter().filter(|signal| !is_ignored(*signal)) {
        for words in [&program[..], &["backup", "app"]] {
            let mut command = world.command(words);
            command.env("LIFEBOAT_CONFIG", world.path("config"));
            let child = start(command);
            let pid = || fs::read_to_string(world.path("pid")).ok()?.trim().parse().ok();
            wait_for("the program", Duration::from_secs(30), || pid().is_some());
            let pid: u32 = pid().unwrap();
            let run = end(child, signal, words[1]);
            assert_eq!(run.status, Some(130), "{words:?} {run:?}");
            assert!(!engine::sys::process::is_alive(pid), "{words:?}: the program lives on");
            fs::remove_file(world.path("pid")).unwrap();
        }
        assert_eq!(fs::read_to_string(world.path("log")).unwrap(), "after\nfailed\n");
        fs::remove_file(world.path("log")).unwrap();

        let mut child = start({
            let mut command = world.command(&["backup", "--stdin"]);
            command.stdin(Stdio::piped());
            command
        });
        let mut pipe = child.stdin.take().unwrap();
        pipe.write_all(b"half").unwrap();
        wait_for("the session", Duration::from_secs(30), || !world.objects("sessions").is_empty());
        assert_eq!(end(child, signal, "standard input").status, Some(130));
    }
    assert!(world.objects("snapshots").is_empty());
}

#[test]
fn an_unresponsive_server_does_not_prevent_exit() {
    let world = World::new();
    // The kernel accepts connections for this listener, and nothing ever reads from them.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("s3://bucket/x?endpoint=http://{}", silent.local_addr().unwrap());
    silent.set_nonblocking(true).unwrap();
    for words in [
        &["backup", "/etc/hostname"][..],
        &["snapshots"],
        &["check"],
        &["restore", "latest", "--target", "t"],
    ] {
        // Under `nohup` and in a script's background jobs some signals are ignored, and must stay ignored.
        for signal in [Signal::TERM, Signal::INT].into_iter().filter(|signal| !is_ignored(*signal)) {
            let mut command = world.command(words);
            command
                .env("LIFEBOAT_REPO", &url)
                .env("AWS_ACCESS_KEY_ID", "x")
                .env("AWS_SECRET_ACCESS_KEY", "x");
            let child = start(command);
            let mut connection = None;
            wait_for("a connection", Duration::from_secs(30), || {
                connection = silent.accept().ok();
                connection.is_some()
            });
            let run = end(child, signal, words[0]);
            // This command's other connections must not be mistaken for those of the next command.
            while silent.accept().is_ok() {}
            // A command with nothing to clean up keeps the default signal action, which a shell reports as 130 for
            // SIGINT.
            assert!(
                run.status == Some(130) || signal == Signal::INT && run.status.is_none(),
                "{words:?} {run:?}"
            );
        }
    }
}

#[test]
fn a_hung_passphrase_command_does_not_prevent_a_backup_from_exiting() {
    let world = World::new();
    let mut command =
        world.command(&["backup", "/etc/hostname", "--passphrase-command", "touch asked; exec sleep 1000"]);
    command.env_remove("LIFEBOAT_IDENTITY_FILE");
    let child = start(command);
    wait_for("the command", Duration::from_secs(30), || world.path("asked").exists());
    assert_eq!(end(child, Signal::TERM, "the passphrase command").status, Some(130));
}

#[test]
fn a_command_without_signal_handlers_exits_with_the_same_status_as_all_others() {
    let world = World::new();
    // Nothing reads the output, so the command blocks once the pipe is full.
    let mut child = start(world.command(&["completions", "bash"]));
    let mut first = [0];
    std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut first).unwrap();
    assert_eq!(end(child, Signal::TERM, "completions").status, Some(130));
}
