// Package nethttp is the httpwire.Framing of HTTP/1.1, which net/http parses. It is no server: it starts no task and
// sets no deadline, and it has neither HTTP/2 nor TLS. A Framing has no state, so any number of connections may share
// one. Only programs import it, because net/http cannot run in the simulator.
package nethttp
