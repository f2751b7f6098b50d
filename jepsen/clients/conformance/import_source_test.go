//go:build integration && kafka

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

// sourcePassword opens the key stores, and is the password of every user.
const sourcePassword = "source-test-password"

// sourceSettings add a listener with TLS and SASL, and make Kafka's background work prompt. Without idle records, its
// metadata log grows only when something changes.
const sourceSettings = `listeners=PLAINTEXT://%[1]s,SASL_SSL://%[2]s,CONTROLLER://%[3]s
controller.quorum.voters=1@%[3]s
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
ssl.keystore.location=%[4]s
ssl.keystore.password=%[5]s
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
listener.name.sasl_ssl.plain.sasl.jaas.config=\
  org.apache.kafka.common.security.plain.PlainLoginModule required user_copier="%[5]s";
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
log.retention.ms=259200000
log.retention.check.interval.ms=500
log.initial.task.delay.ms=0
log.cleaner.backoff.ms=200
metadata.max.idle.interval.ms=0
`

// source is the Kafka broker from which tests import. A test that kills it, or needs it idle, must not be parallel.
type source struct {
	kafka     launch.Kafka
	once      sync.Once
	plaintext string // the address for anonymous clients, which may do anything
	secure    string // the address with TLS, SASL and ACLs
}

var sharedSource source

// connect starts the broker for the first test that needs it.
func (s *source) connect(t testing.TB) *side {
	s.once.Do(func() { s.start(t) })
	if !s.kafka.Running() {
		t.Fatalf("Kafka is not running:\n%s", s.kafka.Output.All())
	}
	return newSide(t, s.plaintext)
}

func (s *source) start(t testing.TB) {
	dir, err := os.MkdirTemp("", "weir-import-source-")
	check(t, err)
	s.plaintext = freeAddr(t)
	s.secure = freeAddr(t)
	s.kafka = launch.Kafka{Jars: "../../../bin/kafka", Dir: dir, JVMFlags: smallJVM}
	s.kafka.Settings = []string{
		fmt.Sprintf(sourceSettings, s.plaintext, s.secure, freeAddr(t), s.keystore(), sourcePassword),
	}
	keytool(t, "-genkeypair", "-keystore", s.keystore(), "-keyalg", "EC", "-dname", "CN=kafka", "-ext", "san=ip:127.0.0.1")
	check(t, s.kafka.Start())
	newSide(t, s.plaintext).awaitReady()
}

func (s *source) keystore() string { return filepath.Join(s.kafka.Dir, "keystore.p12") }

func keytool(t testing.TB, args ...string) {
	common := []string{"-alias", "kafka", "-storepass", sourcePassword, "-J-XX:TieredStopAtLevel=1"}
	standalone.Run(t, "", slices.Concat([]string{"keytool"}, args, common)...)
}

// relaunch starts a broker after a kill, with the same data and addresses.
func relaunch(t testing.TB, k *launch.Kafka) {
	check(t, k.Launch(java(t, "kafka.Kafka", filepath.Join(k.Dir, "server.properties"))))
}

func (s *source) restart(t testing.TB) {
	relaunch(t, &s.kafka)
	newSide(t, s.plaintext).awaitReady()
}

// segment returns the file of a topic's partition 0 that begins at an offset.
func (s *source) segment(topic string, base int64) string {
	return filepath.Join(s.kafka.LogDir(), topic+"-0", fmt.Sprintf("%020d.log", base))
}

func (s *source) segmentSize(t testing.TB, topic string) int64 {
	info, err := os.Stat(s.segment(topic, 0))
	check(t, err)
	return info.Size()
}

// plantSegment writes three records at an offset, which producing would take hours to reach. Kafka adopts the segment
// when the topic is created.
func (s *source) plantSegment(t testing.TB, topic string, base int64) {
	planted := newBatch(time.Now().UnixMilli(), "a", "b", "c")
	planted.FirstOffset = base
	planted.PartitionLeaderEpoch = 0
	file := s.segment(topic, base)
	check(t, os.MkdirAll(filepath.Dir(file), 0o700))
	check(t, os.WriteFile(file, planted.encode(), 0o600))
}

func (s *source) discard() {
	s.kafka.Kill()
	_ = os.RemoveAll(s.kafka.Dir) // it only frees space
}
