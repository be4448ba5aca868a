//! Tests how secrets are recognised and hidden.

use super::*;

fn with_variables(variables: &[(&str, &str)]) -> Secrets {
    let variables = variables
        .iter()
        .map(|it| (it.0.to_owned(), it.1.to_owned()));
    Secrets::with_environment(variables.collect())
}

#[test]
fn names_are_judged_by_their_words_and_values() {
    let secret = "password=1234 PGPASSWORD=abcd db_pass=abcd MYSQL_PWD=abcd apiKey=abcd API_KEY=1234 --api-key=abcd \
                  apikey=abcd AWS_SECRET_ACCESS_KEY=abcd secret_key_base=abcd authToken=1234 client-secret=abcd \
                  Authorization=abcd requirepass=abcd Password2=abcd dbpass=abcd DBPW=abcd token=abcd \
                  API_TOKEN_PROD=abcd key=9f2c41d07be3 token_value=9f2c41d07be3 token=123456789012 REDIS_AUTH=abcd";
    let ordinary = "keys=4000 key_count=4000 max_tokens=4000 token_ttl=30s password_file=abcd monkey=abcd bypass=abcd \
                    author=abcd keyspace=abcd upstream=abcd sort_key=9f2c41d07be3 OLDPWD=abcd key_range=2000 \
                    token_lifetime=30s max_key=100000 hot_key=user42 PROJECT_KEY=order-service max_token=5000 \
                    password_min=1000 secret_rotation=500ms key_skew=zipfian auth=trust password_encryption=md4";

    let is_secret = |text: &str| {
        let (name, value) = text.split_once('=').unwrap();
        Secrecy::of(name).covers(value)
    };
    for text in secret.split_whitespace() {
        assert!(is_secret(text), "{text}");
    }
    for text in ordinary.split_whitespace() {
        assert!(!is_secret(text), "{text}");
    }
}

#[test]
fn a_concealed_value_is_revealed_unchanged() {
    for (name, value, stored) in [
        ("password", "a b'\"$c", "$P"),
        (
            "up",
            "postgres://app:x@db/shop",
            "postgres://app:$UP@db/shop",
        ),
        ("up", "redis://:a@/?#b@db:1/0", "redis://:$UP@db:1/0"),
        ("up", "a://u:x@h1,a://u:y@h2", "a://u:$UP@h1,a://u:$UP_2@h2"),
        (
            "up",
            "https://h/a?api_key=abcd&b=1",
            "https://h/a?api_key=$UP&b=1",
        ),
        (
            "up",
            "host=db password=abcd user=u",
            "host=db password=$UP user=u",
        ),
        (
            "up",
            "Server=db;Pwd=abcd;User=u",
            "Server=db;Pwd=$UP;User=u",
        ),
        ("up", "u:abcd@tcp(db:1)/shop", "u:$UP@tcp(db:1)/shop"),
        (
            "up",
            "<a><password>abcd</password></a>",
            "<a><password>$UP</password></a>",
        ),
        ("up", "WITH PASSWORD 'ab cd'", "WITH PASSWORD '$UP'"),
        (
            "up",
            "-----BEGIN EC PRIVATE KEY-----\nab\ncd\n-----END EC PRIVATE KEY-----\n",
            "-----BEGIN EC PRIVATE KEY-----\n$UP\n-----END EC PRIVATE KEY-----\n",
        ),
        ("up", "-v --token abcd -q", "-v --token $UP -q"),
        (
            "up",
            "Authorization: Bearer abcd",
            "Authorization: Bearer $UP",
        ),
        (
            "up",
            r#"{"secret": "a\"b", "n": 1}"#,
            r#"{"secret": "$UP", "n": 1}"#,
        ),
    ] {
        let mut secrets = Secrets::default();
        let concealed = secrets.conceal(name, value);

        let stored = stored
            .replace("$P", "$PASSWORD")
            .replace('$', "$TRIBUNAL_SECRET_");
        assert_eq!(concealed, stored);
        assert_eq!(secrets.conceal(name, &concealed), concealed);
        assert_eq!(secrets.reveal(&concealed).unwrap(), value);
    }
}

#[test]
fn ordinary_values_stay_readable() {
    for (name, value) in [
        ("keys", "3000"),
        ("key", "3"),
        ("token", "off"),
        ("password", ""),
        ("up", "http://db:8080/to?mail=a@b"),
        ("up", "postgres://app@db:5432/shop"),
        ("up", "http://[::1]:80/a@b"),
        ("script", "token = next(ids); print($key)"),
    ] {
        assert_eq!(Secrets::default().conceal(name, value), value);
    }
}

#[test]
fn a_later_process_takes_the_value_from_its_environment() {
    let stored = "a://u:$TRIBUNAL_SECRET_DB_URL@h";
    for variable in [
        ("TRIBUNAL_SECRET_DB_URL", "abcd"),
        ("DB_URL", "a://u:abcd@other"),
        ("DB_URL", "abcd"),
    ] {
        let revealed = with_variables(&[variable]).reveal(stored);
        assert_eq!(revealed.unwrap(), "a://u:abcd@h");
    }

    let braced = with_variables(&[("TRIBUNAL_SECRET_A", "b")]).reveal("a${TRIBUNAL_SECRET_A}C");
    assert_eq!(braced.unwrap(), "abC");

    let missing = with_variables(&[]).reveal(stored).unwrap_err();
    assert!(
        missing
            .to_string()
            .contains("$TRIBUNAL_SECRET_DB_URL is missing")
    );
}

#[test]
fn reports_lose_the_secrets_that_were_seen() {
    let mut secrets = with_variables(&[
        ("API_TOKEN", "s3<r\"et"),
        ("POSTGRES_PASSWORD", "postgres"),
        ("PIN_SECRET", "1234567"),
    ]);
    secrets.note_file("$API_TOKEN ${POSTGRES_PASSWORD} - PIN_SECRET");
    let text =
        r#"s3<r"et, "s3<r\"et", s3&lt;r&quot;et, postgres://u:p@h, 1234567, ["http://h:1","a@b"]"#;
    assert_eq!(
        secrets.hide(text),
        r#"***, "***", ***, postgres://u:***@h, 1234567, ["http://h:1","a@b"]"#
    );
}

#[test]
fn a_quoted_file_loses_its_secrets() {
    let file = r#"
parameters.password = "ab"
environment.API_KEY = 'a b'
command = ["server", "--token", "abcd", "--keys", "3", "--secret={password}", "TOKEN=abcd"]
headers = { Authorization = "Bearer abcd" }
url = "postgres://app:{password}@{host}:{port}/shop"
request = ["GET {key}"]
key = "order (\d+)"
files.conf = """
requirepass abcd
"""
private_key = """
abcd
"""
  DB_PASSWORD: a b
"#;
    insta::assert_snapshot!(hide_in_source(file), @r#"
    parameters.password = "***"
    environment.API_KEY = '***'
    command = ["server", "--token", "***", "--keys", "3", "--secret={password}", "TOKEN=***"]
    headers = { Authorization = "Bearer ***" }
    url = "postgres://app:{password}@{host}:{port}/shop"
    request = ["GET {key}"]
    key = "order (\d+)"
    files.conf = """
    requirepass ***
    """
    private_key = """***"""
      DB_PASSWORD: ***
    "#);
}

#[test]
fn a_variable_that_the_subject_does_not_name_changes_no_report() {
    let secrets = with_variables(&[("DEPLOY_TOKEN", "order-service")]);
    assert_eq!(secrets.hide("order-service/a"), "order-service/a");
    assert!(secrets.inherited.contains("order-service"));
}

#[test]
fn a_parameter_in_the_place_of_a_secret_is_one() {
    let is_secret = |path, text, value| {
        let mut found = places::in_text(text);
        found.extend(places::in_file(path, text));
        found.iter().any(|it| it.0 == "x" && it.1.covers(value))
    };

    for (path, text) in [
        ("a", r#"environment.PASSWORD = "{x}""#),
        ("a", r#"environment = { PASSWORD = "pre-{x}" }"#),
        ("a", r#"{"password":"{x}"}"#),
        ("a", "url = mysql://{user}:{x}@{host}:{port}/shop"),
        ("a", "  MYSQL_ROOT_PASSWORD: ${x:-example}"),
        ("a", "- DB_PASSWORD=$x"),
        ("a", "port 1\nrequirepass {x}\n"),
        ("a", "[encryption]\nkey = {x}"),
        ("a", "password: |-\n  {x}\n"),
        ("a", "CREATE USER app IDENTIFIED BY '{x}';"),
        (
            "a",
            "-----BEGIN PRIVATE KEY-----\n{x}\n-----END PRIVATE KEY-----",
        ),
        (".netrc", "machine db login {user} password {x}"),
        (".pgpass", "{host}:{port}:shop:{user}:{x}"),
        ("conf/password.txt", "{x}\n"),
        ("tls.key", "{x}"),
        ("a", r#"{"auth": {"password": "{x}"}}"#),
        ("a", r#"auth = {password = "{x}" }"#),
        ("a", r#"environment: {DB_PASS: "${x}"}"#),
        ("a", r#"<property name="password" value="{x}"/>"#),
        ("a", r#"passwords = ["{x}"]"#),
        ("a", "password:\n  {x}"),
        ("a", "user default on >{x}"),
    ] {
        assert!(is_secret(path, text, "open42sesame"), "{text}");
    }
    for (path, text, value) in [
        ("a", r#"request = ["GET {key} {x}"]"#, "open42sesame"),
        ("a", "PASSWORD={y} MODE={x} server", "open42sesame"),
        (".pgpass", "{host}:{port}:shop:{x}:{y}", "open42sesame"),
        ("auth.conf", "mode = {x}", "open42sesame"),
        ("a", "token_lifetime = {x}", "30s"),
        ("a", "key = {x}", "user42"),
    ] {
        assert!(!is_secret(path, text, value), "{text}");
    }
}

#[test]
fn an_error_loses_only_the_secrets_that_it_quotes() {
    let arguments = ["--key", "3", "--set", "password", "abcd", "token=efgh"].map(str::to_owned);
    assert_eq!(
        hide_arguments(
            "'--key' found, 'abcd' found; try '--set token=efgh'",
            &arguments
        ),
        "'--key' found, '***' found; try '--set token=***'"
    );
}

proptest::proptest! {
    #[test]
    fn concealing_loses_nothing(value in "(://|[:@/?&=\"' \\\\,é{}-]|token|--key|@tcp\\(|ab){0,16}") {
        let mut secrets = Secrets::default();
        let concealed = secrets.conceal("up", &value);
        proptest::prop_assert_eq!(secrets.reveal(&concealed).unwrap(), value.clone());
        proptest::prop_assert!(!hide_in_source(&value).contains('$'));
    }
}
