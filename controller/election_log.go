package controller

import (
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/internal/host"
)

// electionLog logs the changes of leader that one controller sees. Campaigns that elect nobody add no lines, so a
// controller without a quorum does not fill its log. Only the raft task uses it.
type electionLog struct {
	leader api.Hint  // as last logged; Member is 0 while there is none
	lostAt host.Time // 0 before the first leader
	reason string    // why this member has forgotten the leader ahead of the election timeout, until that is logged
}

// isNews reports whether note would log anything.
func (e *electionLog) isNews(leader, term uint64) bool {
	return leader != e.leader.Member || leader != 0 && term != e.leader.Term
}

// note logs that the leader has changed to next, as seen by the member self.
func (e *electionLog) note(h host.Host, self uint64, next api.Hint) {
	was, early := e.leader, e.reason
	e.leader = next
	e.reason = ""
	if was.Member != 0 {
		e.lostAt = h.Now()
		reason := "it has been silent for an election timeout"
		if early != "" {
			reason = early
		} else if next.Term > was.Term {
			reason = "a controller has called an election"
		} else if was.Member == self {
			reason = "this node no longer reaches a quorum"
		}
		h.Log().Warn("controller leader lost", "leader", was.Node, "term", was.Term, "reason", reason)
	}
	if next.Member == 0 {
		return
	}
	log := h.Log().With("leader", next.Node, "term", next.Term)
	if e.lostAt != 0 {
		log = log.With("after", h.Now().Sub(e.lostAt).Round(time.Millisecond))
	}
	log.Info("controller leader elected")
}
