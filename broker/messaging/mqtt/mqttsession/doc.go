// Package mqttsession is the state machine of one partition of MQTT sessions, without I/O or clocks. Its log consists
// of [Command]s, and a [Store] executes each once it is durable. docs/internals/format/mqtt.md describes the encoding.
//
//	absent ──Connect──▶ held ──Disconnect──▶ offline ──Expire──▶ absent
//	                     ▲ │ Update             │
//	                     └─┴──────Connect───────┘
//
// A session holds no messages for its client, only positions in the message log. What it publishes on the client's
// behalf, which is its will and messages of QoS 2, enters the store's outbox in the command that decides it.
//
// The caller has three obligations:
//
//  1. It logs a Connect at most once for each time that its connection asked, so that a late copy cannot take the
//     session from a newer connection. Every other command may be repeated or delayed.
//  2. A connection has one Update in flight, and repeats it unchanged.
//  3. It appends the outbox only as the batch that [Store.Sealed] describes, with that batch's producer.
package mqttsession
