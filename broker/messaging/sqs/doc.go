// Package sqs serves queues to the clients of Amazon SQS and of Alibaba MNS.
//
// The two protocols share everything but their encoding:
//
//	conn.go, call.go   a connection: deadlines, memory, and the end of a long poll
//	signature.go       access keys, on listeners that require a login
//	json*.go, mns*.go  each protocol's requests, limits and responses
//	query*.go          SQS's older encoding of the requests in json*.go
//	operations.go      sending, receiving and settling, on package bus
//	message.go         messages as records, and receipt handles
//	errors.go          each refusal in both protocols' terms
//
// The package keeps no durable state, so any broker serves any request. HTTP itself is behind an httpwire.Framing, so
// all of it runs in the simulator.
package sqs
