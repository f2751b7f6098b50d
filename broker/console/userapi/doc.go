// Package userapi serves the part of the web console that acts as a weir user: logins, records, descriptions and
// changes.
//
// It authorizes nothing itself. Each HTTP request gets a Kafka client whose requests a [Relay] hands to the brokers as
// those of the user, from the browser's address (ADR 0029). This package decides only who the user is.
//
// An [API] is safe for concurrent use.
package userapi
