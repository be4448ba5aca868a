// Paxos in each slot of a log, for Maelstrom's lin-kv workload. Every node proposes its own clients' requests. There
// are no timers: a proposal that gets stuck is replaced by the next request.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log"
	"os"
)

type fields map[string]any

func emit(event string, f fields) {
	f["tribunal"], f["event"] = "paxos/1", event
	json.NewEncoder(os.Stderr).Encode(f)
}

type body struct {
	Type                 string
	MsgID                int      `json:"msg_id"`
	NodeID               string   `json:"node_id"`
	NodeIDs              []string `json:"node_ids"`
	Key, Value, From, To int
	Slot, Ballot, Voted  int
	Command              string
}

// What an acceptor stores for a slot.
type record struct {
	Slot, Promised, Voted int
	Command               string
}

// The proposal of this node for the first slot that it has not applied.
type proposal struct {
	ballot, voted     int
	command           string
	promises, accepts map[string]bool
}

var (
	me, pending string
	nodes       []string
	journal     *os.File
	current     proposal
	applied     int
	records     = map[int]record{}
	chosen      = map[int]string{}
	values      = map[int]int{}
)

func send(to string, message fields) {
	json.NewEncoder(os.Stdout).Encode(fields{"src": me, "dest": to, "body": message})
}

func broadcast(message fields) {
	for _, node := range nodes {
		send(node, message)
	}
}

// count adds a node to a set, and reports whether that has just made it a majority.
func count(set map[string]bool, node string) bool {
	isNew := !set[node]
	set[node] = true
	return isNew && len(set) == len(nodes)/2+1
}

func load() {
	path := os.Getenv("TRIBUNAL_NODE_DIR") + "/journal"
	content, _ := os.ReadFile(path)
	for r, lines := (record{}), json.NewDecoder(bytes.NewReader(content)); lines.Decode(&r) == nil; {
		records[r.Slot] = r
	}
	journal, _ = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	emit("configuration", fields{"voters": nodes})
	emit("snapshot", fields{"slot": 0})
}

// store survives a kill. Maelstrom programs have no power failures, so there is no fsync.
func store(r record) {
	records[r.Slot] = r
	if err := json.NewEncoder(journal).Encode(r); err != nil {
		log.Fatal(err)
	}
}

func promise(slot, ballot int) {
	store(record{slot, ballot, records[slot].Voted, records[slot].Command})
	emit("promise", fields{"slot": slot, "ballot": ballot})
}

func propose() {
	ballot := records[applied+1].Promised + 1
	for nodes[ballot%len(nodes)] != me {
		ballot++
	}
	promise(applied+1, ballot)
	current = proposal{ballot, 0, pending, map[string]bool{}, map[string]bool{}}
	broadcast(fields{"type": "prepare", "slot": applied + 1, "ballot": ballot})
}

func learn(slot int, command string) {
	chosen[slot] = command
	emit("learn", fields{"slot": slot, "value": command})
	for chosen[applied+1] != "" {
		applied++
		current = proposal{}
		apply(applied)
	}
	emit("commit-index", fields{"slot": applied})
	if pending != "" && current.ballot == 0 {
		propose()
	}
}

func apply(slot int) {
	emit("apply", fields{"slot": slot, "value": chosen[slot]})
	var kind, client string
	var key, expected, next, request int
	fmt.Sscan(chosen[slot], &kind, &key, &expected, &next, &client, &request)

	reply := fields{"type": kind + "_ok", "in_reply_to": request}
	switch value, exists := values[key]; {
	case kind != "write" && !exists:
		reply["type"], reply["code"] = "error", 20
	case kind == "read":
		reply["value"] = value
	case kind == "cas" && value != expected:
		reply["type"], reply["code"] = "error", 22
	default:
		values[key] = next
	}
	if chosen[slot] == pending {
		pending = ""
		send(client, reply)
	}
}

func handle(from string, m body) {
	r, isCurrent := records[m.Slot], m.Slot == applied+1 && m.Ballot == current.ballot
	switch {
	case m.Type == "init":
		me, nodes = m.NodeID, m.NodeIDs
		load()
		send(from, fields{"type": "init_ok", "in_reply_to": m.MsgID})
	case m.Type == "read" || m.Type == "write" || m.Type == "cas":
		pending = fmt.Sprintf("%s %d %d %d %s %d", m.Type, m.Key, m.From, m.To+m.Value, from, m.MsgID)
		propose()
	case m.Type == "prepare" && chosen[m.Slot] != "":
		send(from, fields{"type": "chosen", "slot": m.Slot, "command": chosen[m.Slot]})
	case m.Type == "prepare" && m.Ballot >= r.Promised:
		promise(m.Slot, m.Ballot)
		send(from, fields{"type": "promise", "slot": m.Slot, "ballot": m.Ballot, "voted": r.Voted, "command": r.Command})
	case m.Type == "promise" && isCurrent && len(current.promises) <= len(nodes)/2:
		if m.Voted > current.voted {
			current.voted, current.command = m.Voted, m.Command
		}
		if count(current.promises, from) {
			broadcast(fields{"type": "accept", "slot": m.Slot, "ballot": m.Ballot, "command": current.command})
		}
	case m.Type == "accept" && m.Ballot >= r.Promised:
		store(record{m.Slot, m.Ballot, m.Ballot, m.Command})
		emit("accept", fields{"slot": m.Slot, "ballot": m.Ballot, "value": m.Command})
		send(from, fields{"type": "accepted", "slot": m.Slot, "ballot": m.Ballot})
	case m.Type == "accepted" && isCurrent && count(current.accepts, from):
		broadcast(fields{"type": "chosen", "slot": m.Slot, "command": current.command})
	case m.Type == "chosen" && chosen[m.Slot] == "":
		learn(m.Slot, m.Command)
	}
}

func main() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var message struct {
			Src  string
			Body body
		}
		if err := input.Decode(&message); err != nil {
			log.Fatal(err)
		}
		handle(message.Src, message.Body)
	}
}
