// Package mqtt tests a weir process with real MQTT clients: paho for Go and Python, and mosquitto's. Its tests need the
// build tag integration; `make clients` runs them.
package mqtt
