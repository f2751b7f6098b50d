// Package schematest gives tests a schema registry that can only be read, and records from Confluent's serializers.
// samples.py has written the records and their schemas.
package schematest
