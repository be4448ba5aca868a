//! Answers clients. A node does so at once, from what it knows.

use super::disk::{Change, Write};
use super::request::{Ask, Object, Request};
use super::table::{Cell, Record, Stamp};
use super::{Cx, Gossip, GossipBug, probes};
use crate::contract::ClientId;
use crate::state_machine::{self, Output};

impl Gossip {
    pub(super) fn serve(
        &mut self,
        client: ClientId,
        sequence: u32,
        request: Request,
        cx: &mut Cx<'_>,
    ) {
        if let Ask::Read | Ask::FinalRead = request.ask {
            let table = &cx.durable().table;
            let value = match request.object {
                Object::Register(key) => table.register(key),
                Object::Counter(key) => table.count(key),
            };
            let value = value.map_or(
                state_machine::Object::Absent,
                state_machine::Object::Integer,
            );
            return cx.reply(client, sequence, Output::Value(value));
        }

        // Adding 5 twice would be wrong. So a change that is sent again gets its old answer, and is not made again.
        match cx.durable().sessions.get(&client) {
            Some((last, _)) if *last > sequence => return,
            Some((last, output)) if *last == sequence && !cx.has(GossipBug::RetriesMadeAgain) => {
                let output = output.clone();
                cx.note(probes::ANSWERED_FROM_SESSION);
                return cx.reply(client, sequence, output);
            }
            _ => {}
        }

        let (output, record) = self.change(request, cx);
        let change = record.map(|record| {
            // 1. n1 deletes `x` and keeps no record of that.
            // 2. n2 still has `x`, and sends it back as something new.
            if record.is_tombstone() && cx.has(GossipBug::NoTombstone) {
                Change::Drop(record.cell, record.stamp)
            } else {
                Change::Put(record)
            }
        });
        let write = Write::Serve {
            number: cx.durable().served + 1,
            client,
            sequence,
            output: output.clone(),
            change,
        };
        cx.write_unless(GossipBug::OwnWritesNotDurable, write);
        if let Some(Change::Put(record)) = change {
            self.becomes_hot(&record, None, cx);
        }
        cx.reply(client, sequence, output);
    }

    /// Carries out a client's change. Returns the answer, and the record that the change makes.
    fn change(&mut self, request: Request, cx: &mut Cx<'_>) -> (Output, Option<Record>) {
        let cell = match request.object {
            Object::Register(key) => Cell::register(key),
            Object::Counter(key) => Cell::share(key, cx.me()),
        };
        let before = cx.durable().table.at(cell).and_then(|record| record.value);
        let value = match request.ask {
            Ask::Cas(old, _) if before != Some(old) => {
                cx.note(probes::CAS_MISMATCH);
                return (Output::Mismatch, None);
            }
            Ask::Write(value) | Ask::Cas(_, value) => Some(value),
            Ask::Add(amount) => Some(before.unwrap_or_default() + amount),
            Ask::Delete | Ask::Read | Ask::FinalRead => None,
        };
        self.clock = cx.next_after(self.clock);
        let stamp = Stamp {
            time: self.clock,
            author: cx.me(),
        };
        let record = Record { cell, stamp, value };

        // If the clock is right, a new record is newer than all others here.
        let newest = cx
            .durable()
            .table
            .stamp_at(cell)
            .is_none_or(|mine| mine < stamp);
        cx.assert(newest, "the clock is not behind any stored record");
        (Output::Done, newest.then_some(record))
    }

    /// Moves the clock ahead of a stamp that was received, so that later writes are newer (Lamport, CACM 1978).
    pub(super) fn hear_time(&mut self, stamp: Stamp, cx: &Cx<'_>) {
        if !cx.has(GossipBug::ClockHearsNothing) {
            self.clock = self.clock.max(stamp.time);
        }
    }
}
