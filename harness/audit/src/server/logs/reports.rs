//! Recognises the lines with which sanitizers, panics and failed assertions are reported.
//!
//! For example, `thread 'worker' panicked at src/log.rs:81:9:` has the signature `panicked at src/log.rs:81:9`. Failures
//! with different signatures are different findings.

use rustix::process::Signal;

/// The most characters of a signature.
const SIGNATURE_MAX: usize = 120;
const LINES_AFTER_TRACE_MAX: usize = 4;

const SUMMARY: &str = "SUMMARY: ";

/// Returns a line without the words that have digits.
pub(crate) fn template(line: &str) -> String {
    let is_same_kind =
        |one: &u8, next: &u8| one.is_ascii_alphanumeric() == next.is_ascii_alphanumeric();
    let words = line.as_bytes().chunk_by(is_same_kind);
    let words = words.flat_map(|word| {
        if word.iter().any(u8::is_ascii_digit) {
            b"#"
        } else {
            word
        }
    });
    String::from_utf8_lossy(&words.copied().collect::<Vec<_>>()).into_owned()
}

/// Returns the signature of a line that reports a defect, whether or not the program ends.
pub(crate) fn signature(line: &str) -> Option<String> {
    let from = |marker: &str| line.find(marker).map(|at| &line[at..]);
    let signature = if is_sanitizer_summary(line) {
        line[SUMMARY.len()..].to_owned()
    } else if let Some(panic) = from("panicked at ").filter(|_| line.starts_with("thread '")) {
        panic.split(": ").next().unwrap_or(panic).to_owned()
    } else if let Some(assertion) = from("Assertion `").filter(|_| line.ends_with("' failed.")) {
        assertion.to_owned()
    } else if line.starts_with("TRAP: ") || is_undefined_behaviour(line) {
        template(line)
    } else {
        return None;
    };
    Some(
        signature
            .trim_end_matches([':', '.'])
            .chars()
            .take(SIGNATURE_MAX)
            .collect(),
    )
}

/// Returns the fatal signal in the line with which a shell reports the death of its command: `Segmentation fault` from
/// dash, or `run.sh: line 3: 812 Segmentation fault  ./server` from bash.
pub(crate) fn signal_in_shell_message(line: &str) -> Option<Signal> {
    const NAMES: [(&str, Signal); 4] = [
        ("Segmentation fault", Signal::SEGV),
        ("Bus error", Signal::BUS),
        ("Illegal instruction", Signal::ILL),
        ("Floating point exception", Signal::FPE),
    ];

    let is_number = |it: char| it.is_ascii_digit() || it == ':' || it == ' ';
    let of_bash = line
        .split_once(": line ")
        .map(|it| it.1.trim_start_matches(is_number));
    let of_dash = line.trim_end_matches(" (core dumped)");
    let is_named = |name: &str| of_dash == name || of_bash.is_some_and(|it| it.starts_with(name));
    NAMES.into_iter().find(|it| is_named(it.0)).map(|it| it.1)
}

pub(crate) fn is_sanitizer_summary(line: &str) -> bool {
    line.starts_with(SUMMARY) && line.contains("Sanitizer: ")
}

/// Returns whether the report with a signature is the program's own, such as a panic or a failed assertion. The others come
/// from a sanitizer, or from Go's runtime after a bad pointer or index.
pub(crate) fn is_deliberate(signature: &str) -> bool {
    !signature.contains("Sanitizer: ") && !signature.contains(": runtime error: ")
}

/// Recognises `log.c:81:9: runtime error: …`.
fn is_undefined_behaviour(line: &str) -> bool {
    let place = line.split_once(": runtime error: ").map(|(place, _)| place);
    place.is_some_and(|place| {
        !place.contains(' ') && place.ends_with(|it: char| it.is_ascii_digit())
    })
}

/// Returns the signature of the first report in the output of a program that has ended.
pub(crate) fn last_words(output: &str) -> Option<String> {
    output.lines().find_map(|line| {
        let is_fatal = ["panic: ", "fatal error: ", "AssertionError"]
            .iter()
            .any(|it| line.starts_with(it));
        let fatal = || template(line).chars().take(SIGNATURE_MAX).collect();
        signature(line).or_else(|| is_fatal.then(fatal))
    })
}

/// Returns the root cause in a Java stack trace at the end of the output. A few lines about the exit may follow it.
pub(crate) fn last_exception(output: &str) -> Option<&str> {
    let mut lines = output.trim_end().lines().rev();
    lines
        .by_ref()
        .take(LINES_AFTER_TRACE_MAX + 1)
        .find(|line| line.starts_with("\tat "))?;

    let cause = lines.find(|line| !line.starts_with('\t'))?;
    Some(cause.trim_start_matches("Caused by: "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_final_java_trace_gives_the_cause() {
        let output = "java.lang.RuntimeException: cannot start\n\tat Main.run\n\
                      Caused by: java.io.IOException: bad epoch\n\tat Log.load\n\t... 4 more\nERROR exiting\n";
        assert_eq!(
            last_exception(output),
            Some("java.io.IOException: bad epoch")
        );

        let survived = output.to_owned() + &"serving\n".repeat(3);
        assert_eq!(last_exception(&survived), None);
    }

    #[test]
    fn reports_have_signatures_without_what_varies() {
        let lines = [
            "SUMMARY: AddressSanitizer: heap-use-after-free log.c:81 in append",
            "thread 'worker' (17) panicked at src/log.rs:81:9:",
            "server: log.c:81: append: Assertion `index > 0' failed.",
            "log.c:81:9: runtime error: signed integer overflow: 7 + 2147483647",
            "panic: tocommit(41) is out of range",
            "a client panicked at the sight: runtime error: none",
        ];
        insta::assert_snapshot!(lines.map(|line| last_words(line).unwrap_or("-".into())).join("\n"), @r"
        AddressSanitizer: heap-use-after-free log.c:81 in append
        panicked at src/log.rs:81:9
        Assertion `index > 0' failed
        log.c:#:#: runtime error: signed integer overflow: # + #
        panic: tocommit(#) is out of range
        -
        ");
        assert_eq!(signature(lines[4]), None);
    }
}
