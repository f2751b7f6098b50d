// Package remoting is a small client of RocketMQ's remoting protocol, for tests and benchmarks that need no JVM.
package remoting
