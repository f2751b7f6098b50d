package stock

import (
	"bufio"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/harness/launch"
)

// The programs leave the schedule and the clock to this process. Each reads lines with the stamp of a message, and
// sends a message whose body begins with that stamp. It prints a line for each event:
//
//	acknowledged STAMP
//	failed STAMP REASON
//	received STAMP
//
//go:embed programs
var programs embed.FS

// Tools starts the clients that are not written in Go.
type Tools struct {
	bin string // where make has installed their libraries
	dir string // for the programs, their classes and whatever they write
}

// NewTools unpacks the programs into an empty directory. bin is the repository's directory of that name.
func NewTools(bin, dir string) (*Tools, error) {
	bin, err := filepath.Abs(bin)
	return &Tools{bin, dir}, errors.Join(err, os.CopyFS(dir, programs))
}

// installed returns the path of something in bin, and says how to get it if it is missing.
func (tools *Tools) installed(name string) (string, error) {
	path := filepath.Join(tools.bin, name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("%w; make stock-tools installs it", err)
	}
	return path, nil
}

// startJava compiles a class at its first use, and runs it with a directory of jars.
func (tools *Tools) startJava(c *loadgen.Clients, jars, class string, args ...string) (loadgen.Producer, error) {
	return tools.startJVM(c, launch.SmallJVM(), jars, class, args...)
}

// startJVM is startJava with the JVM's flags.
func (tools *Tools) startJVM(
	c *loadgen.Clients, flags []string, jars, class string, args ...string,
) (loadgen.Producer, error) {
	jars, err := tools.installed(jars)
	if err != nil {
		return nil, err
	}
	sources := filepath.Join(tools.dir, "programs")
	classPath := sources + ":" + jars + "/*"
	if _, err := os.Stat(filepath.Join(sources, class+".class")); err != nil {
		compile := exec.CommandContext(c.Context, "javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", classPath,
			filepath.Join(sources, class+".java"))
		if out, err := compile.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("compile %s: %w\n%s", class, err, out)
		}
	}
	own := []string{"-Duser.home=" + tools.dir, "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classPath, class}
	return start(c, exec.Command("java", slices.Concat(flags, own, args)...))
}

func (tools *Tools) startNode(c *loadgen.Clients, script string, args ...string) (loadgen.Producer, error) {
	modules, err := tools.installed("node/node_modules")
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("node", append([]string{filepath.Join(tools.dir, "programs", script)}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+modules)
	return start(c, cmd)
}

// start runs a program until the end of the run, and then kills it with whatever it has not sent.
func start(c *loadgen.Clients, cmd *exec.Cmd) (loadgen.Producer, error) {
	stamps, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	events, eventsWriter := io.Pipe()
	log := &launch.Output{}
	cmd.Stdout = eventsWriter
	cmd.Stderr = log
	process, err := launch.Start(cmd)
	if err != nil {
		return nil, err
	}
	c.Defer(process.Kill)
	go func() {
		process.Wait()
		_ = eventsWriter.Close() // never fails
	}()
	go func() {
		for lines := bufio.NewScanner(events); lines.Scan(); {
			report(c.Recorder, lines.Text())
		}
		_ = events.Close() // never fails
		text := log.All()
		c.Abort(fmt.Errorf("%s has ended: %s", cmd.Args[0], text[max(0, len(text)-1000):]))
	}()
	return loadgen.SendFunc(func(_ context.Context, m loadgen.Message) {
		_, _ = io.WriteString(stamps, m.Stamp()+"\n") // fails only if the program has ended, which is reported above
	}), nil
}

func report(rec *loadgen.Recorder, line string) {
	event, rest, _ := strings.Cut(line, " ")
	stamp, reason, _ := strings.Cut(rest, " ")
	scheduled, err := loadgen.ParseStamp([]byte(stamp))
	switch {
	case err == nil && event == "acknowledged":
		rec.Published(scheduled, nil)
	case err == nil && event == "failed":
		rec.Published(scheduled, errors.New(reason))
	case err == nil && event == "received":
		rec.Received(scheduled)
	default:
		rec.Failed(fmt.Errorf("the client printed %.200q", line))
	}
}
