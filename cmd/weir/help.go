package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const (
	rootShort = "A broker for Kafka, MQTT, AMQP, SQS and RocketMQ on object storage"
	rootLong  = `weir is a message broker for clients of Kafka, MQTT, AMQP, SQS and RocketMQ. All records are stored in
object storage, and a small write-ahead log (WAL) on one volume keeps write latency low.

Start with:
  weir server                          # Kafka on 127.0.0.1:9092, data in ./weir-data
  echo hello | weir produce greetings  # in another terminal
  weir consume greetings

For the other protocols, or to store records in a bucket, see weir server --help.
For a cluster with TLS and logins, see weir init --help.`
)

// commandGroups are the sections of weir --help. The remaining commands are listed as additional ones.
var commandGroups = []struct{ title, commands string }{
	{"Run weir", "check server init dev"},
	{"Work with topics and queues", "topic produce consume group queue exchange vhost import"},
	{"Manage clients and their access", "connection session user acl quota tenant"},
	{"Operate a server or a cluster", "cluster broker config cost bill"},
	{"Back up, check and repair data", "backup restore fsck recover"},
	{"Test and measure", "sim bench"},
}

// groupCommands puts the commands of root into commandGroups.
func groupCommands(root *cobra.Command) {
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title + ":"})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(group.commands), cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
}
