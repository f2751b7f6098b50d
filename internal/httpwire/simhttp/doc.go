// Package simhttp is the httpwire.Framing of the simulator, with its client. It is not HTTP: a head is one line of
// JSON, and the body follows it. It trusts its peer and has no limits, so it serves no real client. Any number of
// connections may share a Framing; a Client belongs to one task.
package simhttp
