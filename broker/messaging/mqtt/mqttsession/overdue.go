package mqttsession

import "github.com/weirmq/weir/internal/stamp"

// Overdue returns up to limit Expire commands for the sessions that Expirations leaves out only because a wall clock
// was ahead when they went offline. It looks at every offline session. Pass each command to Postdate.
func (st *Store) Overdue(now stamp.Now, limit int) (commands []*Command) {
	st.due.AscendGreaterOrEqual(deadline{at: now.Wall + 1}, func(d deadline) bool {
		if st.sessions[d.client].isOverdue(now) && len(commands) < limit {
			commands = append(commands, &Command{Kind: Expire, Client: d.client})
		}
		return true
	})
	return commands
}

// Postdate gives an Expire command the time that an overdue session waits for. No Connect of its client may be logged
// and not executed yet, or the command could end the session's next time offline early.
func (st *Store) Postdate(c *Command, now stamp.Now) {
	if s := st.sessions[c.Client]; s != nil && s.Holder == (Holder{}) && s.isOverdue(now) {
		c.Now = max(c.Now, s.dueAt())
	}
}

func (s *Session) isOverdue(now stamp.Now) bool {
	ahead := s.OfflineAt - s.offline.Correct(now, s.OfflineAt)
	return s.dueAt()-ahead <= now.Wall
}
