//! Tests the descriptions, restrictions and stored forms of faults.

use tribunal_histories::NodeId;

use super::*;
use crate::plan::nemesis::recorded::is_end_name;
use crate::plan::nemesis::tests::{context, nodes};
use crate::plan::nemesis::{FaultSpec, Grudge, OwnFault, ServerFaults};

static STOP: FaultSpec = FaultSpec {
    name: "stop",
    takes_nodes_down: true,
    ..FaultSpec::DEFAULT
};
static BUILT_IN: ServerFaults = ServerFaults(&[&STOP]);

fn reread(fault: &Fault) -> Fault {
    let mut read = serde_json::from_str(&serde_json::to_string(fault).unwrap()).unwrap();
    BUILT_IN.resolve(&mut read);
    read
}

#[test]
fn nodes_can_be_named_from_zero() {
    let groups = [vec![NodeId(0), NodeId(1)], vec![NodeId(2)]];
    let partition = Fault::Partition(Grudge::complete(&groups));
    assert_eq!(partition.to_string(), "partition n1 n2 | n3");
    assert_eq!(
        partition.describe(NodeNames::FromZero),
        "partition n0 n1 | n2"
    );

    let pause = Fault::Pause {
        nodes: nodes(&[0, 9]),
    };
    assert_eq!(pause.describe(NodeNames::FromZero), "pause n0 n9");
}

#[test]
fn only_what_is_possible_is_left() {
    let mut context = context(5);
    context.up.remove(&NodeId(0));
    context.paused.insert(NodeId(1));
    let some = || nodes(&[0, 1, 2]);
    let kill = |nodes, loss| Fault::Kill { nodes, loss };
    let faults = [
        kill(some(), DiskLoss::Torn),
        kill(nodes(&[0]), DiskLoss::All),
        Fault::Pause { nodes: some() },
        Fault::Resume { nodes: some() },
        Fault::Restart { nodes: some() },
        Fault::Partition(Grudge::default()),
        Fault::Heal,
    ];
    let left = faults
        .into_iter()
        .filter_map(|fault| fault.possible(&context));
    let left: Vec<_> = left.map(|fault| fault.to_string()).collect();
    insta::assert_snapshot!(left.join("\n"), @r"
    kill n2 n3, losing the last unsynced writes and tearing one
    pause n3
    resume n2
    restart n1
    heal the network
    ");
}

#[test]
fn wiped_nodes_stay_a_minority() {
    let wiped = |recovering: &[u16], some: &[u16]| {
        let context = NemesisContext {
            recovering: nodes(recovering),
            ..context(5)
        };
        let (nodes, loss) = (nodes(some), DiskLoss::Disk);
        match (Fault::Kill { nodes, loss }).possible(&context) {
            Some(Fault::Kill { nodes, .. }) => nodes,
            _ => BTreeSet::new(),
        }
    };
    assert_eq!(wiped(&[], &[0, 1, 2]), nodes(&[0, 1]));
    assert_eq!(wiped(&[3, 4], &[0, 1]), nodes(&[]));
    assert_eq!(wiped(&[3, 4], &[0, 4]), nodes(&[4]));
}

#[test]
fn faults_of_servers_keep_their_stored_form() {
    let stop = STOP.fault().at(nodes(&[1]));
    let stored = serde_json::to_string(&[stop.clone(), stop.end().unwrap()]).unwrap();
    assert_eq!(
        stored,
        r#"[{"Own":{"fault":"stop","nodes":[1]}},{"OwnOver":{"fault":"stop"}}]"#
    );

    let changes = MemberChange::ALL.map(|it| ServerFault::Members(it).at(nodes(&[0])));
    for fault in changes.iter().chain([&stop]) {
        assert_eq!(reread(fault), *fault);
    }
}

#[test]
fn the_name_of_a_user_defined_fault_means_nothing() {
    let kill = Fault::Kill {
        nodes: nodes(&[0]),
        loss: DiskLoss::Nothing,
    };
    for name in [OwnFault::named("restart"), OwnFault::shadowing("stop")] {
        let fault = ServerFault::User(name).at(nodes(&[0]));

        assert!(!fault.is_end() && !fault.ends(&kill), "{name}");
        assert!(
            fault.weaker().is_none() && !fault.kind().takes_nodes_down,
            "{name}"
        );
        assert!(fault.end().unwrap().ends(&fault), "{name}");
        assert!(
            !is_end_name(fault.name()) && fault.kind().cause != kill.kind().cause,
            "{name}"
        );

        assert_eq!(reread(&fault), fault);
    }
}
