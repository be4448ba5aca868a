//! Gossip about members: which news a message carries, and how a node merges it.

use tribunal_histories::{MemberStatus, MemberView, NodeId};

use super::config::Style;
use super::message::{Message, News};
use super::state::{Cx, Membership};
use super::table::{Life, Write};
use super::{MembershipBug, probes};
use crate::variation::Variation;

impl Membership {
    /// Sends a message with the most important news.
    pub(super) fn send_with_news(
        &mut self,
        to: NodeId,
        cx: &mut Cx<'_>,
        message: impl FnOnce(News) -> Message,
    ) {
        if cx.varies(Variation::SendMore) {
            self.send_with_all_news(to, cx, message);
        } else if let Some(news) = self.news(to, cx) {
            cx.send(to, message(news));
        }
    }

    /// Sends a message with the whole table.
    pub(super) fn send_with_all_news(
        &mut self,
        to: NodeId,
        cx: &mut Cx<'_>,
        message: impl FnOnce(News) -> Message,
    ) {
        if let Some(own) = self.table.find(cx.me()).copied() {
            let others = self.table.members().iter().copied();
            let others = others.filter(|other| other.member != own.member).collect();
            cx.send(to, message(self.news_of(own, others)));
        }
    }

    fn news_of(&self, own: MemberView, others: Vec<MemberView>) -> News {
        News {
            own,
            others,
            slots: self.slots.clone(),
            epoch: self.epoch,
        }
    }

    /// Selects the news for a node: first what concerns that node, then what is new or urgent, then other members in
    /// turn. The turns make this anti-entropy: news that was lost is sent again.
    fn news(&mut self, to: NodeId, cx: &Cx<'_>) -> Option<News> {
        let (me, config) = (cx.me(), cx.config());
        let own = *self.table.find(me)?;
        let mut named = Vec::new();
        if self.concerns(to) {
            named.push(to);
        }

        let room = match self.style {
            Style::Redis => config.sections.max(self.table.members().len() / 10),
            Style::Swim => config.sections,
        };
        match self.style {
            // All suspected members are included, whatever the size of the message (`clusterSendPing`).
            Style::Redis => {
                let suspected = |member: &MemberView| member.status == MemberStatus::Suspect;
                named.extend(self.table.members_where(suspected).iter());
            }
            Style::Swim => named.extend(self.gossip.freshest(room, config.copies)),
        }

        // The rest of the message goes to all members in turn, so that each is mentioned sooner or later.
        let turns = self.table.members().len();
        for _ in 0..turns {
            if named.len() >= room {
                break;
            }
            self.gossip.turn = (self.gossip.turn + 1) % turns;
            let next = self.table.members()[self.gossip.turn].member;
            if next != to {
                named.push(next);
            }
        }

        named.retain(|member| *member != me);
        let mut others: Vec<MemberView> = Vec::new();
        for member in named {
            if others.iter().all(|other| other.member != member) {
                others.extend(self.table.find(member));
            }
        }
        Some(self.news_of(own, others))
    }

    /// Returns whether a node must hear what others believe about it: that it was removed or, in the style of SWIM,
    /// that it is suspected and has to refute that (Lifeguard §IV.C, the buddy system).
    fn concerns(&self, to: NodeId) -> bool {
        let Some(member) = self.table.find(to) else {
            return false;
        };
        match self.style {
            Style::Redis => member.status == MemberStatus::Removed,
            Style::Swim => member.status != MemberStatus::Alive,
        }
    }

    /// Adopts later lives of members. Opinions are merged afterwards, because each opinion is about a certain life.
    pub(super) fn merge_lives(&mut self, news: &News, cx: &mut Cx<'_>) {
        for text in [&news.own].into_iter().chain(&news.others) {
            let (member, life) = (text.member, Life::of(text));
            let known = self.table.find(member).map(Life::of);
            let comes_back = cx.has(MembershipBug::RemovedComesBack)
                && known.is_some_and(|known| known.removed && known.generation == life.generation);
            if comes_back || known.is_none_or(|known| known < life) {
                self.learn(member, life, cx);
            }
        }
    }

    /// Merges the opinions of another node about members in their present lives.
    pub(super) fn merge_opinions(&mut self, from: NodeId, news: &News, cx: &mut Cx<'_>) {
        if !self.is_member(cx) {
            return;
        }
        for text in [&news.own].into_iter().chain(&news.others) {
            let (member, life) = (text.member, Life::of(text));
            let is_present = self.table.find(member).map(Life::of) == Some(life) && !life.removed;
            match self.style {
                _ if !is_present => {}
                Style::Redis if member == cx.me() => {}
                Style::Redis => self.on_report(from, text, cx),
                Style::Swim => self.merge_belief(text, cx),
            }
        }
    }

    /// Records that a member has joined or was removed.
    pub(super) fn learn(&mut self, member: NodeId, life: Life, cx: &mut Cx<'_>) {
        if member == cx.me() {
            cx.note(if life.removed {
                probes::OWN_LIFE_ENDED
            } else {
                probes::OWN_LIFE_BEGAN
            });
            self.is_leaving = life.removed;
            self.take = None;
        }
        cx.write(Write::Life(member, life));
        self.table.begin(member, life, cx.config());
        self.gossip.update(member);
        self.contacts.begin(member);
        self.probing.forget(member, cx);
        self.complete_joins(member, life, cx);
    }
}
