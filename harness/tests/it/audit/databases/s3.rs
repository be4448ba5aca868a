//! Audits of an S3 bucket by its URL.

use tribunal_test_needs::{needs, slow};
use tribunal_test_support::on_two_threads;

use super::object_store::{Behaviour, ObjectStore};
use super::servers::{audit, command, free_port};
use crate::support::invocation::{Ended, Place};

const LOAD: &str = "--keys 1 --ops 200 --rate 100000";

#[slow]
#[test]
fn a_correct_store_passes_and_keeps_only_its_own_objects() {
    let cases = [Behaviour::Correct, Behaviour::FailsAfterWrites];
    on_two_threads(&cases, |behaviour| {
        let store = ObjectStore::start(behaviour);
        store
            .objects
            .lock()
            .unwrap()
            .insert("tribunal_run/x".to_owned(), "mine".to_owned());

        audit(
            &Place::new(),
            &format!(
                "{} -w kv,register,set,unique-ids {LOAD}",
                store.url("app:secret")
            ),
        )
        .with(0);
        assert!(store.objects.lock().unwrap().values().eq(["mine"]));
    });
}

#[needs(shell)]
#[test]
fn a_subject_can_define_its_own_workload() {
    let store = ObjectStore::start(Behaviour::IgnoresIfMatch);
    let subject = format!(
        r#"client = {{ url = "{}", workloads = ["plain"] }}
           workload.plain = {{ mix = [{{ f = "write", numbered = true }}, {{ f = "read" }}], model = "register" }}"#,
        store.url("app")
    );
    let place = Place::with("s.toml", &subject);

    let mut command = place.command("audit s.toml --ops 50 --time-limit 10m");
    let output = command
        .env("AWS_SECRET_ACCESS_KEY", "secret")
        .env("AWS_ACCESS_KEY_ID", "app")
        .output();
    Ended::from(output.unwrap()).with(0).says("workload plain");
}

#[slow]
#[test]
fn wrong_conditions_and_listings_are_found() {
    let cases = [
        (Behaviour::IgnoresIfMatch, "kv"),
        (Behaviour::RefusesRightTag, "kv"),
        (Behaviour::CutsLargeObjects, "kv"),
        (Behaviour::IgnoresIfNoneMatch, "unique-ids"),
        (Behaviour::IgnoresConditionsOfMultipart, "kv"),
        (Behaviour::IgnoresConditionsOfMultipart, "unique-ids"),
        (Behaviour::SkipsKeyBetweenPages, "set"),
    ];
    on_two_threads(&cases, |(behaviour, workload)| {
        let store = ObjectStore::start(behaviour);
        let arguments = format!(
            "{} -w {workload} {LOAD} --runs 10 --expect invalid",
            store.url("app:secret")
        );
        audit(&Place::new(), &arguments).with(0);
        assert!(store.objects.lock().unwrap().is_empty());
    });
}

#[slow]
#[test]
fn deleted_and_empty_objects_are_named() {
    for (behaviour, workload, message) in [
        (
            Behaviour::ListsDeletedObjects,
            "set",
            "still listed after its delete",
        ),
        (
            Behaviour::EmptiesLargeObjects,
            "kv",
            "a damaged object without any bytes",
        ),
    ] {
        let store = ObjectStore::start(behaviour);
        let arguments = format!("{} -w {workload} {LOAD}", store.url("app:secret"));
        audit(&Place::new(), &arguments).with(1).says(message);
    }
}

#[slow]
#[test]
fn a_kind_of_request_that_always_fails_prevents_a_pass() {
    let cases = [
        (
            Behaviour::RefusesLargeObjects,
            2,
            "every PUT of a large object failed",
        ),
        (
            Behaviour::RefusesMultipart,
            2,
            "every multipart upload failed",
        ),
        (
            Behaviour::AlwaysConflicts,
            2,
            "every PUT with If-Match failed",
        ),
        (
            Behaviour::LacksMultipart,
            0,
            "the server refuses multipart uploads",
        ),
    ];
    on_two_threads(&cases, |(behaviour, code, message)| {
        let store = ObjectStore::start(behaviour);
        let arguments = format!("{} -w kv --ops 400 --rate 100000", store.url("app:secret"));
        audit(&Place::new(), &arguments).with(code).says(message);
    });
}

#[test]
fn keys_come_from_the_usual_file_and_mistakes_are_named() {
    let store = ObjectStore::start(Behaviour::Correct);
    let place = Place::with(
        "keys",
        "[ci]\r\naws_access_key_id = app\r\naws_secret_access_key = secret\r\n",
    );
    let mut with_file = command(&place, &format!("audit {} -w kv {LOAD}", store.url("")));
    with_file
        .env("AWS_SHARED_CREDENTIALS_FILE", "keys")
        .env("AWS_PROFILE", "ci");
    Ended::from(with_file.output().unwrap()).with(0);

    audit(&place, &store.url("other:secret"))
        .with(69)
        .says("InvalidAccessKeyId); set AWS_ACCESS_KEY_ID");
    audit(&place, &(store.url("app:secret") + "2"))
        .with(69)
        .says("NoSuchBucket); create it");
    audit(&place, &format!("s3+http://127.0.0.1:{}/test", free_port()))
        .with(69)
        .says("Connection refused");
}

#[slow]
#[test]
fn the_plain_command_runs_every_workload() {
    let store = ObjectStore::start(Behaviour::IgnoresIfNoneMatch);

    audit(
        &Place::new(),
        &format!("{} {LOAD}", store.url("app:secret")),
    )
    .with(1)
    .says("unique-ids");
}
