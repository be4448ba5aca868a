//! Combines the flags of a user with those of a recommended search.
//!
//! For example, Raft's default search has two elections and a write. `--crashes 1` adds a crash to it. With
//! `--crashes 1 --timeouts 2`, the user has said what happens, and there is no client unless they add one.

use tribunal_engine::util::spelling;
use tribunal_exploration::{Atomicity, Timeouts};
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::exit::Failure;
use tribunal_simulator::explore::config_of;
use tribunal_simulator::runner::runner;

use crate::bounds::Grain;
use crate::options::{Bounds, Options, SearchOrder, Setting};

/// With any of these settings, nothing is taken from the default search.
const OWN_SEARCH: [Setting; 6] = [
    Setting::Client,
    Setting::Timeouts,
    Setting::Terms,
    Setting::Begin,
    Setting::Finally,
    Setting::Search,
];

/// The timeouts in a cluster of one node.
const LONE_TIMEOUTS: u8 = 4;

/// The state limits beyond which a coarser grain is tried. A state of exchanges takes ten times as long as one of packets.
const PACKET_STATES: usize = 3_000_000;
const EXCHANGE_STATES: usize = 300_000;

/// Returns whether a search can have the user's number of nodes. Its first steps and its operations may name nodes.
fn fits_nodes(preset: &SearchPreset, user: &Options) -> bool {
    let names_a_node = |word: &str| {
        word.strip_prefix('n')
            .is_some_and(|it| it.parse::<u8>().is_ok())
    };
    user.is_open(Setting::Nodes) || !preset.flags.split([' ', '\'', ';']).any(names_a_node)
}

impl Bounds {
    /// Replaces recommended bounds that need more nodes than there are. The user's own are `given`.
    fn fit_to_nodes(&mut self, given: &Self) {
        if self.operations.len() > self.nodes.into() {
            // Empty clients only place the others at their nodes.
            self.operations.retain(|it| !it.is_empty());
            self.asks = given.asks;
        }
        if self.nodes == 1 {
            // A lone node has no links, and none of a follower's timers.
            self.cuts = given.cuts;
            self.timeouts = Timeouts::of(LONE_TIMEOUTS);
        }
    }
}

impl Options {
    /// Returns whether the user has changed some bounds of the default search.
    pub(crate) fn varies_default_search(&self) -> bool {
        !self.has_no_bounds() && OWN_SEARCH.iter().all(|it| self.is_open(*it))
    }

    /// Returns whether that search may get a coarser grain if it is too large.
    pub(crate) fn may_coarsen(&self) -> bool {
        let settings = [
            Setting::Grain,
            Setting::MaxStates,
            Setting::MaxDepth,
            Setting::Strategy,
        ];
        self.varies_default_search()
            && !self.long.is_wanted()
            && settings.iter().all(|it| self.is_open(*it))
    }

    /// Returns the search that `--search` names.
    pub(crate) fn named_preset(
        &self,
        protocol: &Protocol,
    ) -> Result<Option<&'static SearchPreset>, Failure> {
        let all = || {
            runner(protocol)
                .grid()
                .iter()
                .chain(runner(protocol).quick())
        };
        let find = |name: &String| {
            all().find(|preset| preset.name == name).ok_or_else(|| {
                let names = all().map(|preset| preset.name);
                Failure::usage(spelling::unknown("search ", name, names))
            })
        };
        self.search.as_ref().map(find).transpose()
    }

    /// Returns the search that the user has described or named, or else the default one.
    pub(crate) fn main_search(&self, protocol: &Protocol) -> Result<Self, Failure> {
        if let Some(preset) = self.named_preset(protocol)? {
            return self.on_top_of(protocol, preset);
        }

        let large = runner(protocol).grid();
        let fits = |it: &&SearchPreset| fits_nodes(it, self);
        match (large.first(), large.iter().find(fits)) {
            (Some(default), _) if self.has_no_bounds() => self.with_preset(protocol.name, default),
            (_, Some(default)) if self.varies_default_search() => self.on_top_of(protocol, default),
            _ => Ok(self.clone()),
        }
    }

    /// Returns a recommended search with the user's bounds, if they fit it.
    pub(crate) fn recommended(
        &self,
        protocol: &'static Protocol,
        preset: &SearchPreset,
    ) -> Result<Option<Self>, Failure> {
        if self.has_no_bounds() {
            return self.with_preset(protocol.name, preset).map(Some);
        }

        let search = self.on_top_of(protocol, preset)?;
        let steps = runner(protocol).stepped().map_err(Failure::usage)?;
        // No clock ends a lease in a search, so leases are safe only within the recommended bounds.
        let is_sound = search.request(protocol).is_ok_and(|request| {
            config_of(steps, &request).is_ok_and(|config| !config.trusts_clocks())
        });
        let fits = is_sound && search.options().is_ok() && fits_nodes(preset, self);
        Ok(fits.then_some(search))
    }

    /// Returns these arguments with the bounds, options and properties of a recommended search.
    pub(crate) fn with_preset(
        &self,
        protocol: &str,
        preset: &SearchPreset,
    ) -> Result<Self, Failure> {
        let preset = Self::of_words(protocol, preset.flags)?;
        Ok(Self {
            protocol: preset.protocol,
            set: preset.set,
            bounds: Bounds {
                breaks: self.bounds.breaks.or(preset.bounds.breaks),
                ..preset.bounds
            },
            properties: if self.properties.is_empty() {
                preset.properties
            } else {
                self.properties.clone()
            },
            strategy: match self.strategy {
                SearchOrder::Bfs => preset.strategy,
                other => other,
            },
            finally: self.finally.clone().or(preset.finally),
            max_depth: self.max_depth.or(preset.max_depth),
            max_states: self.max_states.or(preset.max_states),
            ..self.clone()
        })
    }

    /// Returns a recommended search with the bounds and settings that the user has given.
    fn on_top_of(&self, protocol: &Protocol, preset: &SearchPreset) -> Result<Self, Failure> {
        let mut search = self.with_preset(protocol.name, preset)?;
        let is_given = |setting| !self.is_open(setting);

        macro_rules! bounds {
            ($($field:ident $setting:ident),*) => {
                Bounds {
                    $($field: if is_given(Setting::$setting) { self } else { &search }.bounds.$field.clone()),*
                }
            };
        }
        search.bounds = bounds!(
            nodes Nodes,
            operations Client,
            asks Asks,
            actors Actors,
            terms Terms,
            timeouts Timeouts,
            crashes Crashes,
            restarts Restarts,
            crash_within_steps CrashWithinSteps,
            duplicates Duplicates,
            drops Drops,
            cuts Partitions,
            resends Resends,
            delivery Delivery,
            grain Grain,
            contacts Contacts,
            breaks Breaks,
            late Late,
            silent_start SilentStart,
            begin Begin,
            sync Sync,
            unordered_disks UnorderedDisks
        );

        if is_given(Setting::Nodes) && !is_given(Setting::Client) && !is_given(Setting::Timeouts) {
            search.bounds.fit_to_nodes(&self.bounds);
        }
        if is_given(Setting::Set) {
            search
                .set
                .retain(|(name, _)| self.set.iter().all(|it| it.0 != *name));
            search.set.extend_from_slice(&self.set);
        }
        Ok(search)
    }

    /// Returns this search with each coarser grain in turn. All but the last have a limit of states.
    pub(crate) fn coarser_and_coarser(mut self) -> Vec<Self> {
        let mut searches = Vec::new();
        for coarser in [Grain::of(Atomicity::Exchanges), Grain::TURNS] {
            if self.bounds.grain != coarser {
                let has_packets = self.bounds.grain.atomicity == Atomicity::Packets;
                searches.push(Self {
                    max_states: Some(if has_packets {
                        PACKET_STATES
                    } else {
                        EXCHANGE_STATES
                    }),
                    ..self.clone()
                });
            }
            self.bounds.grain = coarser;
        }

        self.bounds.contacts = self.bounds.contacts.or(Some(self.bounds.nodes / 2));
        searches.push(self);
        searches
    }
}
