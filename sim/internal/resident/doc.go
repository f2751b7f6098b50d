// Package resident has the applications that stay connected to a simulated cluster while a lasting fault begins.
//
// Each [App] is a producer and a consumer of one protocol, on their own topic or queue. It counts as served while new
// messages make the round trip. Its clients are no cleverer than real ones with default settings: they keep a
// connection until the broker closes it or a request times out, and Kafka's refresh their metadata only when Java and
// librdkafka would. So a broker that can neither serve a client nor sends it away stalls that App.
package resident
