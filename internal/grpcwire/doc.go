// Package grpcwire is the seam between the broker's gRPC protocols and their transport. The broker admits connections,
// and authenticates, sizes and decodes each message; a [Transport] only separates the calls of a connection. Package
// h2grpc does that with net/http, which cannot run in the simulator, and package simgrpc stands in for it there.
package grpcwire
