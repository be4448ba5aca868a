//! The [marks](Mark) by which Tribunal recognises the files that it wrote, also with an earlier version.

use tribunal_histories::file::Mark;

pub const PAGE: Mark = Mark {
    name: "a page",
    forms: &[("<!DOCTYPE html>", "<footer>tribunal ")],
};

pub const JUNIT: Mark = Mark {
    name: "a JUnit report",
    forms: &[("<?xml", "<testsuites name=\"tribunal\"")],
};

pub const EVIDENCE: Mark = Mark {
    name: "evidence",
    forms: &[
        (r#"{"tribunal":"check""#, ""),
        (r#"{"tribunal":"follow""#, ""),
        (r#"{"tribunal":"error""#, ""),
        (r#"{"answer":"#, r#""tribunal":"check-events""#),
    ],
};

pub const CYCLE: Mark = Mark {
    name: "a picture of a cycle",
    forms: &[
        (r#"<svg class="cycle""#, "a cycle of dependencies"),
        ("digraph cycle {\n  node [shape=box, fontname=", ""),
    ],
};

pub const PLOT: Mark = Mark {
    name: "a chart",
    forms: &[("<svg ", r##"fill="none" stroke="#888"/>"##)],
};

pub const TRACE: Mark = Mark {
    name: "a trace",
    forms: &[(r#"{"tribunal":"trace""#, "")],
};

pub const HISTORY: Mark = Mark {
    name: "a history",
    forms: &[
        (r#"{"tribunal":"history""#, ""),
        (tribunal_histories::format::EDN_COMMENT, ""),
        ("PAR1", "tribunal"),
    ],
};

pub const MAN_PAGE: Mark = Mark {
    name: "a man page",
    forms: &[(".", "\n.TH tribunal")],
};

/// The status of a thread says that it has no floating-point registers, and yet the next note has them. Linux's own
/// core files never have that. The forms are those for x86-64, whose header also rules out gdb's, and for arm64.
pub const CORE: Mark = Mark {
    name: "a core file",
    forms: &[
        (
            "\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x04\0>\0\x01\0\0\0\0\0\0\0\0\0\0\0@\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0",
            "\0\0\0\0\0\0\0\0\x05\0\0\0\0\x02\0\0\x02\0\0\0CORE",
        ),
        (
            "\x7fELF\x02\x01\x01\0\0\0\0\0\0\0\0\0\x04\0",
            "\0\0\0\0\0\0\0\0\x05\0\0\0\x10\x02\0\0\x02\0\0\0CORE",
        ),
    ],
};
