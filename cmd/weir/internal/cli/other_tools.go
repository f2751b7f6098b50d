package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// This file translates what people know from Kafka's scripts, kcat and rpk. weir accepts none of these forms, and only
// names its own in the error.

// translation is the advice for some flags or subcommands.
type translation struct {
	command string // the path below the root. In flagTranslations it is a prefix, so "" is any command.
	names   string // separated by spaces
	advice  string
}

// flagSynonyms maps the flags of other tools to the flags that may do the same here. A command has at most one of them.
var flagSynonyms = map[string][]string{
	"bootstrap-server":     {"broker", "cluster"},
	"bootstrap-servers":    {"broker", "cluster"},
	"bootstrap-controller": {"cluster"},
	"broker-list":          {"broker", "cluster"},
	"brokers":              {"broker", "cluster"},
	"broker":               {"cluster"},
	"zookeeper":            {"broker", "cluster"},
	"server":               {"broker", "cluster"},
	"host":                 {"broker", "listen"},
	"port":                 {"broker", "listen"},
	"from-beginning":       {"from"},
	"offset":               {"from", "to"},
	"max-messages":         {"count"},
	"num":                  {"count"},
	"n":                    {"count"},
	"G":                    {"group"},
	"J":                    {"json"},
	"format":               {"json"},
	"compression-codec":    {"compression"},
	"timeout-ms":           {"timeout"},
	"topic-config":         {"config"},
	"add-config":           {"config"},
	"set":                  {"config"},
	"delete-config":        {"reset"},
	"allow-principal":      {"principal"},
	"allow-host":           {"host"},
	"password":             {"password-file"},
	"bucket":               {"objstore-config"},
	"store":                {"objstore-config"},
	"s3":                   {"objstore-config"},
	"schema-registry-url":  {"schema-registry"},
	"value-format":         {"schema-registry"},
	"use-schema-registry":  {"schema-registry"},
	"schema-id":            {"value-schema"},
}

// negativeNumber stands for an argument such as -5, which the parser takes for a flag.
const negativeNumber = "-N"

// resetsAtOnce warns those who expect a preview, as Kafka gives without --execute.
const resetsAtOnce = "; weir commits the offsets at once, unless you add --dry-run"

// flagTranslations are for flags that no single flag replaces. The first that matches applies.
var flagTranslations = []translation{
	{"topic move", "replicas", "name the one broker as an argument: weir topic move TOPIC PARTITION BROKER"},
	{"topic", "replication-factor replicas r", "leave it out, because the object store keeps the copies"},
	{"topic create", "if-not-exists", "leave it out; a topic that exists gives TOPIC_ALREADY_EXISTS and stays as it is"},
	{"topic describe", "print-all print-configs a c", "use --all to add the settings that have their defaults"},
	{"topic list", "i", "use --internal"},
	{"produce", "property reader-property", "use --key-separator for keys and --header for headers"},
	{"produce", "acks request-required-acks sync", "leave it out, because weir produce always waits for acks=all"},
	{"produce", "l", "give the file on standard input: weir produce TOPIC < FILE"},
	{"consume", "property formatter formatter-property", "use --key-separator, --offsets, --format or --json"},
	{"consume", negativeNumber, "use --from -N for the last N records of each partition"},
	{"consume", "isolation-level", "use --read-committed for read_committed; read_uncommitted is the default"},
	{"consume", "C q", "leave it out"},
	{"produce", "P", "leave it out"},
	{"group", "reset-offsets", "use weir group reset GROUP --to POSITION" + resetsAtOnce},
	{"group reset", "to-earliest", "use --to start" + resetsAtOnce},
	{"group reset", "to-latest", "use --to end" + resetsAtOnce},
	{"group reset", "to-offset to-datetime by-duration", "use --to with an offset, a time or an age" + resetsAtOnce},
	{"group reset", "execute all-topics", "leave it out; weir resets all topics unless you give --topic or --dry-run"},
	{"group describe", "members state offsets verbose", "leave it out, because weir shows all of these"},
	{"acl", "add", "use weir acl create"},
	{"acl", "remove", "use weir acl delete"},
	{"acl", "deny-principal", "use --principal with --deny"},
	{"acl", "deny-host", "use --host with --deny"},
	{"acl", "resource-pattern-type", "use --prefixed for prefixes"},
	{"config", "entity-type entity-name entity-default",
		"weir config is for brokers; see also weir topic alter, weir quota and weir user"},
	{"", "command-config consumer.config producer.config consumer-property producer-property command-property X F",
		"weir takes no client properties; give --broker, --user and --tls-ca, or --profile"},
	{"", "C", "use weir consume TOPIC"},
	{"", "P", "use weir produce TOPIC"},
	{"", "L", "use weir topic list or weir topic describe TOPIC"},
}

// commandTranslations give the command that replaces an unknown subcommand.
var commandTranslations = []translation{
	{"", "topics kafka-topics", "topic"},
	{"", "console-consumer kafka-console-consumer consumer", "consume"},
	{"", "console-producer kafka-console-producer producer", "produce"},
	{"", "groups consumer-groups kafka-consumer-groups", "group"},
	{"", "acls kafka-acls", "acl"},
	{"", "configs kafka-configs", "config"},
	{"", "reassign-partitions kafka-reassign-partitions", "topic move"},
	{"", "start serve kafka-server-start redpanda", "server"},
	{"", "container", "dev up"},
	{"", "status health", "cluster status"},
	{"topic", "produce", "produce"},
	{"topic", "consume", "consume"},
	{"topic", "ls", "topic list"},
	{"topic", "rm remove", "topic delete"},
	{"topic", "info", "topic describe"},
	{"topic", "alter-config", "topic alter --config"},
	{"topic", "add-partitions", "topic alter --partitions"},
	{"group", "ls", "group list"},
	{"group", "seek reset-offsets", "group reset"},
	{"group", "lag", "group describe"},
	{"cluster", "info health metadata describe", "cluster status"},
	{"cluster", "config", "config"},
	{"cluster", "quotas", "quota"},
	{"acl", "add", "acl create"},
	{"acl", "remove", "acl delete"},
	{"acl", "user", "user"},
	{"config", "set", "config alter"},
	{"config", "get list", "config describe"},
	{"broker", "decommission", "broker drain"},
}

// extraArgumentAdvice says what people may have meant by more arguments than a command takes.
var extraArgumentAdvice = map[string]string{
	"consume": "give one topic, and choose where to start with --from, because -o only prints offsets",
	"produce": "give the records on standard input, as in: echo hello | weir produce TOPIC",
}

func pathBelowRoot(cmd *cobra.Command) string {
	_, path, _ := strings.Cut(cmd.CommandPath(), " ")
	return path
}

func (t translation) has(name string) bool { return slices.Contains(strings.Fields(t.names), name) }

// translateFlag returns the advice for an unknown flag, or "".
func translateFlag(cmd *cobra.Command, name string) string {
	if strings.Trim(name, "0123456789") == "" {
		name = negativeNumber
	}
	for _, t := range flagTranslations {
		if t.has(name) && strings.HasPrefix(pathBelowRoot(cmd), t.command) {
			return t.advice
		}
	}
	return ""
}

// translateCommand returns the command that replaces an unknown subcommand of cmd, or "".
func translateCommand(cmd *cobra.Command, name string) string {
	for _, t := range commandTranslations {
		if t.has(strings.TrimSuffix(name, ".sh")) && t.command == pathBelowRoot(cmd) {
			return cmd.Root().Name() + " " + t.advice
		}
	}
	return ""
}
