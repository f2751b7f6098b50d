// Package manage defines the requests with which the CLI and the console inspect and change what Kafka has no API for:
// connections, MQTT sessions, queues, exchanges, a tenant's usage, deleted topics and backups. See
// docs/internals/format/manage.md.
package manage
