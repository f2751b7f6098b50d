// Package profile finds and reads client profiles: YAML files with the addresses and credentials of one cluster, whose
// keys are the names of the CLI's connection flags.
//
// # Invariants
//
//	P1 OwnCluster  a command that is given an address which the profile does not list gets nothing from the profile
//	P2 OneLogin    credentials from flags or the environment are never mixed with those of the profile
//
// Concurrency: a Profile is read-only after Load.
package profile
