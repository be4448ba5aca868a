//! The environment variables whose values a run may store.

/// The variables whose values are recorded, besides those that begin with `LC_`. Runtimes or worlds read them, and they
/// hold no secrets.
const PUBLIC: &[&str] = &[
    "GODEBUG",
    "GOGC",
    "GOMAXPROCS",
    "HOME",
    "HOSTNAME",
    "JAVA_HOME",
    "LANG",
    "LANGUAGE",
    "LD_LIBRARY_PATH",
    "LD_PRELOAD",
    "LOCPATH",
    "LOGNAME",
    "NO_COLOR",
    "PATH",
    "PYENV_ROOT",
    "PYENV_VERSION",
    "PYTHONDONTWRITEBYTECODE",
    "PYTHONHASHSEED",
    "PYTHONHOME",
    "PYTHONIOENCODING",
    "PYTHONPATH",
    "PYTHONUNBUFFERED",
    "PYTHONUTF8",
    "RUST_BACKTRACE",
    "SHELL",
    "SSL_CERT_DIR",
    "SSL_CERT_FILE",
    "TRIBUNAL_CACHE",
    "TRIBUNAL_SKIP_METHODS",
    "TRIBUNAL_UNPACKED",
    "TZ",
    "USER",
    "VIRTUAL_ENV",
];

/// The beginning of the variables that stand for this program's flags.
pub(crate) const OWN: &str = "TRIBUNAL_";

/// Returns whether a run stores the value of a variable.
pub(crate) fn is_recorded(name: &str) -> bool {
    PUBLIC.contains(&name) || name.starts_with("LC_")
}
