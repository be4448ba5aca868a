//! Plans that are made in memory.

use std::path::Path;
use std::time::Duration;

use tribunal_engine::plan::nemesis::Capability;

use super::{Audit, Machine};
use crate::clock::Clock;
use crate::server::{NetworkKind, Options, Plan, Settings};

/// A subject file that ends in its `[client]`, so that a test can add keys to that, and then other tables.
const SUBJECT: &str = r#"
[node]
command = ["store", "{listen}"]

[client]
command = ["client", "{port}"]
"#;

const DISK: &str = "[faults]\nsurvives = [\"disk\"]";

/// Returns the audit of [`SUBJECT`] with more lines, and with default options that a test may change.
pub(in crate::server) fn audit(
    lines: &str,
    change: impl FnOnce(&mut Options),
) -> Result<Audit, String> {
    let mut options = Options {
        faults: "all".to_owned(),
        rate: 50.0,
        has_default_faults: true,
        has_default_rate: true,
        ..Options::default()
    };
    change(&mut options);

    let settings = Settings::parse("store.toml", [SUBJECT, lines].concat())?;
    Audit::with_settings(options, settings).map_err(|it| it.to_string())
}

fn plan(audit: &Audit, clock: &Clock, machine: &Machine) -> Result<Plan, String> {
    let plans = audit.plans(clock, machine, Path::new(""));
    Ok(plans.map_err(|it| it.to_string())?.remove(0))
}

#[test]
fn a_run_lasts_for_several_faults_or_past_its_schedule() {
    let seconds =
        |lines, change: fn(&mut Options)| audit(lines, change).unwrap().time_limit().as_secs();
    let schedule = "[[schedule]]\nfault = \"kill\"\nat = \"40s\"\nfor = \"2s\"";

    assert!((20..=30).contains(&seconds("", |_| {})));
    assert_eq!(seconds("", |it| it.faults = "none".to_owned()), 10);
    assert_eq!(seconds(schedule, |_| {}), 47);

    let short = audit(schedule, |it| it.time_limit = Some(Duration::from_secs(3)));
    assert!(short.unwrap().warnings()[0].contains("scheduled at 40s"));
}

#[test]
fn a_run_is_long_enough_for_its_operations_unless_it_has_a_time_limit() {
    let length = |change: fn(&mut Options)| {
        let audit = audit("", change).unwrap();
        (audit.time_limit().as_secs(), audit.has_usual_length())
    };

    assert_eq!(length(|it| it.load.ops = Some(100)), length(|_| {}));
    assert_eq!(length(|it| it.load.ops = Some(15_000)), (600, false));
    assert_eq!(length(|it| it.load.ops = Some(usize::MAX)).0, 365 * 86_400);
    let both =
        length(|it| (it.load.ops, it.time_limit) = (Some(15_000), Some(Duration::from_secs(3))));
    assert_eq!(both, (3, false));
}

#[test]
fn one_node_gets_more_clients_in_virtual_time() {
    let audit = audit("", |it| it.nodes = Some(1)).unwrap();
    let clients = |clock| {
        plan(&audit, &clock, &Machine::default())
            .unwrap()
            .options
            .concurrency
    };

    assert_eq!(clients(Clock::Virtual), 6);
    assert_eq!(clients(Clock::real_as_asked()), 2);
}

#[test]
fn a_fault_that_the_machine_lacks_is_omitted_unless_the_user_names_it() {
    let (real, machine) = (
        Clock::real_as_asked(),
        Machine {
            no_disks: Some("no FUSE".to_owned()),
            ..Machine::default()
        },
    );
    let by_default = audit(DISK, |_| {}).unwrap();
    let named = audit(DISK, |it| it.faults = "disk".to_owned()).unwrap();

    let whole = plan(&by_default, &real, &Machine::default()).unwrap();
    assert!(whole.claimed.contains(&Capability::Disk) && whole.omissions.is_empty());

    let reduced = plan(&by_default, &real, &machine).unwrap();
    assert!(reduced.claimed.is_empty() && reduced.omissions.len() == 1);
    assert!(
        plan(&named, &real, &machine)
            .unwrap_err()
            .contains("cannot inject disk faults (no FUSE)")
    );
}

#[test]
fn nodes_fall_back_to_loopback_unless_the_user_names_the_network() {
    let (real, machine) = (
        Clock::real_as_asked(),
        Machine {
            no_namespaces: Some("forbidden".to_owned()),
            ..Machine::default()
        },
    );
    let network = |named| {
        let audit = audit("", |it| it.network = named).unwrap();
        plan(&audit, &real, &machine).map(|it| it.network)
    };

    assert_eq!(network(None), Ok(NetworkKind::Loopback));
    assert!(
        network(Some(NetworkKind::Namespaces))
            .unwrap_err()
            .contains("forbidden")
    );
}

#[track_caller]
fn assert_refused(lines: &str, message: &str) {
    let error = audit(lines, |_| {}).err().unwrap_or_default();
    assert!(error.contains(message), "{lines}\n{error}");
}

#[test]
fn a_wrong_declaration_is_refused() {
    const ORDERS: &str = "workloads = ['orders']\n[workload.orders]";
    const MIX: &str = "mix = [{ f = 'order', numbered = true }, { f = 'count', final = true }]";

    for (declaration, message) in [
        ("reciepts.effect = 'read'", "not in `mix`"),
        ("crash.effect = 'update'", "reserved name"),
        ("count.refusable = true", "missing field `effect`"),
        ("count.effect = 'transaction'", "list of steps"),
        (
            "count = { effect = 'read', returns = 'nothing' }",
            "returns nothing",
        ),
        (
            "count = { effect = 'read', repeatable = false }",
            "always be repeated",
        ),
        (
            "order = { effect = 'compare-and-set', refusable = false }",
            "always be refused",
        ),
        (
            "count = { effect = 'take', repeatable = false }\n[checker.late]\ncommand = ['true']\neventually_ms = 9",
            "repeats all final operations",
        ),
    ] {
        assert_refused(&format!("{ORDERS}\n{MIX}\ndeclare.{declaration}"), message);
    }

    let register = "model = 'register'\nmix = [{ f = 'write' }]\ndeclare.write.effect = 'read'";
    assert_refused(
        &format!("{ORDERS}\n{register}"),
        "is an update in the model",
    );
}

#[test]
fn properties_that_cannot_be_judged_are_refused() {
    const JOBS: &str = r"workloads = ['orders']
[workload.orders]
mix = [{ f = 'order', numbered = true }]
[output]
eventually_ms = 8000
at_least_once.receipt = { operation = 'order', match = 'done (?<key>\d+)' }
at_most_once.charge = 'done (?<key>\d+)'";

    for (old, new, message) in [
        ("eventually_ms", "# ", "needs `eventually_ms`"),
        (
            "operation = 'order'",
            "operation = 'buy'",
            "no workload has the operation `buy`",
        ),
        ("match =", "by = 'id', match =", "`by` must be"),
        ("?<key>", "", "expected a group (?<key>…)"),
        ("charge", "receipt", "two properties are called"),
        ("numbered", "value = 1, numbered", "cannot have `value`"),
    ] {
        assert_refused(&JOBS.replace(old, new), message);
    }

    let policy = SUBJECT.replace("[node]", "[node]\nrestart = 'yes'");
    let error = Settings::parse("store.toml", policy).err();
    assert!(error.unwrap().contains("`restart` must be"));
}

#[test]
fn a_variant_of_a_built_in_fault_does_not_bypass_the_users_fault() {
    let own = "[faults]\nreset.begin = ['true']";
    let error = audit(own, |it| it.faults = "reset:one".to_owned()).err();
    assert!(error.unwrap().contains("defines its own"));
}

#[test]
fn an_audit_has_only_the_faults_of_its_own_subject() {
    let names = |lines| {
        let catalog = audit(lines, |_| {}).unwrap().faults.catalog;
        Vec::from_iter(catalog.added().map(|it| it.name))
    };

    let more = "[faults]\nsurvives = ['reset:one']\ncompact.begin = ['true']";
    assert_eq!(names(more), ["compact", "reset:one", "stop"]);
    assert_eq!(names(""), ["stop"]);

    let error = audit("", |it| it.faults = "compact".to_owned()).err();
    assert!(error.unwrap().contains("unknown fault `compact`"));
}

#[test]
fn a_subject_file_names_only_faults_that_exist() {
    assert_refused(
        "[faults]\nsurvives = ['kill']",
        "unknown optional fault `kill`; expected one of: clock, disk, full-disk, wipe, corruption",
    );
    assert_refused(
        "[faults]\nneeds_operator = ['flood']",
        "unknown fault `flood`",
    );
}
