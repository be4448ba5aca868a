//! Tests the harness as its users see it.

mod answers;
mod applications;
mod audit;
mod audit_as_published;
mod audit_file;
mod browser;
mod campaign;
mod check;
mod clients;
mod conformance;
#[cfg(target_os = "linux")]
mod containers;
mod coverage;
mod crash_dumps;
mod cross_replay;
#[cfg(target_os = "linux")]
mod databases;
mod debug_log;
mod doctor;
#[cfg(target_os = "linux")]
mod documented_commands;
mod exploration;
mod explore;
mod explore_claims;
mod explore_programs;
mod explore_workers;
mod failures;
mod flags;
mod follow;
mod forms;
mod generate;
mod hosts;
mod init;
mod invocation;
mod junit;
mod layouts;
mod list;
mod live;
mod matrix;
mod meanings;
mod nearest;
mod own;
mod pages;
#[cfg(target_os = "linux")]
mod passes;
mod picture;
mod plans;
mod protocol_events;
mod regressions;
mod replay;
mod report;
mod run_folders;
mod search;
mod serve;
mod settings;
mod shrinking;
mod simulate;
mod simulation;
mod spread;
mod standstills;
mod stored_logs;
mod structure;
mod terminal;
mod timeline;
mod transcripts;
mod virtual_time;
