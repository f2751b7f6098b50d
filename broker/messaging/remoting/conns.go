package remoting

import (
	"maps"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// connSet is the open connections of a broker.
type connSet struct {
	mu       host.Mutex
	added    int64
	byNumber map[int64]*conn
}

func newConnSet(h host.Host) *connSet {
	s := &connSet{byNumber: map[int64]*conn{}}
	s.mu.Init(h)
	return s
}

// add adds a connection until remove is called.
func (s *connSet) add(c *conn) (remove func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.added++
	number := s.added
	s.byNumber[number] = c
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.byNumber, number)
	}
}

// visit calls fn for each connection, the oldest first, with conn.mu held.
func (s *connSet) visit(fn func(*conn)) {
	var conns []*conn
	s.mu.Lock()
	for _, number := range slices.Sorted(maps.Keys(s.byNumber)) {
		conns = append(conns, s.byNumber[number])
	}
	s.mu.Unlock()
	for _, c := range conns {
		c.mu.Lock()
		fn(c)
		c.mu.Unlock()
	}
}

// visitGroup is visit for the consumers of one group.
func (s *connSet) visitGroup(name string, fn func(*consumer)) {
	s.visit(func(c *conn) {
		if g := c.groups[name]; g != nil {
			fn(g)
		}
	})
}
