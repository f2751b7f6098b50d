// Package clientprops reads the properties file of a Kafka client, in the spelling of the Java client or of librdkafka,
// and turns its TLS and SASL settings into the options of a franz-go client.
//
// A security setting is either honoured or refused. Settings that only tune a producer or a consumer are listed as
// unused. An error names the line and the key, and never quotes a value that may be a secret.
package clientprops
