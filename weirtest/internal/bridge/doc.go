// Package bridge connects ordinary Go code in a testing/synctest bubble to the machines of a simulated world.
//
// The two have different clocks and different schedulers, so they take turns. One goroutine of the bubble, the driver,
// calls [Bridge.Step] in a loop. A step lets the application run until its next request or the world's next event, and
// waits until every other goroutine is blocked. It then advances the world to the bubble's time, hands it the requests,
// and delivers its results one by one. The world therefore never sees an application that is halfway through a
// reaction.
//
// The application's machines can dial the world's listeners and each other's, and [ServeTLS] ends TLS in front of a
// connection.
//
// The package knows nothing of brokers and injects no faults by itself.
//
// Concurrency: the world belongs to the driver. Each function says whether the application may call it.
package bridge
