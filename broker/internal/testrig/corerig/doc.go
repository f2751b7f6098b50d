// Package corerig runs the storage and the partitions of a clustered broker in a simulated world, without a front end.
// The test plays the controllers, so it can put a broker into a state that a real cluster only passes through: its
// lease has lapsed, its WAL was taken over, or its metadata is behind.
//
// Package testrig runs whole brokers. If the tests of storage or replica imported it, they would compile every protocol
// a second time.
//
// Only tests import the package. A process runs one world at a time, so those tests must not be parallel.
package corerig
