// Package mqttproto is the server's side of the MQTT 3.1.1 and 5 wire formats: packets, topic filters and the WebSocket
// transport. It keeps no session state and does no I/O of its own.
//
// A decoded packet refers to the bytes that it was decoded from. Decoding allocates at most in proportion to them, and
// the lists in a packet have at most [ListMax] elements.
package mqttproto
