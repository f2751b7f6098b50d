package launch

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// SmallJVM returns the flags of a JVM that starts quickly and needs little memory.
func SmallJVM() []string { return []string{"-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"} }

// KafkaJVM returns the flags of Kafka's own start script.
func KafkaJVM() []string {
	return []string{
		"-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
		"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15",
	}
}

// Java returns a command for a JVM with the jars of a directory.
func Java(flags []string, jars, logLevel string, args ...string) *exec.Cmd {
	own := []string{
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=" + logLevel, "-cp", jars + "/*",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient=off",
	}
	return exec.Command("java", slices.Concat(flags, own, args)...)
}

// kafkaSettings are what every node needs.
const kafkaSettings = `process.roles=broker,controller
node.id=%d
listeners=PLAINTEXT://%s,CONTROLLER://%s
controller.listener.names=CONTROLLER
controller.quorum.voters=%s
log.dirs=%s
`

// kafkaTuning makes a Kafka node respond promptly and keep every record, as weir does by default.
const kafkaTuning = `controller.quorum.append.linger.ms=0
log.retention.ms=-1
log.cleaner.dedupe.buffer.size=2097152
offsets.topic.replication.factor=1
offsets.topic.num.partitions=8
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=8
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.append.linger.ms=0
group.coordinator.append.linger.ms=0
group.initial.rebalance.delay.ms=0
`

// Kafka is an Apache Kafka node that is both a broker and a controller.
type Kafka struct {
	Jars     string // the directory that make bin/kafka/pom.xml fills
	Dir      string // an existing directory for its settings and logs
	JVMFlags []string
	Settings []string  // more lines of server.properties
	Defaults bool      // leaves out kafkaTuning; the internal topics then need three nodes
	Log      io.Writer // if set, gets the node's log
	Addr     string    // set by Start
	Server
}

// LogDir returns the broker's log directory.
func (k *Kafka) LogDir() string { return filepath.Join(k.Dir, "logs") }

// Start formats the storage and launches the broker on free loopback ports. It does not wait until the broker serves.
func (k *Kafka) Start() error { return StartKafka(k) }

// StartKafka starts the nodes as one cluster, with ids from 1. After an error, none of them is running.
func StartKafka(nodes ...*Kafka) error {
	var controllers, voters []string
	for i, k := range nodes {
		broker, brokerErr := FreeAddr()
		controller, controllerErr := FreeAddr()
		if err := errors.Join(brokerErr, controllerErr); err != nil {
			return err
		}
		k.Addr = broker
		controllers = append(controllers, controller)
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, controller))
	}
	errs := make([]error, len(nodes))
	var starting sync.WaitGroup
	for i, k := range nodes {
		settings := fmt.Sprintf(kafkaSettings, i+1, k.Addr, controllers[i], strings.Join(voters, ","), k.LogDir())
		starting.Go(func() { errs[i] = k.formatAndLaunch(settings) })
	}
	starting.Wait()
	err := errors.Join(errs...)
	if err != nil {
		for _, k := range nodes {
			k.Kill()
		}
	}
	return err
}

func (k *Kafka) formatAndLaunch(settings string) error {
	if _, err := os.Stat(k.Jars); err != nil {
		return fmt.Errorf("%w: run make bin/kafka/pom.xml", err)
	}
	file := filepath.Join(k.Dir, "server.properties")
	if !k.Defaults {
		settings += kafkaTuning
	}
	settings += strings.Join(k.Settings, "\n") + "\n"
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		return err
	}
	format := Java(SmallJVM(), k.Jars, "off",
		"kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAg", "-c", file)
	if out, err := format.CombinedOutput(); err != nil {
		return fmt.Errorf("format Kafka's storage: %w\n%s", err, out)
	}
	if k.Log == nil {
		return k.Launch(Java(k.JVMFlags, k.Jars, "off", "kafka.Kafka", file))
	}
	cmd := Java(k.JVMFlags, k.Jars, "info", "-Dorg.slf4j.simpleLogger.showDateTime=true",
		"-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS", "kafka.Kafka", file)
	cmd.Stderr = k.Log
	return k.Launch(cmd)
}
