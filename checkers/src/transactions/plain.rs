//! Judges plain reads and writes at isolation levels, for example sequential consistency. Each operation is a
//! transaction with one step.
//!
//! For example, process 0 writes 1 to x, and process 1 writes 2 to y. Then process 0 reads the initial y, and process 1
//! reads the initial x. No order of these four transactions keeps the order of both processes, which shows as a cycle.
//! If a value was written twice, a read does not show who wrote it, and [a search](search) tries all orders instead.

mod search;

use tribunal_histories::History;

use super::objects::Objects;
use super::report;
use super::report::judge;
use super::store::{self, NotJudged};
use crate::isolation::{Isolation, Precedence, RequiredLevels};
use crate::model::any::AnyModel;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::Verdict;

/// Judges the operations on one register, or on several with keys, at the requested levels.
pub(crate) fn check(
    model: &AnyModel,
    levels: &RequiredLevels,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let why = match store::read_plain(history, model, &request.initial(), stop) {
        Ok(store) => {
            return Ok(judge(
                (model.name(), Objects::Registers),
                (history, store),
                request,
                stop,
            ));
        }
        Err(NotJudged::Misfit(operation, misfit)) => {
            let checker = (model.name(), model.operations());
            return Err(CheckError::misfit(checker, history, &operation, misfit));
        }
        Err(why) => why,
    };

    let is_sequential = *levels == Isolation::serializable(Precedence::Session).into();
    match why {
        // For example, 1 was written twice. Only an order shows which of the two writes was read.
        NotJudged::NotUnique { .. } | NotJudged::NotPlain if is_sequential => {
            search::check(model, history, request, stop)
        }
        why => Ok(report::not_judged(model.name(), &why)),
    }
}
