//! The built-in client for S3, on top of the one for HTTP.
//!
//! | operation | request |
//! |---|---|
//! | `cas x [3 4]` | `PUT PREFIX/x` with the body `4`, and `If-Match` with the ETag of `3` |
//! | `add 3`, `read` of a set | `PUT PREFIX/set/3`, and a listing of `PREFIX/set/` |
//! | `generate` | `PUT` of the next number in `PREFIX/ids/`, with `If-None-Match: *` |
//!
//! [`Requests`] says which of these use large objects, multipart uploads or deletes.

mod body;
mod bucket;
mod bulk;

use std::collections::BTreeSet;
use std::time::Duration;

use md5::{Digest, Md5};
use serde_json::Value as Json;

use self::body::{padded, parse};
use self::bucket::{Bucket, S3Error};
use self::bulk::PART_BYTES;
use super::database::Unsupported;
use super::database_client::{Database, Target, value_differs};
use super::error::{Cause, Error, SetupError};
use super::http::Response;
use crate::config::s3_requests::{Requests, Upload};
use crate::config::tables::client::lists;

/// The object with which the setup checks permissions.
const TRIAL_OBJECT: &str = "trial";

const REFUSED_BUT_ABSENT: &str =
    "a write with If-None-Match was told that its object exists, but a read then found none";

/// Time for the last requests of killed clients to finish, before the objects are removed.
const LAST_REQUESTS: Duration = Duration::from_millis(300);

/// The size of a large object, and of the last part of a multipart upload.
const LARGE_BYTES: usize = 70_000;

/// The end of the name of an object that is deleted before the element with the rest of that name is added.
const DELETED: &str = ".deleted";

pub(super) struct S3Client<'a> {
    target: &'a Target<'a>,
    primary: Bucket,
    replica: Option<Bucket>,
    /// True if the last ETag was the MD5 digest of its object. A compare-and-set then needs no read before it, and also
    /// reaches objects that have been changed or deleted.
    has_md5_etags: bool,
    /// The highest number that is known to be taken.
    last_id: Option<u64>,
    /// The number of attempts to claim one.
    claims: u64,
    requests: Requests,
    /// True if the next multipart write has two parts.
    wants_two_parts: bool,
    /// True once a listing has failed for a deleted object. If all did, the audit would wait for the store to recover.
    has_reported_deleted: bool,
}

fn md5_etag(body: &str) -> String {
    format!("\"{:032x}\"", u128::from_be_bytes(Md5::digest(body).into()))
}

impl<'a> S3Client<'a> {
    pub(super) fn new(target: &'a Target<'a>) -> Result<Self, String> {
        let requests = Requests::of(target.tables, target.placeholders.workload)
            .supported(Unsupported::read(&target.options.folder).is_empty());
        Ok(Self {
            target,
            primary: Bucket::new(&target.url, target)?,
            replica: target
                .replica
                .as_ref()
                .map(|it| Bucket::new(it, target))
                .transpose()?,
            has_md5_etags: false,
            last_id: None,
            claims: 0,
            wants_two_parts: requests.tries_two_parts(target.options.number),
            requests,
            has_reported_deleted: false,
        })
    }

    fn key(&self, name: &str) -> String {
        format!("{}/{name}", self.target.options.table)
    }

    fn bucket(&mut self, is_replica: bool) -> &mut Bucket {
        match &mut self.replica {
            Some(replica) if is_replica => replica,
            _ => &mut self.primary,
        }
    }

    fn request(&mut self, call: &Json) -> Result<Json, S3Error> {
        let workload = self.target.placeholders.workload;
        let name = match &call["key"] {
            Json::Null => workload.to_owned(),
            key => key.to_string().replace('"', ""),
        };
        let value = &call["value"];
        let is_replica = call["replica"] == true;

        match call["f"].as_str().unwrap_or_default() {
            "read" if workload == "set" => return self.read_set(is_replica),
            "read" => {
                return Ok(self
                    .get(&name, is_replica)?
                    .map_or(Json::Null, |it| parse(&it.text)));
            }
            "generate" => return self.claim_id(),

            "write" => self.write(&name, value, None)?,
            "add" => self.add(value)?,
            "cas" => self.compare_and_set(&name, &value[0], &value[1])?,
            "delete" => self.delete(&name)?,
            other => {
                return Err(S3Error::refused(format!(
                    "the S3 client has no operation `{other}`"
                )));
            }
        }
        Ok(Json::Null)
    }

    fn get(&mut self, name: &str, is_replica: bool) -> Result<Option<Response>, S3Error> {
        let path = format!("/{}", self.key(name));
        match self.bucket(is_replica).send("GET", &path, None, "") {
            Err(error) if error.has_code("NoSuchKey") => Ok(None),
            result => result.map(Some),
        }
    }

    fn put(
        &mut self,
        name: &str,
        value: &Json,
        condition: Option<(&str, &str)>,
    ) -> Result<(), S3Error> {
        let body = self.body(value);
        let response =
            self.primary
                .send("PUT", &format!("/{}", self.key(name)), condition, &body)?;
        self.has_md5_etags = response.headers.get("etag") == Some(&md5_etag(&body));
        Ok(())
    }

    fn delete(&mut self, name: &str) -> Result<(), S3Error> {
        match self
            .primary
            .send("DELETE", &format!("/{}", self.key(name)), None, "")
        {
            Err(error) if error.has_code("NoSuchKey") => Ok(()),
            result => result.map(drop),
        }
    }

    fn add(&mut self, element: &Json) -> Result<(), S3Error> {
        let name = format!("set/{element}");
        if self.requests.deletes_before(element.as_i64()) {
            let deleted = format!("{name}{DELETED}");
            self.put(&deleted, element, None)
                .and_then(|()| self.delete(&deleted))
                .map_err(|it| S3Error::refused(it.describe()))?;
        }
        self.put(&name, element, None)
    }

    /// Lists the elements of the set. Once `8` is listed, the delete of `8.deleted` has been acknowledged. A listing is
    /// not a snapshot, so it may have both, but the next one may not.
    fn read_set(&mut self, is_replica: bool) -> Result<Json, S3Error> {
        let prefix = self.key("set/");
        let names = self.bucket(is_replica).list(&prefix, None)?;
        let (mut deleted, elements): (Vec<_>, Vec<_>) =
            names.iter().partition(|it| it.ends_with(DELETED));

        if !deleted.is_empty() {
            let listed = BTreeSet::from_iter(elements.iter().map(|it| it.as_str()));
            deleted.retain(|it| listed.contains(it.trim_end_matches(DELETED)));
        }
        if !deleted.is_empty() && !self.has_reported_deleted {
            let later = self.bucket(is_replica).list(&prefix, None)?;
            if let Some(name) = later.iter().find(|it| deleted.contains(it)) {
                self.has_reported_deleted = true;
                let why = format!(
                    "an object is still listed after its delete was acknowledged: set/{name}"
                );
                return Err(S3Error::Client(
                    Error::definite(why).caused_by(Cause::ListedAfterDelete),
                ));
            }
        }

        let element = |name: &str| serde_json::from_str(name).unwrap_or_else(|_| Json::from(name));
        Ok(elements.into_iter().map(|it| element(it)).collect())
    }

    fn is_multipart(&self, value: &Json) -> bool {
        self.requests.upload(value.as_i64()) == Upload::Multipart
    }

    fn body(&self, value: &Json) -> String {
        match value.as_i64() {
            Some(number) if self.requests.upload(Some(number)) == Upload::Large => {
                padded(number, LARGE_BYTES)
            }
            _ => value.to_string(),
        }
    }

    fn write(
        &mut self,
        name: &str,
        value: &Json,
        condition: Option<(&str, &str)>,
    ) -> Result<(), S3Error> {
        let Some(number) = value.as_i64().filter(|_| self.is_multipart(value)) else {
            return self.put(name, value, condition);
        };

        let has_two_parts = self.wants_two_parts && condition.is_none();
        let body = padded(
            number,
            usize::from(has_two_parts) * PART_BYTES + LARGE_BYTES,
        );
        self.primary.upload(&self.key(name), condition, &body)?;
        self.wants_two_parts &= !has_two_parts;
        Ok(())
    }

    fn compare_and_set(&mut self, name: &str, old: &Json, new: &Json) -> Result<(), S3Error> {
        // The ETag of a multipart upload is not the digest of its object.
        if self.has_md5_etags && !self.is_multipart(old) {
            return self
                .write(name, new, Some(("if-match", &md5_etag(&self.body(old)))))
                .map_err(|error| {
                    let has_observed = matches!(error, S3Error::Reply { status: 412, .. })
                        || error.has_code("NoSuchKey");
                    let is_doubted = lists(
                        &self.target.tables.client.get_ref().indeterminate,
                        &error.describe(),
                    );
                    if has_observed && !is_doubted {
                        S3Error::Client(value_differs())
                    } else {
                        error
                    }
                });
        }

        // A write of the same value may change the ETag. So 412 observes only if the ETag is the same afterwards.
        let current = self
            .get(name, false)
            .map_err(|it| S3Error::refused(it.describe()))?;
        let mut current = current
            .filter(|it| parse(&it.text) == *old)
            .ok_or(S3Error::Client(value_differs()))?;
        let etag = current
            .headers
            .remove("etag")
            .ok_or(S3Error::refused("the object has no ETag"))?;

        let result = self.write(name, new, Some(("if-match", &etag)));
        if let Err(error @ S3Error::Reply { status: 412, .. }) = &result
            && !lists(
                &self.target.tables.client.get_ref().indeterminate,
                &error.describe(),
            )
            && !self.is_multipart(old)
            && let Ok(Some(later)) = self.get(name, false)
            && later.headers.get("etag") == Some(&etag)
        {
            return Err(S3Error::Client(value_differs()));
        }
        result
    }

    /// Claims the next number, as the commit log of a table format does. Only one client may succeed.
    fn claim_id(&mut self) -> Result<Json, S3Error> {
        let name = |id: u64| format!("ids/{id:012}");
        let after = self.last_id.map(|it| self.key(&name(it)));
        let taken = self
            .primary
            .list(&self.key("ids/"), after.as_deref())
            .map_err(|it| S3Error::refused(it.describe()))?;
        self.last_id = taken
            .iter()
            .filter_map(|it| it.parse().ok())
            .max()
            .or(self.last_id);

        let id = self.last_id.unwrap_or_default() + 1;
        self.claims += 1;
        let owner = Json::from(format!("{}-{}", std::process::id(), self.claims));
        let condition = Some(("if-none-match", "*"));
        let claimed = if self
            .requests
            .claims_by_multipart(self.target.options.number)
        {
            self.primary
                .upload(&self.key(&name(id)), condition, &owner.to_string())
        } else {
            self.put(&name(id), &owner, condition)
        };
        match claimed {
            // With faults, an object that was never acknowledged may vanish.
            Err(refusal @ S3Error::Reply { status: 412, .. })
                if self.target.tables.is_running_database =>
            {
                match self.get(&name(id), false) {
                    Ok(None) => Err(S3Error::Client(
                        Error::definite(REFUSED_BUT_ABSENT).caused_by(Cause::RefusedButAbsent),
                    )),
                    Ok(Some(object)) if parse(&object.text) == owner => Ok(id.into()),
                    _ => Err(refusal),
                }
            }
            result => result.map(|()| id.into()),
        }
    }

    fn try_permissions(&mut self) -> Result<(), S3Error> {
        match self.primary.list(&self.key(""), None) {
            Err(error) if error.has_code("NoSuchBucket") && !self.target.tables.is_attached() => {
                self.primary.send("PUT", "", None, "")?;
            }
            // A gateway may keep its objects in a store that outlives the run.
            left => left?.iter().try_for_each(|name| self.delete(name))?,
        }

        // Nothing is written that could not be removed.
        self.delete(TRIAL_OBJECT)?;
        self.put(TRIAL_OBJECT, &0.into(), None)?;
        self.get(TRIAL_OBJECT, false).map(drop)
    }
}

impl Database for S3Client<'_> {
    fn perform(&mut self, call: &Json) -> Result<Json, Error> {
        self.request(call).map_err(|error| {
            let is_reply = matches!(error, S3Error::Reply { .. });
            self.target.classify(error.into_error(), is_reply)
        })
    }

    fn take_unframed(&mut self) -> bool {
        [false, true]
            .map(|is_replica| std::mem::take(&mut self.bucket(is_replica).connections.was_unframed))
            .contains(&true)
    }

    fn check_health(&mut self) -> Result<(), SetupError> {
        self.get(TRIAL_OBJECT, false)
            .map(drop)
            .map_err(|it| it.in_setup(&self.target.url))
    }

    fn create(&mut self) -> Result<(), SetupError> {
        self.try_permissions()
            .map_err(|it| it.in_setup(&self.target.url))?;
        if !self.requests.has_multipart() {
            return Ok(());
        }

        let refusal = self
            .primary
            .lack_of_multipart(&self.key(TRIAL_OBJECT))
            .map(|error| Unsupported {
                name: "multipart".to_owned(),
                form: 0,
                description: format!("multipart uploads: {}", error.describe()),
            });
        Unsupported::write(refusal.as_slice(), &self.target.options.folder)
    }

    fn check_servers(&mut self) -> Result<(), SetupError> {
        let path = format!("/{}", self.key(TRIAL_OBJECT));
        let is_attached = self.target.tables.is_attached();

        for bucket in [&mut self.primary].into_iter().chain(&mut self.replica) {
            for address in bucket.url.addresses.clone() {
                match bucket.send("GET", &path, None, "") {
                    Ok(_) => bucket.url.addresses.rotate_left(1),
                    Err(error) if error.has_code("NoSuchKey") => {
                        return Err(SetupError::Transient(format!(
                            "a new object has not reached {address}; check that it serves the same bucket"
                        )));
                    }
                    Err(error) if is_attached => {
                        return Err(SetupError::Permanent(error.in_setup(&bucket.url).message()));
                    }
                    Err(error) => {
                        return Err(SetupError::Transient(error.in_setup(&bucket.url).message()));
                    }
                }
            }
        }
        Ok(())
    }

    fn remove(&mut self) -> Result<(), SetupError> {
        std::thread::sleep(LAST_REQUESTS);
        // Not every store has these requests. What they leave is deleted one by one.
        let prefix = self.key("");
        let _ = self.primary.abort_uploads(&prefix);
        let _ = self.primary.delete_all(&prefix);

        let url = &self.target.url;
        let names = self
            .primary
            .list(&self.key(""), None)
            .map_err(|it| it.in_setup(url))?;
        for name in &names {
            self.delete(name).map_err(|it| it.in_setup(url))?;
        }

        match self
            .primary
            .list(&self.key(""), None)
            .map_err(|it| it.in_setup(url))?
            .len()
        {
            0 => Ok(()),
            left => Err(SetupError::Transient(format!(
                "{left} objects are still listed"
            ))),
        }
    }
}
