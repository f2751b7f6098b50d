// Package clitest holds what the tests of the command packages share. Only tests import it. It imports no package that
// defines commands, so each test binary links only the commands that it runs.
//
// # Files
//
//	cli.go               running commands in the test's process
//	node.go              a node in the test's process, and Kafka clients of it
//	http.go              requests to the HTTP port and the console
//	monitoring.go        the queries of the dashboard and the alert rules
//	secrets.go, text.go  secret files, TLS flags, and matching output
//
// Concurrency: parallel tests may use everything but InNewDirectory.
package clitest
