// A set on three nodes. A leader sends the whole set to its peers, and one acknowledgement makes a majority.
//
// A leader unlocks after it has checked its role. With the bug `stale-term`, it does not check that again. With
// `stale-set`, it goes on with the set that it saw then. No system call is made under that lock, because goroutines
// would wait for it, and so open the window without a hold.
//
// Usage: term INDEX ADDRESS,... BUG      Clients use TCP and peers use UDP, on the same port.
package main

import (
	"encoding/json"
	"math/big"
	"math/rand"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	heartbeat       = 100 * time.Millisecond
	electionTimeout = 300 * time.Millisecond // The timeout is random, between this and twice this.
	requestTimeout  = 2 * time.Second
)

// A Version of the set has a bit for each element.
type Version struct {
	Term, Number int
	Elements     *big.Int
}

// State is what a node stores, and what it sends.
type State struct {
	Term    int
	Version Version
}

type Message struct {
	Kind string
	State
}

type Letter struct {
	message  Message
	receiver net.Addr
}

type Server struct {
	index  int
	peers  []net.Addr
	bug    string
	socket net.PacketConn
	file   *os.File

	flushing sync.Mutex

	mutex sync.Mutex
	State
	role     string
	deadline time.Time
	waiting  map[int]chan struct{} // By the number of the version.
	outbox   []Letter
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// propose replicates a new version. It returns no channel unless this node leads.
func (s *Server) propose(element *int) (*big.Int, chan struct{}) {
	s.mutex.Lock()
	isLeader, elements := s.role == "leader", s.Version.Elements
	s.mutex.Unlock() // The race begins here.
	if !isLeader {
		return nil, nil
	}

	s.mutex.Lock() // The race ends here.
	defer s.mutex.Unlock()
	if s.bug != "stale-term" && s.role != "leader" {
		return nil, nil
	}
	if s.bug != "stale-set" {
		elements = s.Version.Elements
	}

	if element != nil {
		elements = new(big.Int).SetBit(elements, *element, 1)
	}
	s.Version = Version{s.Term, s.Version.Number + 1, elements}
	s.broadcast("store")

	done := make(chan struct{})
	s.waiting[s.Version.Number] = done
	return elements, done
}

func (s *Server) receive(message Message, sender net.Addr) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if message.Term > s.Term {
		s.enter(message.Term, "follower")
	}
	if message.Term < s.Term {
		return
	}

	switch {
	case message.Kind == "prepare":
		s.send(Message{"promise", s.State}, sender)
	case message.Kind == "promise" && s.role == "candidate":
		s.adopt(message.Version)
		s.role, s.Version.Term = "leader", s.Term
		s.broadcast("store")
	case message.Kind == "store" && s.role == "follower":
		s.resetTimer()
		s.adopt(message.Version)
		s.send(Message{"stored", message.State}, sender)
	case message.Kind == "stored":
		for number, done := range s.waiting {
			if number <= message.Version.Number {
				close(done)
				delete(s.waiting, number)
			}
		}
	}
}

func (s *Server) tick() {
	s.mutex.Lock()
	defer s.mutex.Unlock()

	if s.role == "leader" {
		s.broadcast("store")
	} else if time.Now().After(s.deadline) {
		// No two nodes campaign in the same term.
		nodes := len(s.peers) + 1
		s.enter((s.Term/nodes+1)*nodes+s.index, "candidate")
		s.broadcast("prepare")
	}
}

func (s *Server) enter(term int, role string) {
	s.Term, s.role, s.waiting = term, role, map[int]chan struct{}{}
	s.resetTimer()
}

func (s *Server) resetTimer() {
	s.deadline = time.Now().Add(electionTimeout + time.Duration(rand.Int63n(int64(electionTimeout))))
}

func (s *Server) adopt(other Version) {
	if other.Term > s.Version.Term || other.Term == s.Version.Term && other.Number > s.Version.Number {
		s.Version = other
	}
}

func (s *Server) broadcast(kind string) {
	for _, peer := range s.peers {
		s.send(Message{kind, s.State}, peer)
	}
}

func (s *Server) send(message Message, peer net.Addr) {
	s.outbox = append(s.outbox, Letter{message, peer})
}

// flush stores the state, and then sends the outbox. The state survives a kill, but not a power failure.
func (s *Server) flush() {
	s.flushing.Lock()
	defer s.flushing.Unlock()

	s.mutex.Lock()
	state, outbox := s.State, s.outbox
	s.outbox = nil
	s.mutex.Unlock()

	if len(outbox) > 0 {
		must(s.file.WriteAt(must(json.Marshal(state)), 0))
	}
	for _, letter := range outbox {
		s.socket.WriteTo(must(json.Marshal(letter.message)), letter.receiver)
	}
}

func (s *Server) listenToPeers() {
	buffer := make([]byte, 1<<16)
	for {
		var message Message
		if size, sender, err := s.socket.ReadFrom(buffer); err == nil && json.Unmarshal(buffer[:size], &message) == nil {
			s.receive(message, sender)
			s.flush()
		}
	}
}

// answer performs `{"add": 3}`, or a read for `{}`.
func (s *Server) answer(client net.Conn) {
	defer client.Close()
	var request struct{ Add *int }
	if json.NewDecoder(client).Decode(&request) != nil {
		return
	}

	elements, done := s.propose(request.Add)
	if done == nil {
		json.NewEncoder(client).Encode(map[string]any{"error": "not the leader"})
		return
	}
	s.flush()

	list := []int{}
	for bit := 0; request.Add == nil && bit < elements.BitLen(); bit++ {
		if elements.Bit(bit) == 1 {
			list = append(list, bit)
		}
	}
	select {
	case <-done:
		json.NewEncoder(client).Encode(map[string]any{"ok": true, "elements": list})
	case <-time.After(requestTimeout):
	}
}

func main() {
	index, addresses := must(strconv.Atoi(os.Args[1])), strings.Split(os.Args[2], ",")
	s := &Server{index: index, bug: os.Args[3], socket: must(net.ListenPacket("udp", addresses[index]))}
	for peer, address := range addresses {
		if peer != index {
			s.peers = append(s.peers, must(net.ResolveUDPAddr("udp", address)))
		}
	}

	// The file is empty at the first start.
	s.file, s.Version.Elements = must(os.OpenFile("state", os.O_RDWR|os.O_CREATE, 0o600)), new(big.Int)
	json.NewDecoder(s.file).Decode(&s.State)
	rand.Seed(time.Now().UnixNano() + int64(index))
	s.enter(s.Term, "follower")

	go s.listenToPeers()
	go func() {
		for range time.Tick(heartbeat) {
			s.tick()
			s.flush()
		}
	}()

	listener := must(net.Listen("tcp", addresses[index]))
	for {
		go s.answer(must(listener.Accept()))
	}
}
