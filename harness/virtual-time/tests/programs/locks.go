// Locks and unlocks in the usual ways. A test knows the numbers of these lines.
package main

import "sync"

type server struct {
	mutex sync.Mutex
	table sync.RWMutex
	term  int
}

//go:noinline
func (s *server) put() {
	s.mutex.Lock()
	term := s.term
	s.mutex.Unlock()
	if term > 0 {
		s.mutex.Lock()
		s.term++
		s.mutex.Unlock()
	}

	s.table.RLock()
	s.table.RUnlock()
	s.table.Lock()
	s.table.Unlock()
}

func main() { new(server).put() }
