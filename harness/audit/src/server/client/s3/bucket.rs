//! Signed requests to one bucket, in path style. Redirects are not followed.

use std::time::SystemTime;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings,
    UriPathNormalizationMode, sign,
};
use aws_sigv4::sign::v4::SigningParams;
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

use crate::config::database::url::{Protocol, Url, split_port};
use crate::output::shown;
use crate::server::client::connections::Connections;
use crate::server::client::error::{Error, SetupError};
use crate::server::client::http::{self, Response};
use crate::server::client::{aws_settings, database_client, redirect};

pub(super) struct Bucket {
    /// Requests go to its first address.
    pub(super) url: Url,
    pub(super) connections: Connections,
    keys: Option<Credentials>,
    region: String,
}

/// A request that did not succeed.
pub(super) enum S3Error {
    /// There is no reply, or the client rejects it.
    Client(Error),
    Reply {
        status: u16,
        code: String,
        message: String,
    },
}

impl Bucket {
    pub(super) fn new(url: &Url, target: &database_client::Target<'_>) -> Result<Self, String> {
        let mut connections = Connections::new(target.timeout());
        if url.scheme == "s3+https" {
            connections.use_tls()?;
        }
        Ok(Self {
            url: url.clone(),
            connections,
            keys: aws_settings::keys(url)?,
            region: aws_settings::region(url)?,
        })
    }

    /// Sends a request once. `path` follows the name of the bucket.
    pub(super) fn send(
        &mut self,
        method: &str,
        path: &str,
        condition: Option<(&str, &str)>,
        body: &str,
    ) -> Result<Response, S3Error> {
        let host = self.url.addresses[0].clone();
        let address = match split_port(&host).1 {
            Some(_) => host.clone(),
            None if self.url.scheme == "s3+https" => format!("{host}:443"),
            None => format!("{host}:80"),
        };
        let target = redirect::Target {
            address,
            host,
            path: format!("/{}{path}", self.url.database),
        };

        let mut headers =
            Vec::from_iter(condition.map(|(name, value)| (name.to_owned(), value.to_owned())));
        headers.push(("host".to_owned(), target.host.clone()));
        let signed = self.sign(method, &target, &mut headers, body);
        signed.map_err(|why| {
            S3Error::Client(Error::definite(format!("cannot sign the request: {why}")))
        })?;

        let request = http::Request::plain(method, &headers, body).encode(&target);
        match self
            .connections
            .exchange(&target.address, &request, |it| http::receive(it, method))
        {
            Ok(response) if response.status < 300 && !is_error_document(&response.text) => {
                Ok(response)
            }
            Ok(response) => {
                // Other parts of the reply may repeat a session token.
                let [code, message] =
                    ["Code", "Message"].map(|it| shown(&elements(&response.text, it).concat()));
                Err(S3Error::Reply {
                    status: response.status,
                    code,
                    message,
                })
            }
            Err(error) => {
                self.url.addresses.rotate_left(1);
                Err(S3Error::Client(error))
            }
        }
    }

    fn sign(
        &self,
        method: &str,
        target: &redirect::Target,
        headers: &mut Vec<(String, String)>,
        body: &str,
    ) -> anyhow::Result<()> {
        let Some(keys) = &self.keys else {
            return Ok(());
        };
        let mut settings = SigningSettings::default();
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;

        let identity = keys.clone().into();
        let parameters = SigningParams::builder()
            .identity(&identity)
            .region(&self.region)
            .name("s3")
            .time(SystemTime::now())
            .settings(settings)
            .build()?;
        let request = SignableRequest::new(
            method,
            format!("http://{}{}", target.host, target.path),
            headers
                .iter()
                .map(|(name, value)| (name.as_str(), value.as_str())),
            SignableBody::Bytes(body.as_bytes()),
        )?;

        let (added, _) = sign(request, &parameters.into())?.into_parts();
        headers.extend(
            added
                .headers()
                .map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        Ok(())
    }

    /// Returns the rest of each key that has a prefix, from all pages of the listing. It begins after the key `after`.
    pub(super) fn list(
        &mut self,
        prefix: &str,
        after: Option<&str>,
    ) -> Result<Vec<String>, S3Error> {
        let mut names = Vec::new();
        let mut start = format!("&max-keys={FIRST_PAGE_KEYS}");
        start.extend(after.map(|it| format!("&start-after={}", http::escaped(it))));
        loop {
            let page = self
                .send(
                    "GET",
                    &format!("?list-type=2&prefix={}{start}", http::escaped(prefix)),
                    None,
                    "",
                )?
                .text;
            let keys = elements(&page, "Key");
            names.extend(
                keys.iter()
                    .filter_map(|it| it.strip_prefix(prefix))
                    .map(str::to_owned),
            );

            let is_whole = page.trim_end().ends_with("Result>");
            match (
                &*elements(&page, "IsTruncated").concat(),
                elements(&page, "NextContinuationToken").first(),
            ) {
                ("false", _) if is_whole => return Ok(names),
                ("true", Some(token)) if is_whole => {
                    start = format!("&continuation-token={}", http::escaped(token))
                }
                _ => {
                    return Err(S3Error::Client(Error::definite(
                        "the reply is not a complete listing of S3".to_owned(),
                    )));
                }
            }
        }
    }
}

/// The first page of a listing is short, so that pagination is tested too.
const FIRST_PAGE_KEYS: usize = 25;

/// Returns whether a body reports an error. S3 may send one after the status 200, and its SDKs take that for 500.
fn is_error_document(body: &str) -> bool {
    let root = body
        .trim_start()
        .strip_prefix("<?xml")
        .and_then(|it| it.split_once("?>"))
        .map_or(body, |it| it.1);
    root.trim_start().starts_with("<Error")
}

/// Returns the texts of the XML elements with a name.
pub(super) fn elements(xml: &str, name: &str) -> Vec<String> {
    let mut reader = Reader::from_str(xml);
    let mut texts = Vec::new();
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) if tag.local_name().as_ref() == name => {
                let span = reader.read_to_end(tag.name()).unwrap_or_default();
                let text = xml.get(span.start as usize..span.end as usize);
                texts.extend(text.and_then(|it| unescape(it).ok()).map(String::from));
            }
            Ok(Event::Eof) | Err(_) => return texts,
            Ok(_) => {}
        }
    }
}

impl S3Error {
    /// Returns an error after which the operation has had no effect.
    pub(super) fn refused(why: impl Into<String>) -> Self {
        Self::Client(Error::definite(why.into()))
    }

    pub(super) fn has_code(&self, wanted: &str) -> bool {
        matches!(self, Self::Reply { code, .. } if code == wanted)
    }

    pub(super) fn describe(&self) -> String {
        match self {
            Self::Client(error) => error.text.clone(),
            Self::Reply { status, code, .. } if code.is_empty() => format!("HTTP {status}"),
            Self::Reply {
                status,
                code,
                message,
            } => format!("{} (HTTP {status}, {code})", message.trim_end_matches('.')),
        }
    }

    /// Returns whether the request has had no effect, according to "Error responses" and "Conditional writes" in the
    /// manual of Amazon S3. A server error or a timeout says nothing about that.
    pub(super) fn is_definite(&self) -> bool {
        matches!(
            self,
            Self::Client(Error {
                is_definite: true,
                ..
            }) | Self::Reply {
                status: 403 | 412 | 501,
                ..
            }
        ) || ["NoSuchKey", "NoSuchBucket", "ConditionalRequestConflict"]
            .iter()
            .any(|it| self.has_code(it))
    }

    pub(super) fn into_error(self) -> Error {
        let mut error = Error::indeterminate(self.describe());
        error.is_definite = self.is_definite();
        match self {
            Self::Client(error) => return error,
            Self::Reply {
                status,
                code,
                message,
            } => {
                error.detail.status = Some(status);
                if !code.is_empty() {
                    error.detail.code = Some(format!("HTTP {status}, {code}"));
                    error.detail.message = message.trim_end_matches('.').to_owned();
                }
            }
        }
        error
    }

    /// Describes an error of the setup with its remedy.
    pub(super) fn in_setup(&self, url: &Url) -> SetupError {
        let why = format!(
            "cannot use the bucket `{}`: {}",
            url.database,
            self.describe()
        );
        let remedy = match self {
            Self::Client(_) => {
                return SetupError::Transient(format!(
                    "{why}; check the URL, and that the server is running"
                ));
            }
            Self::Reply {
                status: 200 | 429 | 500..,
                ..
            } => return SetupError::Transient(why),
            _ if self.has_code("NoSuchBucket") => "create it, or name another one in the URL",
            _ if self.has_code("ExpiredToken") || self.has_code("InvalidToken") => {
                "renew the keys and AWS_SESSION_TOKEN"
            }
            _ if self.has_code("AccessDenied") => &format!(
                "the keys must allow listing, reading, writing and deleting objects; {}",
                Protocol::S3.password_hint()
            ),
            Self::Reply {
                status: 401 | 403, ..
            } => Protocol::S3.password_hint(),
            Self::Reply { .. } => {
                "check the URL's scheme and host, and set the region with ?region=NAME"
            }
        };
        SetupError::Permanent(format!("{why}; {remedy}"))
    }
}
