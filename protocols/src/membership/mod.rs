//! Membership by gossip, with two styles of failure detection.
//!
//! Both share the table of members (`table`), the messages that spread it (`gossip`), and the requests of clients,
//! who add members, remove them and read the table (`churn`).
//!
//! A member that was removed joins again in a new *life*: a new node id in Redis Cluster, a generation in Cassandra.
//! For example, n1 has heard that n3 was removed (life 1, ended), and n2 has heard that it joined again (life 2). Life
//! 2 is greater, so both end up with it, in whatever order the news arrives. Joins and removals form a semilattice, so
//! tables converge.
//!
//! - `majority`, in the style of Redis Cluster (`cluster_legacy.c`): a node suspects a member that does not answer it
//!   (PFAIL). When a majority of masters does, the member has failed (FAIL), until it answers again.
//!   Slots are owned by configuration epochs (`epochs`).
//! - `probing`, in the style of SWIM (A. Das, I. Gupta, A. Motivala, *SWIM: Scalable Weakly-consistent
//!   Infection-style Process Group Membership Protocol*, DSN 2002): direct and indirect pings, suspicion, refutation
//!   by incarnations; with Lifeguard's buddy system (Dadgar, Phillips, Currey, DSN-W 2018).

mod churn;
mod epochs;
mod explored;
mod gossip;
mod majority;
mod probing;
mod rules;
mod staged;
#[cfg(test)]
mod tests;

pub mod bugs;
mod config;
mod message;
mod probes;
mod state;
mod table;

use tribunal_histories::{
    Claim, Facet, InputView, MemberStatus, MemberView, MembersView, MessageKind, MessageView,
    NodeId, Ownership, Retraction, Value, View,
};

pub use bugs::MembershipBug;
pub use config::{Config, Style};
use message::{Message, Request, Response, Timer};
pub use probes::PROBES;
use state::Cx;
pub use state::Membership;
use table::{Roster, Table};

use crate::contract::{Input, Node, Reply};
use crate::rules::Rules;

impl Membership {
    /// Returns what this node believes about members.
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Returns the owner of each slot, as far as this node knows.
    pub fn slots(&self) -> &[Ownership] {
        &self.slots
    }

    /// Returns whether this node is a member, as far as it knows.
    fn is_member(&self, cx: &Cx<'_>) -> bool {
        self.table.has(cx.me())
    }

    /// Returns whether this node is a member. If it was removed, it first passes on what it knows.
    fn is_active(&mut self, choice: u64, cx: &mut Cx<'_>) -> bool {
        let is_member = self.is_member(cx);
        if !is_member {
            self.announce_leave(choice, cx);
        }
        is_member
    }

    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        if let Some(news) = message.news() {
            self.merge_lives(news, cx);
        }
        if let Message::Meet { generation, .. } = &message {
            self.join_if_invited(*generation, cx);
        }

        if let Some(news) = message.news() {
            self.merge_opinions(from, news, cx);
            self.merge_slots(&news.slots, news.epoch, cx);
        }

        self.contacts.data_from(from);
        match message {
            Message::Meet { .. } => {
                let (number, behalf) = (0, None);
                self.send_with_news(from, cx, |news| Message::Pong {
                    number,
                    behalf,
                    news,
                });
            }
            Message::Ping { number, behalf, .. } => {
                self.send_with_news(from, cx, |news| Message::Pong {
                    number,
                    behalf,
                    news,
                });
            }
            Message::Pong { number, behalf, .. } => match self.style {
                Style::Redis => self.on_pong(from, cx),
                Style::Swim => self.on_answer(from, number, behalf, cx),
            },
            Message::PingFor { target, number, .. } => {
                let behalf = Some(from);
                self.send_with_news(target, cx, |news| Message::Ping {
                    number,
                    behalf,
                    news,
                });
            }
            Message::Reached { target, number, .. } => self.reached(target, number, cx),
            Message::Leave { news } => {
                let generation = news.own.generation;
                cx.send(from, Message::Heard { generation });
            }
            Message::Heard { generation } => self.on_leave_heard(generation, cx),
            Message::Fail { member, generation } => self.on_fail(member, generation, cx),
            Message::VoteRequest { epoch } => self.vote(from, epoch, cx),
            Message::Vote { epoch } => self.count_vote(from, epoch, cx),
        }
    }

    /// Starts failure detection, when this node starts or joins.
    fn start_detection(&mut self, cx: &mut Cx<'_>) {
        match self.style {
            Style::Redis => self.start_contacts(cx),
            Style::Swim => self.start_probing(cx),
        }
    }
}

impl Node for Membership {
    const NAME: &'static str = "membership";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Response = Response;
    type Durable = Roster;
    type Bug = MembershipBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let config = cx.config();
        let slots = epochs::slots(config, cx.durable());
        let highest = slots.iter().map(|slot| slot.epoch).max();
        let mut node = Self {
            style: config.style,
            is_leaving: cx.durable().lives.contains_key(&cx.me()),
            table: Table::of(cx.me(), config, cx.durable()),
            epoch: highest.unwrap_or(0).max(cx.durable().voted),
            slots,
            ..Self::default()
        };
        if cx.has(MembershipBug::RestartsFromNothing) {
            node.table.forget_incarnation(cx.me());
        }
        node.start_detection(cx);
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer { timer, choice } => match timer {
                Timer::Tick => self.tick(choice, cx),
                Timer::Period => self.next_probe(choice, cx),
                Timer::Answer => self.ask_helpers(choice, cx),
                Timer::Suspicion(member) => self.declare_dead(member, cx),
            },
            Input::Request {
                client,
                sequence,
                request,
            } => self.serve(client, sequence, request, cx),
            Input::Synced => {}
        }
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    fn view<'a>(&'a self, _durable: &'a Roster) -> View<'a> {
        View {
            facet: Facet::Members(MembersView {
                members: self.table.members(),
                retraction: match self.style {
                    Style::Redis => Retraction::Contact,
                    Style::Swim => Retraction::Incarnation,
                },
                reports: self.contacts.reports(),
                now: self.contacts.now(),
                window: self.contacts.window(),
                slots: &self.slots,
            }),
            ..View::default()
        }
    }

    /// Returns a message as properties see it. That another member is well is left out, because no property depends on
    /// it.
    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let mut claims = Vec::new();
        if let Some(news) = message.news() {
            let others = news.others.iter();
            let doubts = others.filter(|other| other.status != MemberStatus::Alive);
            claims.push(Claim::Member(news.own));
            claims.extend(doubts.copied().map(Claim::Member));
        }
        match message {
            Message::Fail { member, generation } => claims.push(Claim::Gone {
                member: *member,
                generation: *generation,
            }),
            Message::PingFor { target, .. } => claims.push(Claim::AskedToReach(*target)),
            _ => {}
        }
        MessageView::of(to, 0, claims)
    }

    fn input_view(&self, _config: &Config, input: &Input<Self>) -> Option<InputView> {
        let Input::Message { from, message } = input else {
            return Some(InputView::Other);
        };
        let kind = message.news().map_or(MessageKind::Other, |news| {
            let is_suspect = |other: &&MemberView| {
                matches!(other.status, MemberStatus::Suspect | MemberStatus::Dead)
            };
            let suspects = news.others.iter().filter(is_suspect);
            MessageKind::Gossip {
                is_pong: matches!(message, Message::Pong { .. }),
                suspects: suspects.map(|other| other.member).collect(),
            }
        });
        Some(InputView::Message {
            from: *from,
            term: 0,
            kind,
        })
    }

    fn reply(_request: &Request, response: &Response) -> Reply {
        match response {
            Response::Table { .. } => Reply::Ok(response.as_value()),
            Response::Done { number } => {
                Reply::Ok(Value::Int(i64::try_from(*number).unwrap_or(i64::MAX)))
            }
            Response::NoSuchObject => Reply::Fail(Value::text("no such node or slot")),
            Response::Elsewhere => Reply::Elsewhere(None),
        }
    }
}
