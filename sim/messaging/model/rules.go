package model

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Rules are the circumstances of one program.
type Rules struct {
	Dialect
	// Prefix begins every name, so that several programs can share a namespace.
	Prefix string
	// Faults is set if only safety is judged. Otherwise every operation must get its exact result.
	Faults bool
	// Now returns the true time. Skew bounds how far the servers' clocks have been from it, and from each other.
	Now  func() time.Duration
	Skew func() time.Duration
	// Interrupted reports whether a broker that handled a message was lost meanwhile, or whether a call that carried the
	// message or its progress can have had an unknown outcome.
	Interrupted func(Handling) bool
}

// Handling is where and when brokers have worked on one message.
type Handling struct {
	// Holders are the queues from which a broker has moved it, and Targets those to which these moves have copied it.
	Holders, Targets []string
	Delayed          bool
	// ClientID is set instead for a delivery to an MQTT session. Broker is the address of its connection.
	ClientID, Broker string
	From, Until      time.Duration
}

// moveEnds is how long after the first delivery of a copy its source may take to store that the original is finished.
// The response to the copy and that write may each be six seconds late without failing.
const moveEnds = 15 * time.Second

// ErrInexact marks a result that differs from the exact one, as it also can if a server is slower than the program.
var ErrInexact = errors.New("the result is not exact")

// Inexact adds ErrInexact to an error, unless that is nil.
func Inexact(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrInexact, err)
}

// Dialect lists all that the model expects of weir and not of the server whose protocol it speaks. The zero value
// stands for RabbitMQ, ElasticMQ and mosquitto.
type Dialect struct {
	// DelayedExchange is the type x-delayed-message, for which RabbitMQ needs a plugin.
	DelayedExchange bool
	// ConsumerTimeout is x-consumer-timeout on a consumer. RabbitMQ takes it only from the queue.
	ConsumerTimeout bool
	// AtomicPolicies means that a queue gets all keys of a policy at once. RabbitMQ gives a classic queue its new length
	// limit before its new overflow, so the old overflow decides about the excess.
	AtomicPolicies bool
	// OperatorRedrive is the command weir queue redrive.
	OperatorRedrive bool
	// ReceiveAttempts is SQS's ReceiveRequestAttemptId. ElasticMQ counts a repetition as a receive, and fails with an
	// internal error if one of its messages was deleted.
	ReceiveAttempts bool
	// OneCopy means that overlapping MQTT subscriptions get one copy at their highest QoS. mosquitto sends one for each.
	OneCopy bool
}

// Weir returns weir's dialect.
func Weir() Dialect {
	return Dialect{
		DelayedExchange: true, ConsumerTimeout: true, AtomicPolicies: true,
		OperatorRedrive: true, ReceiveAttempts: true, OneCopy: true,
	}
}

// Kind names an operation.
type Kind string

// The operations that several protocols have.
const (
	DeclareQueue Kind = "declare-queue"
	Publish      Kind = "publish"
	Ack          Kind = "ack"
	Requeue      Kind = "requeue"
	Purge        Kind = "purge"
	Disconnect   Kind = "disconnect"
	Wait         Kind = "wait"
)

// Clients is the number of connections of an AMQP or MQTT program.
const Clients = 3

// Describe prints an operation or a result without its empty fields.
func Describe[T any](v T) string { return describe(reflect.ValueOf(v)) }

func describe(v reflect.Value) string {
	var parts []string
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Field(i); !field.IsZero() {
				parts = append(parts, v.Type().Field(i).Name+":"+describe(field))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			parts = append(parts, describe(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"
	default:
		return fmt.Sprint(v)
	}
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func oneIn(rng *rand.Rand, n int) bool { return rng.IntN(n) == 0 }

// find returns the first element that matches, or nil.
func find[T any](list []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i]
	}
	return nil
}

// filter returns a new slice of the elements that match.
func filter[T any](list []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !matches(v) })
}

// matchWords matches a topic against a pattern in which one stands for a word, and "#" for any number of words.
func matchWords(pattern, words []string, one string) bool {
	switch {
	case len(pattern) == 0:
		return len(words) == 0
	case pattern[0] == "#":
		return matchWords(pattern[1:], words, one) || len(words) > 0 && matchWords(pattern, words[1:], one)
	case len(words) == 0:
		return false
	}
	return (pattern[0] == one || pattern[0] == words[0]) && matchWords(pattern[1:], words[1:], one)
}
