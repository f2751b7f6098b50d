//go:build integration && kafka

package messaging

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirmq/weir/internal/harness/launch"
)

// startRocketMQ runs testdata/rocketmq_flow.py, which sends and consumes FIFO messages through every node.
func (f *flows) startRocketMQ() {
	l := newLedger(f.t, false, true)
	f.ledgers["RocketMQ"] = l
	args := []string{"testdata/rocketmq_flow.py"}
	for _, n := range f.Nodes() {
		args = append(args, n.RocketMQ)
	}
	cmd := exec.CommandContext(f.receiving, "python3", args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+binDir+"/python-rocketmq", "HOME="+f.t.TempDir(), "no_proxy=127.0.0.1")
	f.follow(cmd, map[string]func(string){"confirmed": l.confirm, "received": l.receive})
}

// follow runs a program that prints lines of an event and a message, and sends until its input ends.
func (f *flows) follow(cmd *exec.Cmd, events map[string]func(message string)) {
	cmd.Stderr = f.t.Output()
	stopSending, err := cmd.StdinPipe()
	check(f.t, err)
	out, err := cmd.StdoutPipe()
	check(f.t, err)
	check(f.t, cmd.Start())
	context.AfterFunc(f.sending, func() { _ = stopSending.Close() })
	f.receivers.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			event, message, _ := strings.Cut(lines.Text(), " ")
			events[event](message)
		}
		if err := cmd.Wait(); f.receiving.Err() == nil {
			f.t.Errorf("the RocketMQ clients have ended: %v", err)
		}
	})
}

// The ports of RocketMQ's server, which has its network namespace to itself.
const nameServerAddr, brokerAddr, proxyAddr = "127.0.0.1:9876", "127.0.0.1:10911", "127.0.0.1:8081"

func startRocketMQBroker(b *testing.B) server {
	return server{addr: brokerAddr, pid: startRocketMQServer(b).pid}
}

// startRocketMQServer starts a name server, and a proxy with its broker in one process.
func startRocketMQServer(b *testing.B) server {
	interfaces, err := net.Interfaces()
	check(b, err)
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			b.Skip("RocketMQ listens on every interface, so it needs a network namespace; run make figures-rocketmq")
		}
	}
	home := b.TempDir()
	hostname, err := os.Hostname()
	check(b, err)
	settings := "flushDiskType=SYNC_FLUSH\nbrokerIP1=127.0.0.1\nbrokerIP2=127.0.0.1\nnamesrvAddr=" + nameServerAddr +
		"\nmappedFileSizeCommitLog=268435456\ndiskMaxUsedSpaceRatio=95\n"
	proxy := fmt.Sprintf(`{"rocketMQClusterName": "DefaultCluster", "namesrvAddr": %q, "brokerConfigPath": %q}`,
		nameServerAddr, writeConfig(b, settings))
	hosts := filepath.Join(home, "hosts")
	check(b, os.WriteFile(hosts, []byte("127.0.0.1 localhost "+hostname+"\n"), 0o600))
	java := func(flags []string, args ...string) *exec.Cmd {
		flags = append(flags, "-Duser.home="+home, "-Drocketmq.home.dir="+home, "-Djdk.net.hosts.file="+hosts,
			"--add-opens=java.base/java.nio=ALL-UNNAMED", "--add-exports=java.base/sun.nio.ch=ALL-UNNAMED",
			"--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED")
		return launch.Java(flags, binDir+"/rocketmq-server", "warn", args...)
	}
	startServerAt(b, nameServerAddr, java(launch.SmallJVM(), "org.apache.rocketmq.namesrv.NamesrvStartup"))
	s := startServerAt(b, proxyAddr, java([]string{"-Xms2g", "-Xmx2g"}, "org.apache.rocketmq.proxy.ProxyStartup",
		"-pm", "local", "-pc", writeConfig(b, proxy)))
	for _, command := range []string{"updateTopic -t bench -a +message.type=NORMAL", "updateSubGroup -g bench"} {
		args := strings.Fields("org.apache.rocketmq.tools.command.MQAdminStartup " + command)
		await(b, "mqadmin has run "+command, func() bool {
			out, _ := java(launch.SmallJVM(), append(args, "-n", nameServerAddr, "-c", "DefaultCluster")...).CombinedOutput()
			return bytes.Contains(out, []byte("success"))
		})
	}
	return s
}
