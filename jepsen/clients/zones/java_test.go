//go:build integration && kafka

package zones

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/weirmq/weir/internal/harness/launch"
)

const kafkaJars = "../../../bin/kafka"

// java runs testdata/Client.java.
type java struct {
	classes  string
	settings []string
}

func compileJava(t *testing.T) java {
	dir := t.TempDir()
	out, err := exec.Command("javac", "-proc:none", "-cp", kafkaJars+"/*", "-d", dir, "testdata/Client.java").
		CombinedOutput()
	if err != nil {
		t.Fatalf("javac: %v; run make bin/kafka/pom.xml\n%s", err, out)
	}
	return java{classes: dir}
}

func (j java) with(settings ...string) java {
	return java{j.classes, slices.Concat(j.settings, settings)}
}

type jvm struct {
	*launch.Process
	in     io.Writer
	out    *bufio.Scanner
	stderr launch.Output
}

func (j java) start(t testing.TB, role string, e endpoint) (*jvm, error) {
	args := []string{"Client", role, e.topic, "bootstrap.servers=" + strings.Join(e.servers, ","), "client.id=" + e.id}
	cmd := launch.Java(launch.SmallJVM(), j.classes+":"+kafkaJars, "error", append(args, j.settings...)...)
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p := &jvm{in: in, out: bufio.NewScanner(out)}
	cmd.Stderr = &p.stderr
	p.Process, err = launch.Start(cmd)
	context.AfterFunc(t.Context(), p.Kill)
	return p, err
}

func (p *jvm) failure() error {
	p.Kill()
	return fmt.Errorf("the JVM ended: %s", p.stderr.All())
}

func (p *jvm) do(words ...string) error {
	_, err := fmt.Fprintln(p.in, strings.Join(words, " "))
	if err != nil || !p.out.Scan() {
		return p.failure()
	}
	return nil
}

func (j java) produce(t testing.TB, e endpoint) (*producer, error) {
	if e.transactionalID != "" {
		j = j.with("transactional.id=" + e.transactionalID)
	}
	p, err := j.start(t, "produce", e)
	if err != nil {
		return nil, err
	}
	command := func(word string) func() error { return func() error { return p.do(word) } }
	return &producer{
		begin: command("begin"), commit: command("commit"), abort: command("abort"), close: p.Kill,
		send: func(records []record) error {
			words := []string{"send"}
			for _, r := range records {
				words = append(words, r.key, r.value)
			}
			return p.do(words...)
		},
	}, nil
}

func (j java) consume(t testing.TB, e endpoint, deliver func(position, string)) error {
	j = j.with("group.id="+e.group, "auto.offset.reset=earliest", "isolation.level=read_committed")
	p, err := j.start(t, "consume", e)
	if err != nil {
		return err
	}
	for p.out.Scan() {
		var at position
		line := p.out.Text()
		if _, err := fmt.Sscan(line, &at.partition, &at.offset); err != nil {
			return err
		}
		deliver(at, line[strings.LastIndexByte(line, ' ')+1:])
	}
	return p.failure()
}
