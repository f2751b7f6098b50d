// Package server holds weir server, and the commands that check and repair a server's stored data: weir fsck, weir
// restore and weir recover. It turns settings into a node.Config, starts the node and serves its HTTP port.
//
// It links no SDK of GCS, Azure, OSS or EC2. Package main passes those adapters in as Clouds.
//
// To add a setting, define its flag in a configSection, list it in serverFlagGroups and run make reference.
//
// # Files
//
//	commands.go, clouds.go                the list of commands, and what main passes in
//	server.go, server_help.go, notice.go  starting and stopping the node; the sections of --help
//	config.go, config_file.go             the core settings; flags, variables and the YAML file
//	config_section.go                     the steps that every other group of settings takes
//	config_*.go, diskless.go              those groups
//	store*.go, volatile.go                the node's configuration and its object store
//	join.go, gossip.go                    addresses of other nodes
//	memory*.go, fault.go                  the memory limit; fault plans
//	http*.go, health.go, usage.go         the HTTP port, its token, the probes and /usage
//	status.go                             /status, for weir cluster status beside a standalone server
//	metrics*.go, console.go               Prometheus metrics and the web console
//	fsck*.go, restore.go, recover*.go     offline checks and repair
//
// Concurrency: a process runs one server. HTTP handlers run concurrently, and see no node until it has started.
package server
