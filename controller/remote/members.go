package remote

import "slices"

// Controllers returns the addresses of the controllers as last reported by one of them, or nil before that.
func (c *Client) Controllers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.who.members)
}
