//! Tables of exits, each with its expected judgement.

use Judgement::*;
use Manner::{Abort, Code, Defect, Killed};

use super::*;

const PANIC: &str = "panic: no snapshot\n";
const SANITIZER: &str = "SUMMARY: AddressSanitizer: heap-use-after-free store.c:7 in put\n";

/// An exit with an error during the faults, in no special circumstances.
const ERROR: Exit = Exit {
    manner: Code,
    is_success: false,
    period: Period::Faults,
    at: Duration::ZERO,
    uptime: Duration::ZERO,
    failed_starts: 0,
    follows_fault: true,
    is_undisturbed: false,
    is_start_disturbed: false,
    lacks_cluster: false,
    has_bad_disk: false,
    has_lasting_damage: false,
    has_left_processes: false,
};
const SUCCESS: Exit = Exit {
    is_success: true,
    ..ERROR
};
const LATE: Exit = Exit {
    period: Period::Recovery,
    ..ERROR
};

const PLAIN: Rules = Rules {
    policy: Restart::Never,
    may_complete: false,
    recovery: Duration::ZERO,
};
const JOB: Rules = Rules {
    may_complete: true,
    ..PLAIN
};
const ALWAYS: Rules = Rules {
    policy: Restart::Always,
    ..PLAIN
};
const TWICE: Rules = Rules {
    policy: Restart::OnFailure(2),
    ..PLAIN
};

const CRASH: Judgement = Crash {
    restart_limit: None,
};

fn code(code: i32) -> ExitStatus {
    ExitStatus::from_raw(code << 8)
}

fn signal(signal: Signal) -> ExitStatus {
    ExitStatus::from_raw(signal.as_raw())
}

#[test]
fn statuses_and_output_give_the_manner() {
    for (status, output, manner) in [
        (code(1), "cannot connect", Code),
        (signal(Signal::KILL), "", Killed),
        (code(2), PANIC, Abort),
        (signal(Signal::ABORT), "", Abort),
        (signal(Signal::SEGV), PANIC, Defect),
        (code(139), "", Defect),
        (code(1), SANITIZER, Defect),
    ] {
        assert_eq!(Manner::of(status, output), manner, "{status}, {output}");
    }
}

#[test]
fn single_exits() {
    #[rustfmt::skip]
    let cases = [
        (PLAIN,  ERROR, CRASH),
        (PLAIN,  SUCCESS, CRASH),
        (JOB,    SUCCESS, Completed),
        (JOB,    ERROR, CRASH),
        (PLAIN,  Exit { period: Period::Setup, ..ERROR }, FailedSetup),
        (ALWAYS, Exit { period: Period::Setup, has_left_processes: true, ..SUCCESS }, Daemonized),

        (PLAIN,  Exit { has_bad_disk: true, manner: Abort, ..ERROR }, DiskFault { is_crash: false }),
        (ALWAYS, Exit { has_bad_disk: true, manner: Defect, ..ERROR }, DiskFault { is_crash: true }),
        (PLAIN,  Exit { has_lasting_damage: true, manner: Abort, ..ERROR }, StaysDown),
        (PLAIN,  Exit { has_lasting_damage: true, manner: Defect, ..ERROR }, CRASH),

        (PLAIN,  Exit { lacks_cluster: true, ..ERROR }, Excused),
        (PLAIN,  Exit { lacks_cluster: true, manner: Abort, ..ERROR }, CRASH),
        (PLAIN,  Exit { lacks_cluster: true, period: Period::Setup, ..ERROR }, FailedSetup),
        (PLAIN,  Exit { is_start_disturbed: true, ..ERROR }, RetryStart),
        (PLAIN,  Exit { is_start_disturbed: true, manner: Killed, ..ERROR }, CRASH),

        (ALWAYS, SUCCESS, RestartByPolicy),
        (ALWAYS, Exit { manner: Killed, failed_starts: 99, ..ERROR }, RestartByPolicy),
        (ALWAYS, Exit { manner: Abort, ..ERROR }, CRASH),
        (TWICE,  SUCCESS, CRASH),
        (TWICE,  Exit { failed_starts: 1, ..ERROR }, RestartByPolicy),
        (TWICE,  Exit { failed_starts: 2, ..ERROR }, Crash { restart_limit: Some(2) }),
        (TWICE,  Exit { failed_starts: 2, uptime: Restart::STEADY, ..ERROR }, RestartByPolicy),
        (TWICE,  Exit { failed_starts: 2, is_start_disturbed: true, ..ERROR }, RetryStart),
    ];
    for (rules, exit, expected) in cases {
        assert_eq!(rules.judge(&exit, &[]), expected, "{rules:?}, {exit:?}");
    }
}

#[test]
fn exits_in_a_row() {
    let exhausted = Crash {
        restart_limit: Some(30),
    };
    let minute = Duration::from_secs(60);
    let patient = Rules {
        recovery: minute,
        ..ALWAYS
    };
    let late_success = Exit {
        is_success: true,
        ..LATE
    };

    #[rustfmt::skip]
    let cases = [
        (ALWAYS,  ERROR, 99, ERROR, RestartByPolicy),
        (ALWAYS,  ERROR, 99, LATE, RestartByPolicy),
        (ALWAYS,  LATE, 29, LATE, RestartByPolicy),
        (ALWAYS,  LATE, 30, LATE, exhausted),
        (ALWAYS,  LATE, 30, Exit { is_start_disturbed: true, ..LATE }, exhausted),
        (ALWAYS,  LATE, 30, Exit { uptime: Restart::STEADY, ..LATE }, RestartByPolicy),
        (patient, LATE, 30, LATE, RestartByPolicy),
        (patient, LATE, 30, Exit { at: minute, ..LATE }, exhausted),
        (ALWAYS,  late_success, 30, late_success, KeepsSucceeding),
        (Rules { may_complete: true, ..ALWAYS }, late_success, 30, late_success, RestartByPolicy),
    ];
    for (rules, earlier, count, exit, expected) in cases {
        assert_eq!(
            rules.judge(&exit, &vec![earlier; count]),
            expected,
            "{exit:?} after {count}"
        );
    }
}

#[test]
fn a_restarted_node_must_stay_up() {
    let steady = Exit {
        uptime: Restart::STEADY,
        ..LATE
    };

    assert!(ALWAYS.is_suspect(&[ERROR]) && ALWAYS.is_suspect(&[steady, LATE]));
    assert!(!ALWAYS.is_suspect(&[ERROR, steady]) && !PLAIN.is_suspect(&[ERROR]));
}

#[test]
fn stops() {
    let [term, abort, segv] = [Signal::TERM, Signal::ABORT, Signal::SEGV].map(signal);
    for (failures, output, has_bad_disk, expected) in [
        (vec![term, code(1)], "", false, None),
        (vec![term, code(2)], PANIC, false, Some(code(2))),
        (vec![abort, code(1)], "", false, Some(abort)),
        (vec![abort], PANIC, true, None),
        (vec![term, segv], "", true, Some(segv)),
    ] {
        assert_eq!(
            crash_in_stop(&failures, Signal::TERM, output, has_bad_disk),
            expected,
            "{failures:?}"
        );
    }
}

#[test]
fn children_and_clients() {
    let [abort, segv] = [Signal::ABORT, Signal::SEGV].map(signal);

    assert!(is_child_crash(abort, false) && is_child_crash(segv, true));
    assert!(!is_child_crash(abort, true) && !is_child_crash(code(1), false));

    assert_eq!(client_crash(code(1), PANIC), None);
    assert_eq!(client_crash(code(1), SANITIZER), Some(code(1)));
    assert_eq!(client_crash(abort, ""), Some(abort));
}

#[test]
fn an_exit_recurs_if_no_fault_explains_it_twice_in_a_row() {
    let calm = Exit {
        is_undisturbed: true,
        ..ERROR
    };
    let before_serving = Exit {
        failed_starts: 1,
        ..calm
    };

    assert!(is_recurring(&[ERROR, calm, calm]));
    assert!(is_recurring(&[calm, LATE]));
    assert!(!is_recurring(&[calm, ERROR, calm]));
    assert!(!is_recurring(&[calm, before_serving]));
}
