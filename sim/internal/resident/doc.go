// Package resident has the applications that stay connected to a simulated cluster while something happens to it.
//
// An application is a producer and a consumer of one [Protocol], on their own topic or queue. A [Flow] decides when the
// producer sends, and is told what becomes of each message. [App] is the flow of the lasting cuts, which sends at a
// steady pace; the small worlds have one of their own.
//
// The clients are no cleverer than real ones with default settings: they keep a connection until the broker closes it
// or a request times out, and Kafka's refresh their metadata only when Java and librdkafka would. So a broker that can
// neither serve a client nor sends it away stalls that application.
package resident
