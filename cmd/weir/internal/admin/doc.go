// Package admin holds the commands that work on a running server or cluster. They are clients: most speak the Kafka
// protocol and are subject to ACLs, while weir cluster and weir broker call the controllers on the cluster port.
//
// # Files
//
//	commands.go                the list of commands
//	topic*.go, group*.go       weir topic and weir group
//	produce*.go, consume*.go   weir produce and weir consume
//	user*.go, acl.go           weir user and weir acl
//	quota.go, tenant.go        weir quota and weir tenant
//	bill*.go                   weir bill, the usage and charges of tenants
//	cluster*.go                weir cluster
//	broker*.go                 weir broker and weir config
//	standalone.go              weir cluster and weir broker beside a standalone server, over HTTP
//	queue*.go                  weir queue, weir exchange and weir vhost
//	suggest.go                 the nearest topic or setting to a mistyped one
//
// The tests run these commands against a node in their own process. The tests of upgrades, in package main, call the
// exported functions besides Commands.
//
// Concurrency: a command value runs once, and shares no state with other commands.
package admin
