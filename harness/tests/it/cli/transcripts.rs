//! The sessions in `tests/cmd`: commands and their output. `TRYCMD=overwrite` updates them.

#[test]
fn the_tool_answers_as_in_the_transcripts() {
    let runs = tempfile::tempdir().unwrap();
    let out = runs.path().to_str().unwrap().to_owned();
    trycmd::TestCases::new()
        .env("TRIBUNAL_OUT_DIR", &out)
        .insert_var("[OUT]", out)
        .unwrap()
        .case("tests/cmd/*.trycmd")
        .run();
}
