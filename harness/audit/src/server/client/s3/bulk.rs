//! The requests of S3 that have several parts: multipart uploads, and the removal of many objects.

use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};
use quick_xml::escape::escape;

use super::bucket::{Bucket, S3Error, elements};
use crate::server::client::error::{Cause, Error};
use crate::server::client::http::escaped;

/// The smallest size of every part but the last.
pub(super) const PART_BYTES: usize = 5 << 20;

/// The most keys in one request of `DeleteObjects`.
const DELETE_KEYS_MAX: usize = 1_000;

impl Bucket {
    /// Begins a multipart upload, and returns its path.
    fn start_upload(&mut self, key: &str) -> Result<String, S3Error> {
        let started = self.send("POST", &format!("/{key}?uploads="), None, "")?;
        let id = elements(&started.text, "UploadId").pop().ok_or_else(|| {
            S3Error::Client(
                Error::definite("the reply has no UploadId").caused_by(Cause::MissingPart),
            )
        })?;
        Ok(format!("/{key}?uploadId={}", escaped(&id)))
    }

    /// Discards the parts of an upload. If that fails, the cleanup tries again.
    fn abort_upload(&mut self, upload: &str) {
        let _ = self.send("DELETE", upload, None, "");
    }

    /// Returns the error with which the store says that it has no multipart uploads. Any other may be a defect.
    pub(super) fn lack_of_multipart(&mut self, key: &str) -> Option<S3Error> {
        let started = self.start_upload(key);
        let error = started.map(|upload| self.abort_upload(&upload)).err();
        error.filter(|error| match error {
            S3Error::Reply { status, .. } => [404, 405, 501].contains(status),
            // The store has taken the start of an upload for another request.
            S3Error::Client(error) => error.detail.cause == Cause::MissingPart,
        })
    }

    /// Stores an object by a multipart upload. Only its last request has the condition, and can have an effect.
    pub(super) fn upload(
        &mut self,
        key: &str,
        condition: Option<(&str, &str)>,
        body: &str,
    ) -> Result<(), S3Error> {
        let without_effect = |error: S3Error| {
            S3Error::Client(Error {
                is_definite: true,
                ..error.into_error()
            })
        };
        let upload = self.start_upload(key).map_err(without_effect)?;

        let mut parts = String::new();
        for (number, start) in (1..).zip((0..body.len()).step_by(PART_BYTES)) {
            let part = &body[start..body.len().min(start + PART_BYTES)];
            let mut reply = self
                .send("PUT", &format!("{upload}&partNumber={number}"), None, part)
                .map_err(without_effect)?;
            let etag = reply.headers.remove("etag").unwrap_or_default();
            parts += &format!("<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>");
        }

        let parts = format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>");
        let completed = self.send("POST", &upload, condition, &parts);
        if completed.as_ref().is_err_and(S3Error::is_definite) {
            self.abort_upload(&upload);
        }

        // The status comes before the work is done, so only the result acknowledges it.
        if !completed?.text.contains("CompleteMultipartUploadResult") {
            return Err(S3Error::Client(Error::indeterminate(
                "the reply has no CompleteMultipartUploadResult",
            )));
        }
        Ok(())
    }

    /// Aborts the unfinished uploads below a prefix, whose parts would otherwise stay.
    pub(super) fn abort_uploads(&mut self, prefix: &str) -> Result<(), S3Error> {
        let listing = self
            .send(
                "GET",
                &format!("?uploads=&prefix={}", escaped(prefix)),
                None,
                "",
            )?
            .text;
        let uploads = elements(&listing, "Key")
            .into_iter()
            .zip(elements(&listing, "UploadId"));
        for (key, id) in uploads.filter(|(key, _)| key.starts_with(prefix)) {
            self.send(
                "DELETE",
                &format!("/{key}?uploadId={}", escaped(&id)),
                None,
                "",
            )?;
        }
        Ok(())
    }

    /// Deletes all objects below a prefix with few requests. Single objects may remain.
    pub(super) fn delete_all(&mut self, prefix: &str) -> Result<(), S3Error> {
        for names in self.list(prefix, None)?.chunks(DELETE_KEYS_MAX) {
            let objects = names
                .iter()
                .map(|name| format!("<Object><Key>{prefix}{}</Key></Object>", escape(name)));
            let body = format!(
                "<Delete><Quiet>true</Quiet>{}</Delete>",
                String::from_iter(objects)
            );
            let digest = BASE64_STANDARD.encode(Md5::digest(&body));
            self.send("POST", "?delete=", Some(("content-md5", &digest)), &body)?;
        }
        Ok(())
    }
}
