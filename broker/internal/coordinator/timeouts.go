package coordinator

import "time"

// ConsumerTimeouts returns the session timeout and heartbeat interval of consumer groups that do not override them.
func (gs *Groups) ConsumerTimeouts() (session, heartbeat time.Duration) {
	c := gs.settings.config()
	return c.ConsumerSession, c.ConsumerHeartbeat
}
