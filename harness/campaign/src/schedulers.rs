//! Files for systems that can run the shards of a plan: Slurm, Kubernetes and GitHub.
//!
//! The user chooses the directory's name, so it must be quoted. For example, `my night` is written as `'my night'` for
//! a shell, and as `"my night"` in YAML.

use std::path::{Path, PathBuf};

use tribunal_engine::util::command::quoted;
use tribunal_report::directory::write_text;
use tribunal_report::exit::Failure;

use super::numbers::{Numbers, listed};
use super::plan::ShardPlan;

/// The most jobs of a GitHub matrix that run at the same time.
const GITHUB_JOBS: usize = 20;

/// The file that names the folder in which a plan was made.
const PROJECT_FILE: &str = "project.txt";

/// The most tasks in a Slurm array if `MaxArraySize` is not set, because task numbers must be below 1,001.
const SLURM_TASKS: usize = 1_001;

/// The restarts after which Kubernetes gives a search up. If one worker ends, all of them restart.
const RESTARTS_PER_WORKER: usize = 10;

pub fn write(plan: &ShardPlan, directory: &Path) -> Result<(), Failure> {
    let whole = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    for (name, text) in [
        ("slurm.sh", slurm(plan, &whole)),
        ("kubernetes.yaml", kubernetes(plan, &whole)),
        (
            "github.yml",
            github(plan, in_repository(&whole).unwrap_or(directory)),
        ),
    ] {
        write_text(&directory.join(name), &text)?;
    }

    // The path is relative if possible, so that the project can be moved together with the plan.
    let project = std::env::current_dir().unwrap_or_default();
    let project =
        within_project(&whole).map_or(project, |inner| inner.iter().map(|_| "..").collect());
    write_text(
        &directory.join(PROJECT_FILE),
        &project.display().to_string(),
    )
}

/// Returns the path of a folder below the working directory.
fn within_project(folder: &Path) -> Option<&Path> {
    folder
        .strip_prefix(std::env::current_dir().ok()?)
        .ok()
        .filter(|it| !it.starts_with(".."))
}

/// Changes to the folder in which the plan was made, if it names files that exist only there. Returns the absolute path
/// of the plan's directory.
pub fn enter_project(plan: &ShardPlan, directory: &Path) -> std::io::Result<PathBuf> {
    let directory = std::path::absolute(directory)?;
    let project =
        directory.join(std::fs::read_to_string(directory.join(PROJECT_FILE)).unwrap_or_default());

    let mut arguments = plan.cells.iter().flat_map(|cell| &cell.arguments);
    if arguments.any(|it| project.join(it).is_file() && !Path::new(it).exists()) {
        std::env::set_current_dir(project)?;
    }
    Ok(directory)
}

/// Returns the path of a folder within its Git repository, whose root is the working directory of a workflow.
fn in_repository(folder: &Path) -> Option<&Path> {
    let root = folder
        .ancestors()
        .find(|parent| parent.join(".git").exists())?;
    folder.strip_prefix(root).ok()
}

/// Returns whether the jobs of a campaign start workers. Those of earlier releases are job arrays, whatever their plan.
pub fn has_worker_jobs(directory: &Path) -> bool {
    std::fs::read_to_string(directory.join("slurm.sh"))
        .is_ok_and(|script| script.contains(" --peers "))
}

/// Returns the command that submits the Slurm tasks of these shards again.
pub fn resubmit(shards: &Numbers, directory: &Path) -> String {
    let tasks: Numbers = shards.iter().map(|shard| shard % SLURM_TASKS).collect();
    let script = shell_word(&directory.join("slurm.sh"));
    format!("sbatch --array={} {script}", listed(&tasks))
}

/// Returns a path quoted for a shell.
pub fn shell_word(path: &Path) -> String {
    quoted(&path.display().to_string())
}

/// Fills in a template: each name in braces is replaced by its value. Values are inserted in order. Those that a user
/// chose come last, so that braces in them are not replaced.
fn filled(template: &str, values: &[(&str, String)]) -> String {
    let fill = |text: String, (name, value): &(&str, String)| text.replace(name, value);
    values.iter().fold(template.to_owned(), fill)
}

fn slurm(plan: &ShardPlan, directory: &Path) -> String {
    let tasks = plan.shards.min(SLURM_TASKS);
    let program = std::env::current_exe().unwrap_or_else(|_| PathBuf::from("tribunal"));
    let directory = shell_word(directory);
    filled(
        if plan.suits_workers() {
            include_str!("jobs/slurm-workers.sh")
        } else {
            include_str!("jobs/slurm.sh")
        },
        &[
            ("{last}", (plan.shards - 1).to_string()),
            ("{tasks}", tasks.to_string()),
            ("{last_task}", (tasks - 1).to_string()),
            // In the name of a log, a percent sign begins a placeholder.
            ("{logs}", directory.replace('%', "%%")),
            ("{program}", shell_word(&program)),
            ("{directory}", directory),
        ],
    )
}

fn kubernetes(plan: &ShardPlan, directory: &Path) -> String {
    let is_audit = plan
        .cells
        .iter()
        .any(|cell| cell.arguments.iter().any(|it| it == "audit"));
    let inner = within_project(directory)
        .or(directory.file_name().map(Path::new))
        .unwrap_or(directory);
    let path = serde_json::Value::from(Path::new("/project").join(inner).display().to_string());

    filled(
        if plan.suits_workers() {
            include_str!("jobs/kubernetes-workers.yaml")
        } else if is_audit {
            include_str!("jobs/kubernetes-audit.yaml")
        } else {
            include_str!("jobs/kubernetes.yaml")
        },
        &[
            ("{last}", (plan.shards - 1).to_string()),
            (
                "{restarts}",
                (RESTARTS_PER_WORKER * plan.shards).to_string(),
            ),
            ("{shards}", plan.shards.to_string()),
            ("{version}", plan.tool_version.clone()),
            ("{name}", job_name(plan, directory)),
            ("{directory}", path.to_string()),
        ],
    )
}

/// Returns the name of a job in Kubernetes. It differs from the names of other campaigns' jobs.
fn job_name(plan: &ShardPlan, directory: &Path) -> String {
    format!("tribunal-{}", plan.digest().then(directory))
}

fn github(plan: &ShardPlan, directory: &Path) -> String {
    let jobs = plan.shards.min(GITHUB_JOBS);
    let numbers: Vec<_> = (0..jobs).map(|job| job.to_string()).collect();
    // Every JSON string is also a valid YAML string.
    let campaign = serde_json::Value::from(directory.display().to_string());
    filled(
        include_str!("jobs/github.yml"),
        &[
            ("{shards}", plan.shards.to_string()),
            ("{last}", (plan.shards - 1).to_string()),
            ("{jobs}", jobs.to_string()),
            ("{numbers}", numbers.join(", ")),
            ("{version}", plan.tool_version.clone()),
            ("{campaign}", campaign.to_string()),
        ],
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(shards: usize) -> ShardPlan {
        let command = ["simulate", "raft", "--seeds", "0..9"].map(str::to_owned);
        let cells = ShardPlan::cells(&command, &[]).unwrap();
        ShardPlan::new(cells, &[], shards).unwrap()
    }

    #[test]
    fn an_array_has_no_more_tasks_than_slurm_takes() {
        for (shards, array, every) in [
            (3, "0-2", "$SLURM_ARRAY_TASK_ID\" 3 2)"),
            (5_000, "0-1000", "$SLURM_ARRAY_TASK_ID\" 1001 4999)"),
        ] {
            let script = slurm(&plan(shards), Path::new("/night"));
            assert!(script.contains(&format!("--array={array}\n")), "{script}");
            assert!(script.contains(every), "{script}");
        }
    }

    #[test]
    fn missing_shards_are_mapped_to_their_tasks() {
        let missing = Numbers::from([7, 1_001, 1_008, 4_999]);
        let command = resubmit(&missing, Path::new("night"));
        assert_eq!(command, "sbatch --array=0,7,995 night/slurm.sh");
    }

    #[test]
    fn a_workflow_finds_the_plan_from_the_root_of_the_repository() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir(root.path().join(".git")).unwrap();
        let folder = root.path().join("tests/night");
        assert_eq!(in_repository(&folder), Some(Path::new("tests/night")));
    }

    #[test]
    fn the_name_of_a_directory_stays_text() {
        let directory = Path::new("/our: \"50%\" {last} # night's");
        let script = slurm(&plan(3), directory);
        let quoted = r#"'/our: "50%" {last} # night'\''s'"#;
        assert!(script.contains(&format!("run-shard {quoted} ")), "{script}");
        let logs = quoted.replace('%', "%%");
        let logs = format!("--output={logs}/slurm-%a.log\n");
        assert!(script.contains(&logs), "{script}");
        let workflow = github(&plan(3), directory);
        let campaign = r#"CAMPAIGN: "/our: \"50%\" {last} # night's""#;
        assert!(workflow.contains(campaign), "{workflow}");
    }

    #[test]
    fn every_campaign_has_a_job_of_its_own() {
        let names = [(3, "/a"), (3, "/b"), (4, "/a")];
        let [one, elsewhere, other] =
            names.map(|(shards, directory)| job_name(&plan(shards), Path::new(directory)));
        assert!(one != elsewhere && one != other && elsewhere != other);
        // The name must be a label as in RFC 1123.
        assert!(one.len() <= 63 && !one.contains(|letter: char| letter.is_uppercase()));
    }
}
