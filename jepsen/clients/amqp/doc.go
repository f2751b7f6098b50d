// Package amqp tests a weir process with real AMQP clients: amqp091-go, pika and Celery. Its tests need the build tag
// integration; `make clients` runs them. With -peer HOST:PORT, those of behavior run against a RabbitMQ instead.
package amqp
