//! Questions to people, and their answers: approvals, acknowledgements, choices.

use super::*;

const APPROVAL: &str = "[[step]]\nid = \"leave\"\nkind = \"approval\"\nquestion = \"go?\"\nquorum = 2\n\
                        who = [\"ann\", \"bob\", \"eve\"]\ntimeout = \"1h\"\nnotify = [\"team\"]\n";

#[test]
fn an_approval_takes_its_quorum_of_different_people_who_are_asked() {
    let world = World::new();
    let (reached, _) = world.run(&(APPROVAL.to_owned() + &mark("next", "")));
    assert_eq!(reached, StopReason::AwaitingAnswer);
    assert_eq!(world.services.told.lock().unwrap()[0].to, ["team"]);
    for by in ["ann", "ann", "mallory"] {
        world.say("leave", OperatorAction::Approve, by, |_| {});
    }
    let (reached, state) = world.again();
    assert_eq!((reached, world.effects().len()), (StopReason::AwaitingAnswer, 0));
    assert_eq!(state.steps["leave"].question_state.as_ref().unwrap().answers.len(), 1);
    world.say("leave", OperatorAction::Approve, "bob", |_| {});
    assert_eq!(world.again().0, StopReason::End(RunEnd::Done));
    assert_eq!(world.effects(), ["next"]);
    let ignored = |entry: &RunbookEntry| matches!(entry.record, RunbookRecord::Ignored { .. });
    assert_eq!(world.runs.read("r-1").unwrap().entries.iter().filter(|entry| ignored(entry)).count(), 2);
}

#[test]
fn one_refusal_refuses() {
    let world = World::new();
    world.run(&(APPROVAL.to_owned() + &mark("next", "")));
    world.say("leave", OperatorAction::Approve, "ann", |_| {});
    world.say("leave", OperatorAction::Refuse, "bob", |answer| answer.note = Some("not now".into()));
    let (reached, state) = world.again();
    assert_eq!((reached, world.effects().len()), (StopReason::Halt, 0));
    assert!(state.halted_at_step.unwrap().1.contains("bob refused: not now"));
}

#[test]
fn a_refused_approval_is_not_taken_for_done_and_is_asked_for_again() {
    let world = World::new();
    world.run(&(APPROVAL.to_owned() + &mark("next", "")));
    world.say("leave", OperatorAction::Approve, "ann", |_| {});
    world.say("leave", OperatorAction::Refuse, "bob", |_| {});
    assert_eq!(world.again().0, StopReason::Halt);
    world.say("leave", OperatorAction::Done, "mallory", |_| {});
    let (reached, state) = world.again();
    assert_eq!((reached, world.effects().len()), (StopReason::AwaitingAnswer, 0));
    assert!(state.steps["leave"].question_state.as_ref().unwrap().answers.is_empty());
    for by in ["ann", "bob"] {
        world.say("leave", OperatorAction::Approve, by, |_| {});
    }
    assert_eq!(world.again().0, StopReason::End(RunEnd::Done));
    assert_eq!(world.effects(), ["next"]);
    let told = world.services.told.lock().unwrap();
    let ids: std::collections::BTreeSet<&str> = told.iter().map(|message| message.id.as_str()).collect();
    assert_eq!(ids.len(), 2, "each question has a message of its own: {ids:?}");
}

#[test]
fn what_a_backup_host_says_counts_for_nothing() {
    let world = World::new();
    let body = "[[step]]\nid = \"pick\"\nkind = \"choice\"\nquestion = \"?\"\ntimeout = \"1h\"\n\
                options = { all = \"x\" }\n"
        .to_owned()
        + "[[step]]\nid = \"bad\"\nkind = \"command\"\nrun = [\"false\"]\n";
    world.run(&body);
    let by = |role: Role| {
        move |answer: &mut OperatorAnswer| {
            (answer.slot, answer.value) = (Some(("web1".into(), role)), Some("all".into()));
        }
    };
    world.say("pick", OperatorAction::Choose, "web1", by(Role::Writer));
    world.say("", OperatorAction::Abort, "web1", by(Role::Writer));
    assert_eq!(world.again().0, StopReason::AwaitingAnswer);
    world.say("pick", OperatorAction::Choose, "ann", by(Role::Maintainer));
    assert_eq!(world.again().0, StopReason::Halt);
    world.say("bad", OperatorAction::Done, "web1", by(Role::Writer));
    assert_eq!(world.again().0, StopReason::Halt);
    world.say("bad", OperatorAction::Done, "ann", by(Role::Maintainer));
    assert_eq!(world.again().0, StopReason::End(RunEnd::Done));
}

#[test]
fn an_answer_is_taken_once_however_often_it_arrives() {
    let world = World::new();
    world.run(&APPROVAL.replace("quorum = 2", "quorum = 3"));
    for _ in 0..3 {
        world.say("leave", OperatorAction::Approve, "ann", |answer| answer.id = "same".into());
        assert_eq!(world.again().0, StopReason::AwaitingAnswer);
    }
    let read = world.runs.read("r-1").unwrap();
    let about = |entry: &&RunbookEntry| {
        matches!(entry.record, RunbookRecord::Answered { .. } | RunbookRecord::Ignored { .. })
    };
    assert_eq!(read.entries.iter().filter(about).count(), 1);
}

#[test]
fn where_nobody_acknowledges_somebody_else_is_told_and_then_it_goes_on_as_it_says() {
    let world = World::new();
    let body = "[[step]]\nid = \"alarm\"\nkind = \"notify\"\nto = [\"oncall\"]\nmessage = \"come\"\n\
        acknowledge = true\n\
                timeout = \"1s\"\nescalate = \"boss\"\non_timeout = \"proceed\"\n\
                [[step]]\nid = \"boss\"\nkind = \"notify\"\nto = [\"boss\"]\nmessage = \"nobody came\"\n"
        .to_owned()
        + &mark("next", "");
    let run = world.begin(&body, RunMode::Live, &[]);
    let (reached, state) = world.go_on(&run, &Blind, true);
    assert_eq!(reached, StopReason::End(RunEnd::Done));
    let told: Vec<String> =
        world.services.told.lock().unwrap().iter().flat_map(|message| message.to.clone()).collect();
    assert_eq!(told, ["oncall", "boss"]);
    assert!(state.steps["alarm"].question_state.as_ref().unwrap().escalated);
    assert!(state.steps["alarm"].answer_wait.as_secs_f64() >= 2.0);
}

#[test]
fn an_acknowledgement_is_not_awaited_from_people_whom_no_message_has_reached() {
    let body = |boss: &str| {
        format!(
            "[[step]]\nid = \"alarm\"\nkind = \"notify\"\nto = [\"nobody\"]\nmessage = \"come\"\n\
             acknowledge = true\ntimeout = \"1h\"\nescalate = \"boss\"\n\
             [[step]]\nid = \"boss\"\nkind = \"notify\"\nto = [\"{boss}\"]\nmessage = \"nobody came\"\n"
        )
    };
    let world = World::new();
    let run = world.begin(&body("nobody"), RunMode::Live, &[]);
    let (_, state) = world.go_on(&run, &Blind, true);
    assert_eq!(state.steps["alarm"].error.as_deref(), Some("nobody was reached"));
    let world = World::new();
    for (reached, state) in [world.run(&body("boss")), world.again()] {
        assert_eq!(reached, StopReason::AwaitingAnswer, "the boss was reached, and may come");
        assert!(state.steps["alarm"].question_state.as_ref().unwrap().escalated);
    }
}

#[test]
fn a_choice_and_what_people_saw_are_seen_by_later_steps() {
    let world = World::new();
    let body = "[[step]]\nid = \"pick\"\nkind = \"choice\"\nquestion = \"?\"\ntimeout = \"1h\"\n\
        options = { all = \"x\", none = \"y\" }\n\
                [[step]]\nid = \"look\"\nkind = \"manual\"\ninstruction = \"look\"\n\
                evidence = \"text\"\ntimeout = \"1h\"\n\
                [[step]]\nid = \"say\"\nkind = \"command\"\n\
                run = [\"echo\", \"{{ steps.pick.output }} {{ steps.look.output }} {{ steps.look.by }}\"]\n";
    world.run(body);
    world.say("pick", OperatorAction::Choose, "ann", |answer| answer.value = Some("some".into()));
    world.say("pick", OperatorAction::Choose, "ann", |answer| answer.value = Some("all".into()));
    assert_eq!(world.again().0, StopReason::AwaitingAnswer);
    world.say("look", OperatorAction::Ack, "ann", |_| {});
    assert_eq!(
        world.again().0,
        StopReason::AwaitingAnswer,
        "an answer without the text that is asked for does not count"
    );
    world.say("look", OperatorAction::Ack, "ann", |answer| answer.note = Some("42".into()));
    let (_, state) = world.again();
    assert_eq!(state.steps["say"].output, "all 42 ann");
}

#[test]
fn an_approval_with_other_key_takes_neither_the_starters_key_nor_one_key_twice_nor_none() {
    let world = World::of_schema_2();
    world.run(&format!("{APPROVAL}other_key = true\n"));
    for (by, label, is_counted) in [
        ("ann", None, false),
        ("ann", Some("olga"), false),
        ("ann", Some("ann"), true),
        ("bob", Some("ann"), false),
    ] {
        world.say("leave", OperatorAction::Approve, by, |answer| answer.key = label.map(key));
        assert_eq!(world.again().0, StopReason::AwaitingAnswer);
        let last = world.runs.read("r-1").unwrap().entries.pop().unwrap().record;
        assert_eq!(matches!(last, RunbookRecord::Answered { .. }), is_counted, "{by} {label:?}: {last:?}");
    }
    world.say("leave", OperatorAction::Approve, "bob", |answer| answer.key = Some(key("laptop")));
    assert_eq!(world.again().0, StopReason::End(RunEnd::Done));
    let page = document(&report(&world.runs.read("r-1").unwrap(), None)).markdown();
    assert!(
        page.lines().any(|line| line.starts_with("| leave | bob") && line.contains("the key laptop")),
        "{page}"
    );
}

#[test]
fn a_message_that_never_arrives_is_a_failure_of_the_run() {
    for world in [World::new(), World::of_schema_2()] {
        let (reached, state) =
            world.run("[[step]]\nid = 'a'\nkind = 'notify'\nto = 'nobody'\nmessage = 'm'\n");
        assert_eq!(reached, StopReason::End(RunEnd::DoneWithFailures));
        assert_eq!(state.undelivered, ["step a did not reach everybody: there is no such contact"]);
    }
}
