//! Oversized input is rejected with a short message that states the limit, and slow clients do not block others.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use crate::program::finish;
use crate::world::World;

fn repeated(count: usize, line: impl Fn(usize) -> String) -> String {
    (0..count).map(line).collect()
}

#[test]
fn oversized_files_are_refused_with_their_limit_in_little_memory() {
    let world = World::new();
    let runbook = |steps: String| format!("schema = 'lifeboat.runbook/1'\ntitle = 't'\n{steps}");
    let step = |id: usize| format!("[[step]]\nid = 's{id}'\nkind = 'command'\nrun = ['true']\n");
    let with = |key: &str, text: String| runbook(format!("{}{key} = '{text}'", step(0)));
    let plan = "schema = 'lifeboat.plan-file/1'\nname = 'p'\ntarget.kind = 'running-system'\n".to_owned();
    let (config, lint) = ("config check --config r.toml", "runbook lint r --dir .");
    let ordered = |n: usize| format!("component.c{n} = {{ kind = 'boot', group = 'g', order = {n} }}\n");
    let files =
        format!("[component.f]\nkind = 'files'\npaths = '/'\nexclude = [{}]", "'a*b',".repeat(10_001));
    let cases = [
        ("plan build r.toml", plan.clone() + &files, "more than 10000 entries"),
        ("plan build r.toml", plan.clone() + &repeated(400, ordered), "more than 50000 dependencies"),
        (config, format!("[job.a]\nsources = 'x'\ntags = [{}]", "'a b',".repeat(20_000)), "more than 100"),
        (config, repeated(20_000, |n| format!("key{n} = 1\n")), "more than 100"),
        (config, "= =\n".repeat(20_000), "more than 100"),
        (lint, with("when", "true and ".repeat(20_000) + "true"), "more than 500 tokens"),
        (lint, with("when", "(".repeat(20_000)), "more than 20 deep"),
        (lint, with("stdin", format!("{{{{ 1{} }}}}", " + 1".repeat(20_000))), "more than 500 tokens"),
        (lint, with("stdin", format!("{{% if 1 %}}{}", "{% elif 1 %}".repeat(20_000))), "more than 100 tags"),
        (lint, runbook(repeated(1001, step)), "at most 1000 steps"),
        (
            "plan build r.toml",
            plan + &repeated(1001, |n| format!("component.c{n}.kind = 'boot'\n")),
            "is 1000",
        ),
        ("backup . --exclude-file r.toml", repeated(300_000, |n| format!("a*{n}*b\n")), "250000 patterns"),
    ];
    for (words, text, limit) in cases {
        fs::write(world.path("r.toml"), text).unwrap();
        let program = world.command(&[]);
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("ulimit -v 2000000 && exec \"$0\" {words}")]).arg(program.get_program());
        shell.env_clear().envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
        shell.current_dir(world.path(""));
        let run = finish(shell);
        let said = run.stdout + &run.stderr;
        assert!(said.len() < 200_000, "{limit}: {} bytes", said.len());
        assert!(run.status == Some(2) && said.contains(limit), "{limit}: {:?} {said}", run.status);
    }
}

#[test]
fn clients_that_never_finish_their_request_block_no_listener() {
    let world = World::new();
    for (words, path) in [(["monitor", "prometheus"], "/metrics"), (["runbook", "serve"], "/health")] {
        let mut command = world.command(&[&words[..], &["--listen", "127.0.0.1:0"]].concat());
        let mut server = command.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
        let (mut line, mut notes) = (String::new(), BufReader::new(server.stderr.take().unwrap()));
        notes.read_line(&mut line).unwrap();
        let port = line.split("127.0.0.1:").nth(1).unwrap_or_default().split(|c: char| !c.is_ascii_digit());
        let address = format!("127.0.0.1:{}", port.take(1).collect::<String>());
        let ask = |request: &str| {
            let mut stream = TcpStream::connect(&address)?;
            stream.write_all(request.as_bytes()).map(|()| stream)
        };
        let exchange = || -> std::io::Result<(String, bool)> {
            let slow = (0..200).map(|_| ask("GET /")).collect::<Result<Vec<_>, _>>()?;
            let mut answer = String::new();
            ask(&format!("GET {path} HTTP/1.1\r\nhost: x\r\n\r\n"))?.read_to_string(&mut answer)?;
            // The response did not wait for the previous client to time out.
            slow[199].set_nonblocking(true)?;
            let peeked = slow[199].peek(&mut [0]);
            Ok((answer, peeked.is_err_and(|error| error.kind() == std::io::ErrorKind::WouldBlock)))
        };
        let exchanged = exchange();
        server.kill().and_then(|()| server.wait()).unwrap();
        let (answer, is_still_open) = exchanged.expect(&line);
        assert!(answer.starts_with("HTTP/1.1 200") && is_still_open, "{words:?}: {answer}");
    }
}
