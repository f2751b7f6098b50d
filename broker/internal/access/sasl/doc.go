// Package sasl is the server side of the SASL mechanisms PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER, and the
// stored form of SCRAM credentials. It knows nothing of Kafka's framing. Its errors never quote a client's message.
// An [Authenticator] is safe for concurrent use; each [Exchange] belongs to one task.
package sasl
