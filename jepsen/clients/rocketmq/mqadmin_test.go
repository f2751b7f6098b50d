//go:build integration && kafka

package rocketmq

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

func startOnObjectWAL(t *testing.T) *server {
	t.Parallel()
	return &server{t: t, Server: standalone.Start(t, program, "--wal", "object", "--remoting-listen", "127.0.0.1:0")}
}

// mqadmin is a running testdata/Admin.java.
type mqadmin struct {
	t      *testing.T
	input  io.Writer
	output *bufio.Scanner
}

func (s *server) startMQAdmin(version string) mqadmin {
	t := s.t
	home := t.TempDir()
	conf := filepath.Join(home, "conf")
	check(t, os.Mkdir(conf, 0o700))
	check(t, os.WriteFile(filepath.Join(conf, "logback_tools.xml"), []byte("<configuration/>"), 0o600))
	if s.key.ID != "" {
		key := fmt.Appendf(nil, "accessKey: %s\nsecretKey: %s\n", s.key.ID, s.key.Secret)
		check(t, os.WriteFile(filepath.Join(conf, "tools.yml"), key, 0o600))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	cmd := s.remotingCommand(ctx, "tools"+version, "Admin.java", "", "-Drocketmq.home.dir="+home)
	cmd.Stderr = t.Output()
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was killed
	})
	m := mqadmin{t, input, bufio.NewScanner(output)}
	m.run("clusterList") // on a busy machine, loading classes can use up the first request's timeout
	return m
}

// run returns the output of a command, with one space for any white space.
func (m mqadmin) run(command string) string {
	_, err := fmt.Fprintln(m.input, command)
	check(m.t, err)
	var words []string
	for m.output.Scan() {
		if m.output.Text() == "END" {
			return strings.Join(words, " ")
		}
		words = append(words, strings.Fields(m.output.Text())...)
	}
	m.t.Fatalf("mqadmin has ended during %s: %v", command, words)
	return ""
}

// expect also looks for exceptions, which mqadmin prints and survives.
func (m mqadmin) expect(command, pattern string) {
	m.t.Helper()
	out := m.run(command)
	failed := strings.Contains(out, "Exception")
	if !regexp.MustCompile(pattern).MatchString(out) || failed && !strings.HasPrefix(pattern, "CODE") {
		m.t.Errorf("%s: expected %s in:\n%.3000s", command, pattern, out)
	}
}

func TestJavaMQAdmin(t *testing.T) {
	for _, version := range []string{"4", "5"} {
		t.Run(version, func(t *testing.T) {
			s := startOnObjectWAL(t)
			m := s.startMQAdmin(version)
			m.createTopics(s.Addr("remoting"))
			m.sendAndShow()
			m.consumeAndReset()
			m.expect("deleteSubGroup -c DefaultCluster -g billing -r true", "success")
			m.expect("getConsumerConfig -g billing", "^$")
			for _, topic := range []string{"sales", "ordered", "made", "missing"} {
				m.expect("deleteTopic -c DefaultCluster -t "+topic, "from NameServer success")
			}
			m.expect("topicList", "^$")
		})
	}
}

func (m mqadmin) createTopics(addr string) {
	m.expect("clusterList", "DefaultCluster weir 0 "+addr)
	m.expect("brokerStatus -b "+addr, "putTps : 0.00")
	m.expect("updateTopic -c DefaultCluster -t sales -r 2 -w 2", "success")
	m.expect("updateTopic -c DefaultCluster -t sales -p 4", "CODE: 29 .*perm is 4")
	m.expect("updateTopic -t ordered -o true -b "+addr, `weir:8.*success`)
	m.expect("CREATE made 3", "")
	m.expect("topicRoute -t made", `"writeQueueNums": ?3`)
	m.expect("topicClusterList -t sales", "^DefaultCluster$")
	m.expect("topicList", "ordered")
}

func (m mqadmin) sendAndShow() {
	m.expect("sendMessage -t sales -p first -c paid -b weir -i 0", "weir 0 SEND_OK")
	m.expect("sendMessage -t sales -p second -c paid -b weir -i 0", "weir 0 SEND_OK")
	m.expect("topicStatus -t sales", `weir 0 0 2 20\d\d-.* weir 1 0 0`)
	m.expect("queryMsgByOffset -t sales -b weir -i 0 -o 1", `Tags: \[paid\].*Queue Offset: 1`)
	m.expect("consumeMessage -t sales", "BODY: first.*BODY: second")
	m.expect("printMsg -t sales", "BODY: first.*BODY: second")
}

func (m mqadmin) consumeAndReset() {
	m.expect("updateSubGroup -c DefaultCluster -g billing -r 5", "success")
	m.expect("getConsumerConfig -g billing", "consumeBroadcastEnable = false.*retryMaxTimes = 5")
	m.expect("CONSUME billing sales", "")
	m.expect("RECEIVE 2", "true")
	m.expect("consumerConnection -g billing", "JAVA V[45]_.*sales .*paid.*CONSUME_PASSIVELY.*CLUSTERING")
	m.expect("consumerProgress", `billing 1 V\S+ PUSH CLUSTERING`)
	m.expect("resetOffsetByTime -g billing -t sales -s 1", "weir 0 0")
	m.expect("RECEIVE 2", "true")
	m.expect("STOP", "")
	m.expect("consumerConnection -g billing", "CODE: 206")

	m.expect("skipAccumulatedMessage -g billing -t sales", "weir 0 2")
	m.expect("consumerProgress -g billing", "sales weir 0 2 2 0 .*Diff Total: 0")
	m.expect("resetOffsetByTime -g billing -t sales -s 2020-01-01#00:00:00:000", "weir 0 0")
	m.expect("statsAll", `sales billing 2 \S+ \S+ 2 `)
	m.expect("topicList -c", "DefaultCluster sales billing")
	m.expect("resetOffsetByTime -g nobody -t sales -s now", "CODE: 26")
}

func TestJavaMQAdminSignsItsRequests(t *testing.T) {
	for _, version := range []string{"4", "5"} {
		t.Run(version, func(t *testing.T) {
			m := startServer(t, true).startMQAdmin(version)
			m.expect("updateTopic -c DefaultCluster -t sales", "success")
			m.expect("updateSubGroup -c DefaultCluster -g billing", "success")
			m.expect("skipAccumulatedMessage -g billing -t orders", "weir 0 2")
			m.expect("consumerProgress -g billing", "orders weir 0 2 2 0")
		})
	}
}

func TestJavaQuickStart(t *testing.T) {
	const messages = 1000
	m := startOnObjectWAL(t).startMQAdmin("5")
	m.expect("updatetopic -t TestTopic -c DefaultCluster -a +message.type=NORMAL", "success")
	if sent := strings.Count(m.run("EXAMPLE Producer"), "SEND_OK"); sent != messages {
		t.Fatalf("the producer has sent %d messages", sent)
	}
	const receipt = "Receive New Messages"
	received := strings.Count(m.run("EXAMPLE Consumer"), receipt)
	for received < messages && m.output.Scan() {
		received += strings.Count(m.output.Text(), receipt)
	}
	if received < messages {
		t.Fatalf("the consumer has received %d messages", received)
	}
}
