// Package mqttconn builds the MQTT packets that a client sends and reads those that a server sends, for tests and
// simulated clients. It follows the specification and shares no code with the broker, so that a mistake in the
// broker's codec cannot cancel itself out.
//
// The package does not dial, set deadlines, retry or judge a response, because those choices are what distinguishes
// its callers. It keeps no state, and does not check what it encodes: a test may want to send an invalid packet.
package mqttconn
