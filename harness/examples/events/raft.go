// Raft for Maelstrom's lin-kv workload, with a goroutine for each message and timers from the standard library.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const heartbeat = 100 * time.Millisecond

type object = map[string]any

type Command struct {
	Type                 string
	MsgID                int `json:"msg_id"`
	Key, Value, From, To int
}

type Entry struct {
	Term    int
	Client  string
	Command Command
}

type Body struct {
	Command
	NodeID                       string   `json:"node_id"`
	NodeIDs                      []string `json:"node_ids"`
	Term, Index, LogTerm, Commit int
	Entries                      []Entry
}

type Durable struct {
	Term     int
	VotedFor string
	Log      []Entry // after a placeholder at index 0
}

// The exported fields are the whole state of a node.
type Raft struct {
	Durable
	Role        string
	Commit      int
	Votes       map[string]bool
	Next, Match map[string]int
	Values      map[int]int

	lock  sync.Mutex
	timer *time.Timer
	name  string
	nodes []string
}

var file = filepath.Join(os.Getenv("TRIBUNAL_NODE_DIR"), "state.json")

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	check(err)
	return text
}

func emit(event string, fields object) {
	fields["tribunal"], fields["event"] = "raft/1", event
	fmt.Fprintf(os.Stderr, "%s\n", encode(fields))
}

func (r *Raft) send(to string, body object) {
	fmt.Printf("%s\n", encode(object{"src": r.name, "dest": to, "body": body}))
}

// persist survives a kill. Maelstrom programs have no power failures, so there is no fsync.
func (r *Raft) persist() {
	check(os.WriteFile(file+".new", encode(r.Durable), 0o644))
	check(os.Rename(file+".new", file))
}

// locked runs a step, and then prints the state for `tribunal explore`.
func (r *Raft) locked(step func()) {
	r.lock.Lock()
	defer r.lock.Unlock()
	step()
	if os.Getenv("TRIBUNAL_PRINT_STATE") != "" {
		fmt.Fprintf(os.Stderr, "tribunal-state: %s\n", encode(r))
	}
}

func (r *Raft) resetTimer() {
	if r.Role == "leader" {
		r.timer.Reset(heartbeat)
	} else {
		r.timer.Reset(3*heartbeat + time.Duration(rand.Int63n(int64(3*heartbeat))))
	}
}

func (r *Raft) become(role string) {
	r.Role, r.Votes, r.Next, r.Match = role, map[string]bool{}, map[string]int{}, map[string]int{}
	emit("role", object{"term": r.Term, "role": role})
	emit("commit-index", object{"term": r.Term, "index": r.Commit})
	r.resetTimer()
}

func (r *Raft) vote(candidate string) {
	r.VotedFor = candidate
	r.persist()
	emit("vote", object{"term": r.Term, "candidate": candidate})
}

func (r *Raft) store(index int, entry Entry) {
	r.Log = append(r.Log[:index], entry)
	r.persist()
	emit("append", object{"index": index, "term": entry.Term, "value": entry})
}

// contact sends a peer the entries that it lacks, or asks for its vote.
func (r *Raft) contact(peer string) {
	kind, next := "request_vote", len(r.Log)
	if r.Role == "leader" {
		kind, next = "append", r.Next[peer]
	}
	r.send(peer, object{"type": kind, "term": r.Term, "index": next - 1, "logTerm": r.Log[next-1].Term,
		"entries": r.Log[next:], "commit": r.Commit})
}

func (r *Raft) contactAll() {
	for _, node := range r.nodes {
		if node != r.name {
			r.contact(node)
		}
	}
}

func (r *Raft) onTimer() {
	if r.Role != "leader" {
		r.Term++
		r.become("candidate")
		r.vote(r.name)
	}
	r.contactAll()
	r.resetTimer()
}

func (r *Raft) commitUpTo(last int) {
	for r.Commit < last {
		r.Commit++
		emit("commit", object{"index": r.Commit})
		emit("commit-index", object{"term": r.Term, "index": r.Commit})

		entry := r.Log[r.Commit]
		command := entry.Command
		reply := object{"type": command.Type + "_ok", "in_reply_to": command.MsgID}
		switch value, exists := r.Values[command.Key]; {
		case command.Type == "write":
			r.Values[command.Key] = command.Value
		case !exists:
			reply["type"], reply["code"] = "error", 20
		case command.Type == "read":
			reply["value"] = value
		case value != command.From:
			reply["type"], reply["code"] = "error", 22
		default:
			r.Values[command.Key] = command.To
		}
		if r.Role == "leader" {
			r.send(entry.Client, reply)
		}
	}
}

func (r *Raft) onAppend(from string, m Body) {
	r.become("follower")
	if m.Index >= len(r.Log) || r.Log[m.Index].Term != m.LogTerm {
		r.send(from, object{"type": "rejected", "term": r.Term, "index": r.Commit})
		return
	}

	index := m.Index
	for _, entry := range m.Entries {
		if index++; index == len(r.Log) || r.Log[index].Term != entry.Term {
			r.store(index, entry)
		}
	}
	if m.Commit <= index {
		r.commitUpTo(m.Commit)
	}
	r.send(from, object{"type": "appended", "term": r.Term, "index": index})
}

// emitProgress leaves out `next_index`, because a rejection may lower it to the match index or below.
func (r *Raft) emitProgress(peer string) {
	emit("progress", object{"term": r.Term, "follower": peer, "match_index": r.Match[peer]})
}

func (r *Raft) onAppended(from string, index int) {
	r.Match[from], r.Next[from] = index, index+1
	r.emitProgress(from)
	copies := 1
	for _, match := range r.Match {
		if match >= index {
			copies++
		}
	}
	if 2*copies > len(r.nodes) && r.Log[index].Term == r.Term {
		r.commitUpTo(index)
	}
}

func (r *Raft) onPeer(from string, m Body) {
	if m.Term > r.Term {
		r.Term, r.VotedFor = m.Term, ""
		r.persist()
		r.become("follower")
	}

	last := len(r.Log) - 1
	isUpToDate := m.LogTerm > r.Log[last].Term || m.LogTerm == r.Log[last].Term && m.Index >= last
	switch {
	case m.Term < r.Term:
	case m.Type == "request_vote" && isUpToDate && (r.VotedFor == "" || r.VotedFor == from):
		r.vote(from)
		r.resetTimer()
		r.send(from, object{"type": "vote", "term": r.Term})
	case m.Type == "vote" && r.Role == "candidate":
		if r.Votes[from] = true; 2*(1+len(r.Votes)) > len(r.nodes) {
			r.become("leader")
			for _, node := range r.nodes {
				r.Next[node] = len(r.Log)
				r.emitProgress(node)
			}
		}
	case m.Type == "append":
		r.onAppend(from, m)
	case m.Type == "appended" && r.Role == "leader" && m.Index > r.Match[from]:
		r.onAppended(from, m.Index)
	case m.Type == "rejected" && r.Role == "leader" && m.Index+1 < r.Next[from]:
		r.Next[from] = m.Index + 1
		r.contact(from)
	}
}

func (r *Raft) handle(from string, m Body) {
	switch {
	case m.Type == "init":
		r.name, r.nodes = m.NodeID, m.NodeIDs
		if text, err := os.ReadFile(file); err == nil {
			check(json.Unmarshal(text, &r.Durable))
		}
		emit("configuration", object{"voters": r.nodes})
		r.timer = time.AfterFunc(time.Hour, func() { r.locked(r.onTimer) })
		r.become("follower")
		r.send(from, object{"type": "init_ok", "in_reply_to": m.MsgID})
	case m.Type != "read" && m.Type != "write" && m.Type != "cas":
		r.onPeer(from, m)
	case r.Role != "leader":
		r.send(from, object{"type": "error", "code": 11, "in_reply_to": m.MsgID})
	default:
		r.store(len(r.Log), Entry{r.Term, from, m.Command})
		r.contactAll()
	}
}

func main() {
	rand.Seed(time.Now().UnixNano())
	r := &Raft{Durable: Durable{Log: []Entry{{}}}, Values: map[int]int{}}
	for input := json.NewDecoder(bufio.NewReader(os.Stdin)); input.More(); {
		var message struct {
			Src  string
			Body Body
		}
		check(input.Decode(&message))
		go r.locked(func() { r.handle(message.Src, message.Body) })
	}
}
