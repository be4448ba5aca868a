//! Tests the explanations of the membership checker.

use crate::script::sentences;

#[test]
fn members_that_do_not_agree_are_named() {
    let apart = r#"
        0 read -> ["n1", [["n1",1,"alive"], ["n2",1,"alive"], ["n3",1,"alive"]], []]
        1 read -> ["n2", [["n1",1,"alive"], ["n2",1,"alive"]], []]"#;
    let why = sentences("membership", apart);
    assert!(why.ends_with(
        "n1 lists n3 as alive (incarnation 1) and n2 lists n3 as absent. The members must converge."
    ));

    let dead = r#"0 read -> ["n1", [["n1",1,"alive"], ["n2",1,"dead"]], []]"#;
    let why = sentences("membership", dead);
    assert!(why.ends_with(
        "The final tables list n2 as dead (incarnation 1), although all nodes were up and connected. A responsive \
         member must be seen as alive."
    ));
}
