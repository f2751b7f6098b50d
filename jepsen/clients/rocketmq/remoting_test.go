//go:build integration && kafka

package rocketmq

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/harness/launch"
)

// runRemoting runs a program in testdata with the jars of one client.
func (s *server) runRemoting(client, source, secret string, properties ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	return s.remotingCommand(ctx, client, source, secret, properties...).CombinedOutput()
}

func (s *server) remotingCommand(ctx context.Context, client, source, secret string, properties ...string) *exec.Cmd {
	home := s.t.TempDir()
	name, err := os.Hostname()
	check(s.t, err)
	hosts := filepath.Join(home, "hosts") // so that the client asks no DNS server for its own name
	check(s.t, os.WriteFile(hosts, []byte("127.0.0.1 localhost "+name), 0o600))
	args := append(launch.SmallJVM(), properties...)
	args = append(args, "-Duser.home="+home, "-Djdk.net.hosts.file="+hosts, "-Drocketmq.namesrv.addr="+s.Addr("remoting"),
		"-cp", "../../../bin/rocketmq-"+client+"/*", "testdata/"+source, s.Addr("remoting"), s.key.ID, secret)
	return exec.CommandContext(ctx, "java", args...)
}

func TestJavaRemoting(t *testing.T) {
	for client, properties := range map[string][]string{
		"remoting4": nil,
		"remoting5": {"-Drocketmq.serialize.type=ROCKETMQ", "-Drocketmq.message.compressType=ZSTD"},
	} {
		t.Run(client, func(t *testing.T) {
			s := startServer(t, true)
			if out, err := s.runRemoting(client, "Remoting.java", s.key.Secret, properties...); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			dead := s.client(kgo.ConsumeTopics(".DLQ.failing")).PollFetches(t.Context()).Records()
			if len(dead) != 1 || string(dead[0].Key) != "g" || string(dead[0].Value) != "1" {
				t.Fatalf("the dead letters are %+v", dead)
			}
			s.Weir("", "group", "reset", "tags", "--to", "earliest")
			if out := s.Weir("", "group", "describe", "tags"); !regexp.MustCompile(`sales +\d +0 +[1-9]`).MatchString(out) {
				t.Fatalf("the group was not reset:\n%s", out)
			}
			out, err := s.runRemoting(client, "Remoting.java", "wrong")
			if err == nil || !strings.Contains(s.Log.All(), "the signature does not match") {
				t.Fatalf("with a wrong secret: %v\n%s", err, out)
			}
		})
	}
}

func TestJavaSpring(t *testing.T) {
	s := startServer(t, true)
	if out, err := s.runRemoting("spring", "Spring.java", s.key.Secret); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
