// Package apppage makes the page of a user's failed test, for weirtest.SimulateApp and for `weir dev run`.
//
// An application's records carry no mark of the simulator, so a [Tap] keeps the bytes of its connections. Only after a
// failure does [Draw] decode them, as far as they are Kafka's protocol. Records with the same topic, key and value
// count as one record, which is how a retry that stores a second copy becomes visible. [Explain] then adds the test's
// own timeline, which the parent process has even if the seed's process has crashed.
//
// Concurrency: any goroutine may use a Tap and its connections.
package apppage
