//! Turns a library's node into a [`Node`] of ours.
//!
//! Our contract needs nodes that can be copied and compared, which is not possible with libraries' nodes. But these are
//! deterministic: their state depends only on how they were started and on their inputs since then. So both are kept
//! next to the node. To copy a node, a new one is started and gets the same inputs. Two nodes are equal if they had the
//! same inputs. That is stricter than equal states, so the exploration of a library is correct but merges few states.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tribunal_histories::{MessageView, NodeId, View};
use tribunal_protocols::actor::{Answer, Request};
use tribunal_protocols::contract::{self, Configuration, Context, Node, Reply, TimerRange};
use tribunal_protocols::explored::{Explored, SearchPreset};
use tribunal_protocols::rules::Rules;
use tribunal_protocols::scenario::Staged;
use tribunal_protocols::state_machine::Command;

use crate::application::{Application, Effect, Input};
use crate::journal::{Journal, State};
use crate::wire::Wire;

/// The timers of a node. Libraries count ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Timer {
    /// The next tick.
    Tick,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("tick")
    }
}

/// A library that does no I/O, with the application around it.
pub(crate) trait Library: Send + Sync + Sized + 'static {
    /// The name in the registry and in traces.
    const NAME: &'static str;
    /// The configuration for all nodes.
    type Config: Clone
        + Debug
        + Eq
        + Send
        + Sync
        + Serialize
        + DeserializeOwned
        + Configuration
        + 'static;
    /// The state on disk.
    type State: State;
    /// The misuses that can be planted.
    type Bug: Copy + Into<u8>;

    /// Returns the length of a tick in microseconds, and the limit for the random number that comes with each tick.
    fn tick(config: &Self::Config) -> (u64, u64);

    /// Starts a node from its disk.
    fn start(
        me: NodeId,
        config: &Self::Config,
        disk: &Journal<Self::State>,
    ) -> (Self, Application<Self::State>);

    /// Gives the library its waiting inputs, as far as it can accept them, and does what it asks for.
    fn drive(&mut self, application: &mut Application<Self::State>);

    /// Lists the rules for a step. By default there are none.
    fn rules(&self, _rules: &mut Rules<Recalled<Self>>) {}

    /// Returns what a node shows of its state.
    fn view<'a>(
        &'a self,
        application: &Application<Self::State>,
        disk: &'a Self::State,
    ) -> View<'a>;
}

#[derive(Debug, PartialEq, Eq)]
struct Beginning<C, S> {
    me: NodeId,
    config: C,
    disk: Journal<S>,
}

/// A library's node, with everything from which it can be recreated.
pub(crate) struct Recalled<L: Library> {
    beginning: Arc<Beginning<L::Config, L::State>>,
    given: Vec<Input>,
    pub(crate) library: L,
    application: Application<L::State>,
}

impl<L: Library> Recalled<L> {
    fn start(beginning: Arc<Beginning<L::Config, L::State>>) -> Self {
        let Beginning { me, config, disk } = &*beginning;
        let (library, application) = L::start(*me, config, disk);
        Self {
            beginning,
            given: Vec::new(),
            library,
            application,
        }
    }

    fn take(&mut self, input: Input) {
        match &input {
            Input::Synced(changes) => self.application.synced = *changes,
            other => self.application.inbox.push_back(other.clone()),
        }
        self.given.push(input);
        self.library.drive(&mut self.application);
    }

    /// Performs the effects that the node asks for.
    fn perform(&mut self, context: &mut Context<'_, Self>) {
        for effect in self.application.effects.drain(..) {
            match effect {
                Effect::Write(record) => context.write(record),
                Effect::Send(to, message) => context.send(to, message),
                Effect::Emit(event) => context.emit(event),
                Effect::Reply(
                    Request {
                        client, sequence, ..
                    },
                    answer,
                ) => {
                    context.reply(client, sequence, answer);
                }
            }
        }
    }
}

/// Sets the timer for the next tick.
fn tick_again<L: Library>(context: &mut Context<'_, Recalled<L>>) {
    let (us, choices) = L::tick(context.config());
    context.set_timer_to_choose(Timer::Tick, TimerRange::exactly(us), choices);
}

impl<L: Library> Debug for Recalled<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct(L::NAME)
            .field("beginning", &self.beginning)
            .field("given", &self.given)
            .finish_non_exhaustive()
    }
}

impl<L: Library> Clone for Recalled<L> {
    fn clone(&self) -> Self {
        let mut copy = Self::start(Arc::clone(&self.beginning));
        for input in &self.given {
            copy.take(input.clone());
        }
        // These effects were already performed when the original node got the inputs.
        copy.application.effects.clear();
        copy
    }
}

impl<L: Library> PartialEq for Recalled<L> {
    fn eq(&self, other: &Self) -> bool {
        self.given == other.given && self.beginning == other.beginning
    }
}

impl<L: Library> Eq for Recalled<L> {}

impl<L: Library> Hash for Recalled<L> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.beginning.me.hash(hasher);
        self.beginning.disk.hash(hasher);
        self.given.hash(hasher);
    }
}

impl<L: Library> Node for Recalled<L> {
    const NAME: &'static str = L::NAME;

    type Config = L::Config;
    type Message = Wire;
    type Timer = Timer;
    type Request = Command;
    type Response = Answer;
    type Durable = Journal<L::State>;
    type Bug = L::Bug;

    fn boot(context: &mut Context<'_, Self>) -> Self {
        let mut node = Self::start(Arc::new(Beginning {
            me: context.me(),
            config: context.config().clone(),
            disk: context.durable().clone(),
        }));
        node.perform(context);
        tick_again(context);
        node
    }

    fn step(&mut self, input: contract::Input<Self>, context: &mut Context<'_, Self>) {
        let input = match input {
            contract::Input::Message { from, message } => Input::Message(from, message),
            contract::Input::Timer { choice, .. } => Input::Tick(choice),
            contract::Input::Request {
                client,
                sequence,
                request: command,
            } => Input::Request(Request {
                client,
                sequence,
                command,
            }),
            contract::Input::Synced => Input::Synced(context.synced().changes),
        };

        let ticks = matches!(input, Input::Tick(_));
        self.take(input);
        self.perform(context);
        if ticks {
            tick_again(context);
        }
    }

    fn rules(&self, _: &contract::Input<Self>, _: &Context<'_, Self>, rules: &mut Rules<Self>) {
        self.library.rules(rules);
    }

    fn view<'a>(&'a self, durable: &'a Self::Durable) -> View<'a> {
        self.library.view(&self.application, &durable.state)
    }

    fn message_view(to: NodeId, message: &Wire) -> MessageView {
        message.view(to)
    }

    fn reply(command: &Command, answer: &Answer) -> Reply {
        match answer {
            Answer::Done(output) => output.reply(command),
            Answer::Elsewhere(node) => Reply::Elsewhere(*node),
        }
    }
}

impl<L: Library> Staged for Recalled<L> {
    const MODEL: &'static str = "kv";

    fn value(&self, object: &str) -> Option<String> {
        let machine = &self.application.machine;
        Some(machine.read(object.parse().ok()?).to_string())
    }
}

impl<L: Library> Explored for Recalled<L> {
    const GRID: &'static [SearchPreset] = &[SearchPreset {
        name: "elections",
        about: "one write, a few ticks",
        flags: "--terms 1 --timeouts 8 --client 'write x 1'",
    }];
}
