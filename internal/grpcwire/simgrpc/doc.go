// Package simgrpc is the grpcwire.Transport of the simulator, with its client. It is not HTTP/2: a connection has one
// call at a time, whose request and response are each one line of JSON. So a connection belongs to one task at
// either end, and a Transport serves any number of them.
package simgrpc
