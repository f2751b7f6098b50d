package amqp

// endsHarmlessly is the answer to frontend.Conn.MoveWhenSettled. An exclusive queue, a consumer whose queue may go with
// it, and a message in either direction that nobody confirms pin the connection instead. c.mu is held.
func (c *conn) endsHarmlessly() bool {
	if c.storingBytes > 0 || len(c.out.frames) > 0 {
		return false
	}
	for _, ch := range c.channels {
		// The end would roll a transaction back, requeue deliveries, or leave a stored message without its confirm.
		if ch.transactional || ch.window.open > 0 || len(ch.confirms.outcomes) > 0 {
			return false
		}
	}
	return true
}
