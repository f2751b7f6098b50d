package roster

import (
	"errors"
	"hash/fnv"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// reportEvery is how long the coordinator holds a report if the members do not change. retryDelay is the pause after a
// report that has failed.
const reportEvery, retryDelay = 5 * time.Second, 250 * time.Millisecond

// Member is a consumer that is connected to this broker.
type Member struct {
	Group, Client string
	// Changed is called when the group's members have changed. It must not block.
	Changed func()
}

// link keeps a group's coordinator informed of the members that are connected to this broker. Service.mu guards it.
//
// Each link has a task, runLink, that sends the full list of members as a long poll, and calls their Changed when the
// response shows that the group has changed. Join and Leave interrupt the poll so that a new report goes out at once.
// Every report is complete, so a lost one, or a change of coordinator, is repaired by the next.
type link struct {
	members   []*Member
	interrupt func() // ends the report in progress, which is out of date
}

// Join adds a member. The coordinator learns of it in the background, or from Members.
func (s *Service) Join(m *Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.links[m.Group]
	if l == nil {
		l = &link{interrupt: func() {}}
		s.links[m.Group] = l
		s.h.Go(s.deps.Supervisor.Root, "remoting.report", func(sc *host.Scope) { s.runLink(sc, m.Group, l) })
	}
	l.members = append(l.members, m)
	l.interrupt()
}

// Leave undoes Join.
func (s *Service) Leave(m *Member) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.links[m.Group]; l != nil {
		l.members = slices.DeleteFunc(l.members, func(other *Member) bool { return other == m })
		l.interrupt()
	}
}

// Members reports this broker's members of a group, and returns the sorted client ids of all brokers'.
func (s *Service) Members(sc *host.Scope, group string) ([]string, error) {
	s.mu.Lock()
	r := s.newReport(group)
	s.mu.Unlock()
	got, err := s.call(sc, r)
	return got.members, err
}

// newReport lists this broker's members of a group, under the next report number. The caller holds s.mu.
func (s *Service) newReport(group string) *request {
	s.reports++
	r := &request{op: opReport, group: group, broker: s.deps.Member.NodeID}
	r.report = report{epoch: s.deps.Member.Epoch, number: s.reports}
	if l := s.links[group]; l != nil {
		for _, m := range l.members {
			r.report.members = append(r.report.members, m.Client)
		}
	}
	return r
}

// runLink is the task of a link. When the last member has left, it sends one report without members and ends. If that
// report is lost, the coordinator lets the previous one expire.
func (s *Service) runLink(sc *host.Scope, group string, l *link) {
	var known uint64
	for last := false; !last && sc.Err() == nil; {
		attempt, cancel := sc.Child(0)
		s.mu.Lock()
		r, members := s.newReport(group), slices.Clone(l.members)
		l.interrupt, last = cancel, len(members) == 0
		if last {
			delete(s.links, group)
		} else {
			r.known, r.wait = known, reportEvery
		}
		s.mu.Unlock()
		got, err := s.call(attempt, r)
		if err != nil {
			known = 0 // a member's own query may have failed too, so notify all members after the next success
			delay := retryDelay
			if errors.Is(err, ErrRefused) {
				delay = reportEvery
			}
			_ = s.h.Sleep(attempt, delay) // an interruption ends it
		} else if digest(got.members) != known {
			known = digest(got.members)
			for _, m := range members {
				m.Changed()
			}
		}
		cancel()
	}
}

// digest hashes a sorted list of members. A report carries the digest of the list that its broker knows.
func digest(members []string) uint64 {
	h := fnv.New64a()
	for _, m := range members {
		_, _ = h.Write(append([]byte(m), 0)) // it cannot fail
	}
	return h.Sum64() >> 1
}
