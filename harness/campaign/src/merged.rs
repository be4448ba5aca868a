//! The verdict of a campaign, which combines the files of its shards in any order.

use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tribunal_audit::server::server_faults;
use tribunal_checkers::Answer;
use tribunal_engine::conclude::{Caveat, Decision, Doubt, Findings};
use tribunal_engine::driver::Subtotal;
use tribunal_engine::investigate::regression::Standing;
use tribunal_engine::search::sweep::Run;
use tribunal_engine::util::command::{of_trace, program};
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{ShardSummary, this_build};
use tribunal_histories::file::Mark;
use tribunal_histories::{Digest, SortedMap, SortedSet};
use tribunal_report::directory::{write_json, write_text};
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::summary::reason;
use tribunal_report::{NEXT, Report, UNTESTED, escape};
use tribunal_session::files::outputs;
use tribunal_session::outcome::{Outcome, StoredFailure, Totals};
use tribunal_simulator::explore::{doubt_of, gap, why_cut};

use super::claims::Claims;
use super::limits::Limits;
use super::numbers::{Numbers, listed};
use super::plan::ShardPlan;
use super::schedulers::{has_worker_jobs, resubmit, shell_word};
use super::shard::{self, PartResult};
use super::test::Test;
use crate::omissions::BUILD_NOT_RECORDED;

#[derive(Clone, Debug, Serialize)]
struct MergedFailure {
    /// How many seeds fail in this way, and the first of them.
    seeds: u64,
    first: u64,
    shortest: StoredFailure,
}

/// The combined results, as `merged.json` has them.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Merged {
    pub missing: Numbers,
    /// Everything that runs count, added up.
    totals: Totals,
    failures: SortedMap<String, MergedFailure>,
    /// The reasons why parts have no answer.
    unknown: SortedSet<String>,
    is_nondeterministic: bool,
    #[serde(skip)]
    has_unknown_setting: bool,
    /// For each setting, what its runs have shown. Each item has the first shard that showed it.
    shown: SortedMap<usize, SortedMap<String, usize>>,
    shards: usize,
    /// True if the shards run as workers, and so only all together.
    #[serde(skip)]
    has_workers: bool,
    /// For each divided search, the sum of its shards.
    #[serde(skip)]
    searches: SortedMap<usize, ShardSummary>,
    /// For each setting with seeds, the counts of its parts.
    #[serde(skip)]
    subtotals: SortedMap<usize, Vec<Subtotal>>,
    #[serde(skip)]
    limits: Limits,
    #[serde(skip)]
    claims: Claims,
    /// The runs that were different when they were repeated.
    #[serde(skip)]
    differing: SortedSet<Run>,
    /// The kept and accepted failures.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    regressions: Vec<Standing>,
}

/// The reason for reading a campaign, which decides what becomes of shards whose programs have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// They count as missing.
    Run,
    /// Their failures are shown, but the campaign cannot pass.
    Report,
}

const MERGED: Mark = Mark {
    name: "a merged campaign",
    forms: &[("{\n  \"missing\": [", "\"totals\": ")],
};

/// Returns the length of a failure's trace. If there is no trace, failures are compared by their first seed.
fn length(found: &StoredFailure) -> (usize, u64) {
    let trace = found.trace.as_ref();
    let steps = trace.map_or(usize::MAX, |trace| trace.lines().count());
    (steps, found.finding.seed.unwrap_or(u64::MAX))
}

impl Merged {
    /// Reads and combines the files that exist. `tests` has the options of each setting.
    pub fn read(
        plan: &ShardPlan,
        tests: &[Test],
        directory: &Path,
        purpose: Purpose,
    ) -> Result<Self, Failure> {
        let mut merged = Self {
            shards: plan.shards,
            has_workers: has_worker_jobs(directory),
            ..Self::default()
        };

        let mut builds = Vec::new();
        let mut subjects = Vec::from_iter(tests.iter().map(Test::subject_digest));
        for shard in 0..plan.shards {
            let Some(result) = shard::read(plan, directory, shard)? else {
                merged.missing.insert(shard);
                continue;
            };

            // Without the subject file, the shards must at least agree with each other.
            for part in &result.parts {
                if let Some(subject @ None) = subjects.get_mut(part.cell) {
                    *subject = part.subject;
                }
            }
            if result.parts.iter().any(|part| part.is_outdated(&subjects)) {
                merged.missing.insert(shard);
                let why =
                    "the subject file has changed since some shards ran, so they count as missing";
                merged.unknown.insert(why.to_owned());
                continue;
            }

            let mut parts = result.parts.iter();
            if let Some(file) = parts.find_map(|it| it.programs.changed(purpose == Purpose::Run)) {
                merged.unknown.insert(format!(
                    "{} has changed since some shards ran; `campaign run` repeats them",
                    file.display()
                ));
                if purpose == Purpose::Run {
                    merged.missing.insert(shard);
                    continue;
                }
            }

            builds.push((shard, result.build));
            for part in result.parts {
                merged.add(shard, part);
            }
        }

        merged.check_builds(&builds)?;
        merged.conclude_sweeps(plan);
        if merged.missing.is_empty() {
            merged.check_searches(tests)?;
            if merged.shown.is_empty() {
                merged
                    .unknown
                    .insert("the plan has nothing to run".to_owned());
            }
        }
        Ok(merged)
    }

    /// Draws one conclusion for each setting with seeds.
    fn conclude_sweeps(&mut self, plan: &ShardPlan) {
        for (cell, mut parts) in std::mem::take(&mut self.subtotals) {
            if !plan
                .cells
                .get(cell)
                .is_some_and(|it| it.has_flag("--corpus"))
            {
                parts.iter_mut().for_each(Subtotal::forget_search);
            }

            let mut conclusion = Subtotal::conclude(parts, server_faults());
            conclusion.decision.retain_doubts(|doubt| match doubt {
                // A missing shard may still meet it.
                Doubt::Unmet(_) => self.missing.is_empty(),
                Doubt::Nondeterministic(_) => !self.is_nondeterministic,
                _ => true,
            });
            if conclusion.answer() == Answer::Unknown {
                let doubts = &conclusion.decision.doubts();
                self.unknown.extend(doubts.first().map(reason));
                self.has_unknown_setting = true;
            }
            self.limits.add(conclusion);
        }
    }

    /// Notes the shards that another executable has run.
    fn check_builds(&mut self, builds: &[(usize, Option<Digest>)]) -> Result<(), Failure> {
        if builds.iter().all(|(_, build)| build.is_none()) {
            if !builds.is_empty() {
                self.limits
                    .caveats
                    .push(Caveat::Limit(BUILD_NOT_RECORDED.with(
                        "the shards were run by an earlier build, and say nothing about this one",
                    )));
            }
            return Ok(());
        }

        let current = Some(this_build().map_err(Failure::io)?);
        let others = builds.iter().filter(|(_, build)| *build != current);
        let others: Numbers = others.map(|(shard, _)| *shard).collect();
        if !others.is_empty() {
            let (count, numbers) = (counted(others.len() as u64, "shard"), listed(&others));
            let advice = "use one executable throughout, or repeat each with `campaign run-shard`";
            self.unknown.insert(format!(
                "a different build ran {count} ({numbers}): {advice}"
            ));
        }
        Ok(())
    }

    /// Notes what no shard of a divided search has tested.
    fn check_searches(&mut self, tests: &[Test]) -> Result<(), Failure> {
        for (number, test) in tests.iter().enumerate() {
            let Some(all) = self.searches.get(&number) else {
                continue;
            };
            let options = test.search()?;
            let cut = gap(all.has_judged, &all.silent);
            let mut doubts = Vec::from_iter(cut.map(|cut| doubt_of(&cut, why_cut(&cut))));
            doubts.extend(
                all.tested
                    .as_ref()
                    .and_then(|tested| options.unexercised(tested)),
            );
            if let Some(claim) = self.claims.divided.get(&number) {
                doubts.extend(options.unused_bounds(claim));
            }

            let decision = Findings::of_checks(self.shards)
                .doubting(doubts)
                .decide(&options.accept_untested);
            self.unknown.extend(decision.doubts().iter().map(reason));
            self.limits.add_decision(decision);
        }
        Ok(())
    }

    fn add_share(&mut self, cell: usize, share: &ShardSummary) {
        match self.searches.get_mut(&cell) {
            None => drop(self.searches.insert(cell, share.clone())),
            Some(all) if all.search == share.search => all.merge(share),
            Some(_) => {
                let why = "the shards have divided a search differently; run all with the same build, and all or none as workers";
                self.unknown.insert(why.to_owned());
            }
        }
    }

    fn add(&mut self, shard: usize, part: PartResult) {
        let headline = part.text.lines().next().unwrap_or_default();
        let answer = part.answer();
        let Outcome {
            conclusion,
            findings,
            subtotal,
        } = part.outcome;
        if part.exit == i32::from(Exit::Nondeterministic.code()) {
            self.is_nondeterministic = true;
            self.differing.extend(conclusion.totals.differing());
        }

        // Probes and faults have static names, so the value from which they are read must never be freed.
        let stored = subtotal.map(|it| &*Box::leak(Box::new(it)));
        if let Some(Ok(subtotal)) = stored.map(Subtotal::deserialize) {
            self.subtotals.entry(part.cell).or_default().push(subtotal);
        } else {
            if answer == Answer::Unknown {
                let why = conclusion
                    .reasons
                    .first()
                    .map_or(headline.trim(), String::as_str);
                self.unknown.insert(why.to_owned());
            }
            self.limits.add_summary(&conclusion);
        }

        for standing in &conclusion.regressions {
            self.add_standing(standing.clone());
        }
        self.claims.add(part.cell, &conclusion);
        if let Some(share) = &part.share {
            self.add_share(part.cell, share);
        }

        let shown = self.shown.entry(part.cell).or_default();
        for point in conclusion.totals.coverage() {
            let first = shown.entry(point).or_insert(shard);
            *first = shard.min(*first);
        }
        self.totals.add(&conclusion.totals);

        if findings.is_empty() && answer == Answer::Invalid {
            // Shards of earlier releases have only the text of a search.
            let mut found = StoredFailure::default();
            headline.clone_into(&mut found.finding.sentence);
            self.fail(part.cell.to_string(), found);
        }
        for found in findings {
            self.fail(found.finding.fingerprint.clone(), found);
        }
    }

    fn add_standing(&mut self, new: Standing) {
        match self
            .regressions
            .iter_mut()
            .find(|it| (&it.id, &it.accepted) == (&new.id, &new.accepted))
        {
            Some(known) => {
                known.seen += new.seen;
                known.state = new.state.max(known.state.clone());
            }
            None => self.regressions.push(Standing { logs: None, ..new }),
        }
    }

    fn fail(&mut self, fingerprint: String, found: StoredFailure) {
        let seeds = found.finding.seeds.len();
        let first = found.finding.seed.unwrap_or_default();
        let known = self.failures.entry(fingerprint).or_insert(MergedFailure {
            seeds: 0,
            first,
            shortest: found.clone(),
        });
        known.seeds += seeds.max(1) as u64;
        known.first = known.first.min(first);
        if length(&found) < length(&known.shortest) {
            known.shortest = found;
        }
    }

    /// Returns, for each setting, how many things only the second half of the shards has shown.
    pub fn news(&self) -> Vec<usize> {
        let settings = self.shown.keys().last().map_or(0, |last| last + 1);
        let is_late = |(_, shard): &(_, &usize)| **shard >= self.shards.div_ceil(2);
        let late = |cell: usize| {
            let shown = self.shown.get(&cell).into_iter().flatten();
            shown.filter(is_late).count()
        };
        (0..settings).map(late).collect()
    }

    /// Says what the shards have found so far.
    fn headline(&self) -> String {
        let found = match self.failures.len() {
            0 => "no violation".to_owned(),
            count => counted(count as u64, "distinct failure"),
        };
        let done = self.shards - self.missing.len();
        format!(
            "{found} in {done} of {}",
            counted(self.shards as u64, "shard")
        )
    }

    fn decision(&self) -> Decision {
        let findings = if !self.failures.is_empty() {
            Findings::of_violation()
        } else if self.has_unknown_setting {
            Findings::of_parts([Answer::Unknown])
        } else {
            Findings::of_checks(self.shards - self.missing.len())
        };
        let mut doubts = Vec::new();
        if self.is_nondeterministic {
            doubts.push(Doubt::Nondeterministic(self.differing.clone()));
        }
        if self.failures.is_empty() && !self.missing.is_empty() {
            doubts.push(Doubt::Incomplete(self.headline()));
        }

        let typed = &self.limits.doubts;
        let is_new = |why: &&String| typed.iter().all(|doubt| reason(doubt) != **why);
        let unknown = self.unknown.iter().filter(is_new);
        doubts.extend(unknown.cloned().map(Doubt::Incomplete));
        doubts.extend_from_slice(typed);

        // What one setting accepts does not excuse another.
        let mut decision = findings.doubting(doubts).decide(&[]);
        decision.caveats.extend_from_slice(&self.limits.caveats);
        decision
    }

    pub fn exit(&self) -> Exit {
        self.decision().status.into()
    }

    /// Returns the fields of `verdict.json` that say what was tested.
    pub fn conclusion(&self) -> Json {
        let mut json = tribunal_report::json::limits(&self.decision());
        json["effects"] = json!(self.limits.evidence.effects);
        json["error_lines"] = json!(self.limits.evidence.error_lines);
        if let Some(coverage) = &self.limits.evidence.events {
            json["protocol_events"] = json!(coverage);
        }
        if let Some(untested) = json["untested"].as_array_mut() {
            untested.extend(self.limits.untested.iter().cloned().map(Json::from));
        }
        json
    }

    pub fn runs(&self) -> u64 {
        self.totals.runs().unwrap_or_default()
    }

    /// Returns the content of `merged.json` on one line, with the verdict.
    pub fn json(&self) -> String {
        let mut json = json!(self);
        json["answer"] = self.exit().answer().name().into();
        json["conclusion"] = self.conclusion();
        let claim = self.claims.total(self.exit().answer());
        if !claim.searches.is_empty() {
            json["claim"] = json!(claim);
        }
        if !self.searches.is_empty() {
            let counts =
                |all: &ShardSummary| json!({"visited": all.states, "distinct": all.distinct()});
            json["searches"] = self.searches.values().map(counts).collect();
        }
        json.to_string()
    }

    /// Returns the verdict, the failures, the command that runs missing shards, and whether more seeds are likely to
    /// help.
    pub fn report<'a>(&self, directory: &Path) -> Report<'a> {
        let (place, program) = (shell_word(directory), program());
        let mut report = Report::of_decision("campaign", &self.decision(), self.headline());
        report.server_faults = server_faults();
        report.add_standings(&self.regressions);
        self.list_failures(directory, &mut report);

        let untested = Vec::from_iter(self.limits.untested.iter().map(String::as_str));
        if !untested.is_empty() {
            report.add_fact(UNTESTED, untested.join(", "));
        }

        let counts = [
            (self.totals.runs(), "run"),
            (self.totals.successes(), "successful operation"),
            (self.totals.messages(), "message"),
        ];
        let counts = Vec::from_iter(
            counts
                .iter()
                .filter_map(|(count, noun)| Some(counted((*count)?, noun))),
        );
        if !counts.is_empty() {
            report.add_fact("ran", counts.join(", "));
        }
        if let Some(disabled) = self.limits.disabled_faults() {
            report.add_disabled_faults(&disabled);
        }

        let had_partitions = self.totals.has_partitions();
        let evidence = &self.limits.evidence;
        report.add_effects(&self.decision(), evidence, had_partitions);
        report.add_hints(&evidence.error_lines);
        if let Some(coverage) = &evidence.events {
            report.add_events(coverage);
        }
        self.claims.describe(&self.searches, &mut report);

        if !self.missing.is_empty() {
            let missing = listed(&self.missing);
            report.add_fact("missing", &missing);
            let (flag, slurm) = if self.has_workers {
                (
                    format!("--jobs {}", self.shards),
                    format!("sbatch {place}/slurm.sh"),
                )
            } else {
                (
                    format!("--shards {missing}"),
                    resubmit(&self.missing, directory),
                )
            };
            report.add_link(NEXT, format!("{program} campaign run {place} {flag}"));
            report.add_link("or", slurm);
        } else if self.shards > 1 && self.shown.values().any(|shown| !shown.is_empty()) {
            report.add_fact("saturation", self.saturation());
        }
        if report.status.answer() == Answer::Valid {
            report.add_fact(NEXT, "plan a campaign with later seeds or larger bounds");
        }
        report
    }

    fn list_failures(&self, directory: &Path, report: &mut Report<'_>) {
        let (place, program) = (shell_word(directory), program());
        for (fingerprint, failure) in &self.failures {
            let finding = &failure.shortest.finding;
            let mut text = escape::line(&finding.sentence).into_owned();
            if finding.seed.is_some() {
                text += &format!(
                    " ({}, first: seed {})",
                    counted(failure.seeds, "run"),
                    failure.first
                );
            }
            report.add_fact("failure", text);
            if failure.shortest.trace.is_some() {
                let trace = directory
                    .join("failures")
                    .join(fingerprint)
                    .join("trace.jsonl");
                let command = if trace.exists() {
                    of_trace(&trace)
                } else {
                    format!("{program} campaign merge {place}; {}", of_trace(&trace))
                };
                report.add_link("reproduce", command);
                continue;
            }

            // A shard keeps no logs of an audit, so only its seed leads to the details.
            if let Some(command) = &finding.seed_command {
                report.add_link("reproduce", command);
            }
            if failure.shortest.regression.is_some() {
                report.add_link("keep", format!("{program} keep {fingerprint}"));
            }
        }
    }

    fn saturation(&self) -> String {
        match self.news().iter().sum::<usize>() {
            0 => "the second half of the shards added no coverage, so more seeds are unlikely to help".to_owned(),
            late => format!("the second half of the shards added {}; use `campaign next` to continue", counted(late as u64, "coverage point")),
        }
    }

    /// Writes the shortest trace and the regression entry of each failure, to its folder in `failures` of a directory.
    pub fn write_failures(&self, directory: &Path) -> Result<(), Failure> {
        for (name, MergedFailure { shortest, .. }) in &self.failures {
            let folder = directory.join("failures").join(name);
            if let Some(trace) = &shortest.trace {
                fs::create_dir_all(&folder).map_err(Failure::cannot("create", &folder))?;
                let path = folder.join("trace.jsonl");
                outputs::check(&path, outputs::TRACE, [])?;
                write_text(&path, trace)?;
            }
            if let Some(regression) = &shortest.regression {
                regression.write(&folder)?;
            }
        }
        Ok(())
    }

    /// Writes `merged.json`, and the files of the failures.
    pub fn write(&self, directory: &Path) -> Result<(), Failure> {
        let path = directory.join("merged.json");
        outputs::check(&path, MERGED, [])?;
        write_json(&path, self)?;
        self.write_failures(directory)
    }
}
