//! A small S3 server with one bucket, and the mistakes that real ones have made.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use percent_encoding::percent_decode_str;
use tiny_http::{Header, Request, Response, Server};

/// Number of keys in one page of a listing.
const PAGE_KEYS: usize = 20;

/// The size above which an object is large.
const SMALL_BYTES: usize = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Behaviour {
    Correct,
    /// Some writes take effect and then return 500, which is allowed.
    FailsAfterWrites,
    IgnoresIfMatch,
    IgnoresIfNoneMatch,
    SkipsKeyBetweenPages,
    /// Some writes with the right `If-Match` get 412.
    RefusesRightTag,
    CutsLargeObjects,
    EmptiesLargeObjects,
    IgnoresConditionsOfMultipart,
    ListsDeletedObjects,
    /// Says that it does not implement them, which is allowed.
    LacksMultipart,
    RefusesMultipart,
    RefusesLargeObjects,
    /// Every write with `If-Match` gets 409.
    AlwaysConflicts,
}

type Objects = BTreeMap<String, String>;

/// The state of a store besides its objects.
#[derive(Default)]
struct Leftovers {
    /// The parts of each multipart upload so far. Its index is its id.
    uploads: Vec<String>,
    deleted: BTreeSet<String>,
}

pub(super) struct ObjectStore {
    server: Arc<Server>,
    pub(super) port: u16,
    pub(super) objects: Arc<Mutex<Objects>>,
}

impl ObjectStore {
    pub(super) fn start(behaviour: Behaviour) -> Self {
        let server = Arc::new(Server::http("127.0.0.1:0").unwrap());
        let objects = Arc::<Mutex<Objects>>::default();
        let port = server.server_addr().to_ip().unwrap().port();
        let store = Self {
            server: Arc::clone(&server),
            port,
            objects: Arc::clone(&objects),
        };

        std::thread::spawn(move || {
            let mut leftovers = Leftovers::default();
            for mut request in server.incoming_requests() {
                let (status, body) = answer(
                    &mut request,
                    &mut objects.lock().unwrap(),
                    &mut leftovers,
                    behaviour,
                );
                let etag = Header::from_bytes("ETag", etag(&body)).unwrap();
                // The client may have been cut off.
                let _ = request.respond(
                    Response::from_string(body)
                        .with_status_code(status)
                        .with_header(etag),
                );
            }
        });
        store
    }

    pub(super) fn url(&self, login: &str) -> String {
        format!("s3+http://{login}@127.0.0.1:{}/test", self.port)
    }
}

impl Drop for ObjectStore {
    fn drop(&mut self) {
        self.server.unblock();
    }
}

fn etag(body: &str) -> String {
    format!("\"{body:.20}\"")
}

fn error(status: u16, code: &str) -> (u16, String) {
    (
        status,
        format!("<Error><Code>{code}</Code><Message>No.</Message></Error>"),
    )
}

fn answer(
    request: &mut Request,
    objects: &mut Objects,
    leftovers: &mut Leftovers,
    behaviour: Behaviour,
) -> (u16, String) {
    let mut body = String::new();
    if request.as_reader().read_to_string(&mut body).ok() != request.body_length() {
        return error(400, "IncompleteBody");
    }
    let header = |name| {
        request
            .headers()
            .iter()
            .find(|it| it.field.equiv(name))
            .map(|it| it.value.as_str())
    };
    if !header("authorization").is_some_and(|it| it.contains("Credential=app/")) {
        return error(403, "InvalidAccessKeyId");
    }

    let method = request.method().as_str();
    let (path, query) = request.url().split_once('?').unwrap_or((request.url(), ""));
    if method == "POST" && (path == "/test" || behaviour == Behaviour::LacksMultipart) {
        return error(501, "NotImplemented");
    }
    if path == "/test" {
        return (200, list(query, objects, &leftovers.deleted, behaviour));
    }
    let Some(key) = path.strip_prefix("/test/") else {
        return error(404, "NoSuchBucket");
    };

    let is_multipart = !query.is_empty();
    if is_multipart && behaviour == Behaviour::RefusesMultipart {
        return error(503, "SlowDown");
    }
    if is_multipart && let Some(reply) = upload(method, query, &mut body, &mut leftovers.uploads) {
        return reply;
    }

    let is_unconditional = is_multipart && behaviour == Behaviour::IgnoresConditionsOfMultipart;
    let header = |name| header(name).filter(|_| !is_unconditional);
    let current = objects.get(key).cloned();
    let differs = header("if-match").is_some_and(|it| {
        current.as_deref().is_none_or(|current| etag(current) != it)
            || behaviour == Behaviour::RefusesRightTag && body.ends_with(['0', '2', '4', '6', '8'])
    });
    let exists = header("if-none-match").is_some() && current.is_some();
    match method {
        "GET" => current.map_or_else(|| error(404, "NoSuchKey"), |it| (200, it)),
        "DELETE" => {
            leftovers
                .deleted
                .extend(objects.remove_entry(key).map(|it| it.0));
            (204, String::new())
        }
        _ if behaviour == Behaviour::AlwaysConflicts && header("if-match").is_some() => {
            error(409, "ConditionalRequestConflict")
        }
        _ if behaviour == Behaviour::RefusesLargeObjects && body.len() > SMALL_BYTES => {
            error(400, "EntityTooLarge")
        }
        _ if differs && behaviour != Behaviour::IgnoresIfMatch => error(412, "PreconditionFailed"),
        _ if exists && behaviour != Behaviour::IgnoresIfNoneMatch => {
            error(412, "PreconditionFailed")
        }
        _ => match store(objects, key, body, behaviour) {
            (200, _) if is_multipart => (200, "<CompleteMultipartUploadResult/>".to_owned()),
            reply => reply,
        },
    }
}

fn store(
    objects: &mut Objects,
    key: &str,
    mut body: String,
    behaviour: Behaviour,
) -> (u16, String) {
    let fails = behaviour == Behaviour::FailsAfterWrites && body.ends_with('7');
    match behaviour {
        Behaviour::CutsLargeObjects => body.truncate(SMALL_BYTES),
        Behaviour::EmptiesLargeObjects if body.len() > SMALL_BYTES => body.clear(),
        _ => {}
    }
    objects.insert(key.to_owned(), body);
    if fails {
        error(500, "InternalError")
    } else {
        (200, String::new())
    }
}

/// Answers a request of a multipart upload. The last one gets no answer here, and its body becomes that of the object.
fn upload(
    method: &str,
    query: &str,
    body: &mut String,
    uploads: &mut Vec<String>,
) -> Option<(u16, String)> {
    let Some(id) = parameter(query, "uploadId=") else {
        let reply = format!("<UploadId>{}</UploadId>", uploads.len());
        uploads.push(String::new());
        return Some((200, reply));
    };

    let parts = &mut uploads[id.parse::<usize>().unwrap()];
    match method {
        "PUT" => parts.push_str(body),
        "DELETE" => parts.clear(),
        _ => *body = std::mem::take(parts),
    }
    (method != "POST").then(|| (200, String::new()))
}

fn parameter(query: &str, name: &str) -> Option<String> {
    let value = query.split('&').find_map(|it| it.strip_prefix(name))?;
    Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
}

fn list(
    query: &str,
    objects: &Objects,
    deleted: &BTreeSet<String>,
    behaviour: Behaviour,
) -> String {
    let prefix = parameter(query, "prefix=").unwrap_or_default();
    let token = parameter(query, "continuation-token=");
    let skipped = usize::from(token.is_some() && behaviour == Behaviour::SkipsKeyBetweenPages);
    let after = token
        .or_else(|| parameter(query, "start-after="))
        .unwrap_or_default();

    // The cleanup lists another prefix, and would wait for the deleted objects.
    let shows_deleted = behaviour == Behaviour::ListsDeletedObjects && prefix.ends_with("set/");
    let deleted = deleted.iter().filter(|_| shows_deleted);
    let mut keys = BTreeSet::from_iter(objects.keys().chain(deleted))
        .into_iter()
        .filter(|it| it.starts_with(&prefix) && **it > after)
        .skip(skipped);
    let page = Vec::from_iter(keys.by_ref().take(PAGE_KEYS));
    let mut xml = format!(
        "<ListBucketResult><IsTruncated>{}</IsTruncated>",
        keys.next().is_some()
    );
    xml.extend(
        page.iter()
            .map(|it| format!("<Contents><Key>{it}</Key></Contents>")),
    );
    xml.extend(
        page.last()
            .map(|it| format!("<NextContinuationToken>{it}</NextContinuationToken>")),
    );
    xml + "</ListBucketResult>"
}
