// Package brokerconfig defines the broker settings that clients can set as cluster-wide defaults, and the operations
// that change them. It performs no I/O.
//
// The settings are the rows of clustersettings.Table, their aliases, the defaults of the other topic and group
// settings, and some that tune parts of Kafka which weir does not have.
package brokerconfig
