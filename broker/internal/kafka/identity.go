package kafka

import "strings"

const anonymousPrincipal = "User:ANONYMOUS"

// identity says who sent a request, and to which listener. It is immutable: authentication replaces the connection's
// identity, and each request keeps the one that it was read under.
type identity struct {
	principal string
	ip        string
	listener  string
}

// identify sets the identity of a new connection. Its first read has succeeded, so a TLS handshake is complete.
func (c *conn) identify() {
	peer := c.nc.Peer()
	ip := peer.Addr[:max(strings.LastIndexByte(peer.Addr, ':'), 0)]
	c.identity = &identity{anonymousPrincipal, strings.Trim(ip, "[]"), c.listener.Name}
	if peer.Name != "" && !c.usesSASL() {
		c.identity.principal = "User:" + peer.Name
	}
}

// principal returns the authenticated principal of the request's connection, such as "User:alice".
func (c *call) principal() string {
	if c.identity == nil {
		return anonymousPrincipal
	}
	return c.identity.principal
}

// clientIP returns the client's IP address, without a port or brackets.
func (c *call) clientIP() string {
	if c.identity == nil {
		return ""
	}
	return c.identity.ip
}

func (c *call) listenerName() string {
	if c.identity == nil {
		return ""
	}
	return c.identity.listener
}
