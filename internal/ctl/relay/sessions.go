package relay

import (
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"
)

// ticketTTL is how long an unused link works.
const ticketTTL = 2 * time.Minute

// digest is the hash of a ticket or a key. Comparing hashes reveals nothing through timing.
type digest [sha256.Size]byte

func digestOf(text string) digest { return sha256.Sum256([]byte(text)) }

// sessions has the keys of the tabs that are signed in, and the one ticket that can add another.
type sessions struct {
	mu           sync.Mutex
	ticket       digest
	ticketExpiry time.Time
	keys         map[digest]bool
}

func newSessions() *sessions { return &sessions{keys: map[digest]bool{}} }

func (s *sessions) newTicket() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	ticket := rand.Text()
	s.ticket = digestOf(ticket)
	s.ticketExpiry = time.Now().Add(ticketTTL)
	return ticket
}

// redeem uses the ticket up, and returns the key of a new session.
func (s *sessions) redeem(ticket string) (key string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if digestOf(ticket) != s.ticket || time.Now().After(s.ticketExpiry) {
		return "", false
	}
	s.ticketExpiry = time.Time{}
	key = rand.Text()
	s.keys[digestOf(key)] = true
	return key, true
}

func (s *sessions) has(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys[digestOf(key)]
}

func (s *sessions) remove(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.keys, digestOf(key))
}
