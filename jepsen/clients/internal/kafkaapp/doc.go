// Package kafkaapp runs producers and group members of the common Kafka libraries behind one interface, for
// jepsen/clients/failover. Unlike those of package stock, they number the records of each partition, so that the log
// can be audited.
//
// Clients keep their library's defaults unless Config says otherwise. They run until the process exits, because several
// libraries take minutes to close while a broker is silent.
package kafkaapp
