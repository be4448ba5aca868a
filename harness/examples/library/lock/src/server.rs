//! The first node keeps the lock. The others forward calls to it, and pass its results back.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal::prelude::*;

use crate::{Lock, Op, Owner, Ret};

#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Config {
    pub saves_token: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    Forward(Call<Op>),
    Result(Call<Op>, Ret),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct State {
    holder: Option<Owner>,
    token: u64,
    /// The last call of each client with its result, so that a retry takes effect only once.
    sessions: BTreeMap<u32, (u32, Ret)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Server(State);

impl Server {
    /// Executes a call and saves the state. Returns `None` for a late copy of an old call.
    fn execute(&mut self, call: &Call<Op>, context: &mut Context<'_, Self>) -> Option<Ret> {
        let state = &mut self.0;
        if let Some(&(sequence, ret)) = state.sessions.get(&call.client)
            && sequence >= call.sequence
        {
            return (sequence == call.sequence).then_some(ret);
        }

        let ret = match call.op {
            Op::Acquire(owner) if state.holder.is_none() => {
                (state.holder, state.token) = (Some(owner), state.token + 1);
                Ret::Granted { token: state.token }
            }
            Op::Release(owner) if state.holder == Some(owner) => {
                state.holder = None;
                Ret::Released
            }
            _ => Ret::Refused,
        };
        state.sessions.insert(call.client, (call.sequence, ret));

        let Config { saves_token } = context.config();
        let token = if saves_token { state.token } else { 0 };
        context.save(State {
            token,
            ..state.clone()
        });
        Some(ret)
    }
}

impl Actor for Server {
    const NAME: &'static str = "lock";
    type Message = Message;
    type Timer = ();
    type Disk = State;

    fn start(context: &mut Context<'_, Self>) -> Self {
        Self(context.disk().clone())
    }

    fn step(&mut self, event: Event<Self>, context: &mut Context<'_, Self>) {
        let Event::Message { from, message } = event else {
            return;
        };
        match message {
            Message::Forward(call) => {
                if let Some(ret) = self.execute(&call, context) {
                    context.send(from, Message::Result(call, ret));
                }
            }
            Message::Result(call, ret) => call.reply(context, ret),
        }
    }
}

impl Service for Server {
    type Spec = Lock;

    fn call(&mut self, call: Call<Op>, context: &mut Context<'_, Self>) {
        let leader = NodeId::from_index(0);
        if context.me() != leader {
            context.send(leader, Message::Forward(call));
        } else if let Some(ret) = self.execute(&call, context) {
            call.reply(context, ret);
        }
    }
}
