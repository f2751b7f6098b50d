// Package tunnel carries client connections from an entry broker to a target broker in another zone. Bytes that hold
// records travel through relay objects in the store, and all others over rpc. It knows no client protocol.
//
// A Mux is one broker epoch's end of all its links. A Link joins an entry and a target for one route, and carries a
// Stream for each client connection. docs/internals/format/tunnel.md describes the messages.
//
// # Invariants
//
//   - A stream delivers a prefix of what was written to it, in order and once (rule 99).
//   - A link that has been silent for too long delivers nothing more (rule 100).
//   - A target serves one link for each zone, that of the newest route (rule 101).
//   - The sender keeps every byte until the receiver has confirmed it (rule 102).
//   - No byte is sent without credit (rule 103).
//
// # Concurrency
//
// Mux.mu guards the state of the mux, its links and their streams. It is never held across I/O.
package tunnel
