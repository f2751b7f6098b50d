// Package frontend is what the servers of all client protocols share: listeners, one connection limit, one budget of
// request memory, and one shutdown.
//
// A protocol implements [Frontend]. In Listen it passes its listeners to [Gateway.Bind], with a function that serves
// one [Conn] in a task of its own. The [Gateway] accepts connections once the broker serves. When the broker stops, it
// ends their reading, gives the requests in progress two seconds, and closes what is left. A broker that is cut
// off from its cluster calls [Gateway.Suspend], which sends all clients to other brokers.
package frontend
