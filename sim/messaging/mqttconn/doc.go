// Package mqttconn builds the MQTT packets that a client sends and reads those that a server sends, for tests and
// simulated clients. It follows the specification and shares no code with the broker, so that a mistake in the
// broker's codec cannot cancel itself out.
//
// It does not retry or judge a response; see package clientconn. Nor does it check what it encodes, because a test may
// want to send an invalid packet. One task uses a [Conn].
package mqttconn
