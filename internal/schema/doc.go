// Package schema converts between JSON and the keys and values that Confluent's serializers write: Avro, Protobuf and
// JSON Schema. It reads the schemas from a registry with Confluent's HTTP API, and never writes to the registry.
//
// A field names its schema by a prefix of a zero byte and a 4-byte id, or by a record header with an id or a GUID. With
// Protobuf, the indexes of the message within its file follow.
//
// Anyone who may produce chooses the bytes and the ids, so the work that they cause is bounded: the size of a field,
// the memory to which it expands, the cache of schemas, and the time spent on a registry that does not respond.
//
// A [Registry] and an [Encoder] are safe for concurrent use.
package schema
