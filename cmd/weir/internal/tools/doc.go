// Package tools holds the commands that set up, simulate, measure and price a cluster. Each is a thin front for a
// package that does the work. Where one has a flag of weir server, it takes the value's type from package server.
//
// # Files
//
//	commands.go  the list of commands
//	check.go     weir check, over package storecheck
//	init.go      weir init, over package clusterinit
//	dev*.go      weir dev, over package localcluster
//	sim*.go      weir sim, over the packages below sim
//	bench*.go    weir bench, over package omb
//	cost*.go     weir cost, over package cost
//
// Concurrency: a command value runs once. weir check, weir dev and weir sim start further processes of the same
// executable.
package tools
