//! Decides from a name and its value whether that is a secret.
//!
//! ```text
//! db_password=1234     secret      the name says so
//! token_lifetime=30s   ordinary    a quantity
//! hot_key=user42       ordinary    too short for a cryptographic key
//! hot_key=9f2c41d07be3 secret
//! ```

/// The ends of the words that name a secret, as in `PGPASSWORD`.
const SECRET_ENDINGS: [&str; 14] = [
    "authorization",
    "credential",
    "credentials",
    "masterauth",
    "netrc",
    "pass",
    "passphrase",
    "passwd",
    "password",
    "passwords",
    "pw",
    "pwd",
    "secret",
    "secrets",
];

/// The ordinary words that end like those.
const ORDINARY_WORDS: [&str; 4] = ["bypass", "compass", "multipass", "oldpwd"];

/// The words that make a following `key` or `token` a secret, as in `api_key` and `AUTHTOKEN`.
const PURPOSES: [&str; 21] = [
    "access",
    "account",
    "admin",
    "api",
    "app",
    "auth",
    "bearer",
    "client",
    "crypto",
    "encrypt",
    "encryption",
    "hmac",
    "jwt",
    "license",
    "master",
    "private",
    "secret",
    "shared",
    "signing",
    "ssh",
    "tls",
];

/// The words that make a following `key` one of a store, as in `sort_key`.
const KINDS_OF_KEYS: [&str; 10] = [
    "cache",
    "foreign",
    "hash",
    "lock",
    "partition",
    "per",
    "primary",
    "routing",
    "shard",
    "sort",
];

/// The last words of names that only say something about a secret, as in `password_file` and `key_count`.
const PUBLIC_ENDINGS: [&str; 25] = [
    "algorithm",
    "backend",
    "bits",
    "bytes",
    "count",
    "dir",
    "distribution",
    "encryption",
    "file",
    "format",
    "length",
    "method",
    "mode",
    "ms",
    "name",
    "path",
    "pattern",
    "policy",
    "prefix",
    "range",
    "size",
    "space",
    "timeout",
    "ttl",
    "type",
];

/// Values that are settings, whatever their name.
const SWITCHES: [&str; 13] = [
    "basic",
    "disabled",
    "enabled",
    "false",
    "md5",
    "no",
    "none",
    "off",
    "on",
    "scram-sha-256",
    "true",
    "trust",
    "yes",
];

/// The fewest bytes of a generated key, and of one without digits.
const KEY_BYTES_MIN: usize = 12;
const PHRASE_BYTES_MIN: usize = 20;

/// The most digits of a number that is a quantity, and not a generated token.
const QUANTITY_DIGITS_MAX: usize = 10;

/// What a name, or a place in a file, says about its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Secrecy {
    Ordinary,
    /// A secret if it looks generated: `hot_key`, `token_value`.
    Possible,
    /// A secret unless it is a quantity: `token`, `password_min`.
    Likely,
    /// A secret unless it is a switch or a small number: `password`, `api_key`.
    Certain,
}

/// Splits `dbPassword` and `DB_PASSWORD` into `db` and `password`.
fn words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for letter in name.chars() {
        if follows_lowercase && letter.is_ascii_uppercase() {
            spaced.push(' ');
        }
        spaced.push(letter.to_ascii_lowercase());
        follows_lowercase = letter.is_ascii_lowercase();
    }

    let words = spaced.split(|it: char| !it.is_ascii_alphabetic());
    Vec::from_iter(words.filter(|it| !it.is_empty()).map(str::to_owned))
}

/// Returns whether a value is a number, with or without a unit: `2000`, `0.5`, `30s`, `64MiB`.
fn is_quantity(value: &str) -> bool {
    let number = value.trim_end_matches(|it: char| it.is_ascii_alphabetic() || it == '%');
    let is_number = number.trim_end().replace('_', "").parse::<f64>().is_ok();
    is_number && number.len() <= QUANTITY_DIGITS_MAX && value.len() - number.len() <= 3
}

fn looks_generated(value: &str) -> bool {
    let bytes_min = if value.contains(|it: char| it.is_ascii_digit()) {
        KEY_BYTES_MIN
    } else {
        PHRASE_BYTES_MIN
    };
    value.len() >= bytes_min && !is_quantity(value)
}

impl Secrecy {
    pub(super) fn of(name: &str) -> Self {
        let words = words(name);
        if words
            .last()
            .is_some_and(|it| PUBLIC_ENDINGS.contains(&&**it))
        {
            return Self::Ordinary;
        }

        let previous = [""].into_iter().chain(words.iter().map(String::as_str));
        let all = previous
            .zip(&words)
            .enumerate()
            .map(|(index, (previous, word))| {
                match Self::of_word(previous, word) {
                    // Later words may say what the value really is, as in `token_lifetime`.
                    Self::Certain if index + 1 < words.len() => Self::Likely,
                    Self::Likely if index + 1 < words.len() => Self::Possible,
                    secrecy => secrecy,
                }
            });
        all.max().unwrap_or(Self::Ordinary)
    }

    fn of_word(previous: &str, word: &str) -> Self {
        let purpose = ["key", "token"].iter().find_map(|it| word.strip_suffix(it));
        let purpose = purpose.map(|it| if it.is_empty() { previous } else { it });

        match word {
            "token" if previous == "fencing" => Self::Ordinary,
            _ if ORDINARY_WORDS.contains(&word) => Self::Ordinary,
            _ if SECRET_ENDINGS.iter().any(|it| word.ends_with(it)) => Self::Certain,
            _ if purpose.is_some_and(|it| PURPOSES.contains(&it)) => Self::Certain,
            _ if word == "auth" || word.ends_with("token") || word.ends_with("cookie") => {
                Self::Likely
            }
            "key" if !KINDS_OF_KEYS.contains(&previous) => Self::Possible,
            _ => Self::Ordinary,
        }
    }

    /// Returns whether a value is a secret.
    pub(super) fn covers(self, value: &str) -> bool {
        let is_small_number = value.len() <= 3 && value.bytes().all(|it| it.is_ascii_digit());
        if is_small_number || SWITCHES.iter().any(|it| value.eq_ignore_ascii_case(it)) {
            return false;
        }

        match self {
            Self::Ordinary => false,
            Self::Possible => looks_generated(value),
            Self::Likely => !is_quantity(value),
            Self::Certain => true,
        }
    }
}
