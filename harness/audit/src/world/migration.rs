//! Converts a `world.json` up to version 5, which has a command line instead of a plan.
//!
//! Its `run` is a text such as `0:1`, which means the first workload under seed 1. A warm run adds the size of its largest
//! value: `0:1+80000`. The command takes the place of the plan, as `{"arguments": […]}`, and the command line parses it.

use std::path::Path;

use serde_json::{Value as Json, json};
use tribunal_engine::plan::lineage::Lineage;

use super::inner::InnerRun;

/// Brings the recipe in a folder into the current form. A `run` that makes no sense stays, and is refused by the reader.
pub(super) fn migrate(recipe: &mut Json, folder: &Path) {
    let Some(mut run) = recipe["run"].as_str().and_then(parse_run) else {
        return;
    };

    let arguments = std::mem::replace(&mut recipe["arguments"], json!([]));
    run.audit = json!({ "arguments": arguments });
    if recipe["full_seed"].is_null() {
        recipe["full_seed"] = full_seed(folder, run.seed).into();
    }
    recipe["run"] = json!(run);
}

fn parse_run(text: &str) -> Option<InnerRun> {
    let (plan, numbers) = text.split_once(':')?;
    let mut numbers = numbers.split('+').map(|it| it.parse().ok());
    Some(InnerRun {
        plan: plan.parse().ok()?,
        seed: numbers.next()??,
        warm: numbers.next().flatten(),
        ..InnerRun::default()
    })
}

/// Returns the seed of a run. The world stores only its root, but the folder's name begins with all of it.
fn full_seed(folder: &Path, root: u64) -> Option<u64> {
    let folder = folder.canonicalize().ok()?;
    let name = folder.file_name()?.to_str()?;
    let seed = name.split('-').next()?.parse().ok()?;
    (Lineage::of(seed).root == root).then_some(seed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warm_branch_keeps_its_workload_and_its_whole_seed() {
        let branch: u64 = 1 << 63 | (4 << 5 | 1) << 23 | 8;
        let runs = tempfile::tempdir().unwrap();
        let folder = runs.path().join(format!("{branch}-smaller"));
        std::fs::create_dir(&folder).unwrap();
        let mut recipe = json!({"arguments": ["audit", "etcd"], "run": "1:8+80000"});

        migrate(&mut recipe, &folder);

        let run: InnerRun = serde_json::from_value(recipe["run"].take()).unwrap();
        assert_eq!((run.plan, run.seed, run.warm), (1, 8, Some(80_000)));
        assert_eq!(run.audit["arguments"], json!(["audit", "etcd"]));
        assert_eq!(recipe["full_seed"], branch);
    }
}
