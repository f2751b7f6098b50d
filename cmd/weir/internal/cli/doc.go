// Package cli holds what weir's commands share: how they find and reach a cluster, read their flags and print. It
// defines no command, and imports none of the packages that do.
//
// A connection setting comes from a flag, then from the environment, then from the client profile.
//
// # Files
//
//	root.go                                    the behaviour that PrepareRoot gives every command
//	client.go, client_options.go               connections to the Kafka port
//	admin_target.go, cluster_client.go         connections to the cluster port, and a replica of the metadata
//	http_client.go                             requests to the HTTP port
//	client_profile.go                          client profiles
//	flag_values.go, byte_size.go, config_*.go  flags with units and paths
//	empty.go                                   the refusal of empty values
//	environment.go                             WEIR_ variables, and the check of unknown ones
//	secret.go, redact.go                       reading secrets, and keeping them out of messages
//	listing.go, amounts.go, escape.go          tables, JSON, and output that is safe for a terminal
//	signals.go                                 Ctrl-C, SIGTERM and SIGHUP
//
// Concurrency: each command owns its options. Signal handlers belong to the whole process.
package cli
