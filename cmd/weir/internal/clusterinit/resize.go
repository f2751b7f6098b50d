package clusterinit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirmq/weir/cmd/weir/internal/profile"
)

// The beginnings of the lines that a size decides.
var (
	nodeSizeLines = []string{sizeHelp, sharedMemoryHelp, "memory:", "wal-budget:", "gather-leaders-below:"}
	javaSizeLines = []string{lingerHelp, "linger.ms=", batchHelp, "batch.size=", "max.request.size=", "buffer.memory="}
)

// Resize gives the cluster in o.Dir the size o.Size. It is the only operation that changes files, and it keeps every
// line that a size does not decide. If it is interrupted, it can be repeated.
func Resize(o Options) (Result, error) {
	c, err := open(o)
	if err != nil {
		return Result{}, err
	}
	earlierBudget := c.Budget
	c.Budget = ""
	if err := errors.Join(c.chooseBudget(o.Budget), c.chooseSize(o.Size)); err != nil {
		return Result{}, err
	}
	edits := []edit{
		{filepath.Join(profile.ClientDir, javaFile), javaSizeLines, c.javaProducerSettings()},
		{filepath.Join(profile.ClientDir, librdkafkaFile), librdkafkaSizeLines, c.librdkafkaSettings()},
		{filepath.Join(profile.ClientDir, producerFile), producerSizeLines, c.librdkafkaProducerSettings()},
	}
	nodeLines := nodeSizeLines
	if c.hasFleet() { // the capacity of the earlier size's machine would mislead the autoscaler
		nodeLines = append(slices.Clone(nodeLines), "capacity:")
	}
	for _, n := range c.nodes {
		edits = append(edits, edit{filepath.Join(n.Name(), ConfigFile), nodeLines, c.sizeSettings()})
	}
	if c.hasFleet() {
		edits = append(edits, edit{filepath.Join(FleetDir, ConfigFile), nodeLines, c.sizeSettings()})
	}
	result := c.result(o.Dir, c.nodes)
	result.Warnings = c.sizeWarnings()
	if earlierBudget != "" && o.Budget == "" {
		result.Warnings = append(result.Warnings, fmt.Sprintf(
			"the size's budget replaces yours; to keep that, repeat this command with --wal-budget %s", earlierBudget))
	}
	for _, e := range edits {
		err := c.apply(e)
		if errors.Is(err, fs.ErrNotExist) { // the directory was moved to its machine, or its node is retired
			if filepath.Base(e.path) == ConfigFile {
				e.text += c.sizeMachineSetting()
			}
			result.Warnings = append(result.Warnings,
				fmt.Sprintf("%s is missing; if it is still in use, set these in it: %s", e.path, e.settings()))
		} else if err != nil {
			return Result{}, err
		}
	}
	data, err := json.Marshal(c.record)
	if err != nil {
		return Result{}, err
	}
	return result, replaceFile(filepath.Join(c.dir, CADir, recordFile), data)
}

// edit removes the lines of a file that begin with one of old, and appends text.
type edit struct {
	path string
	old  []string
	text string
}

func (c *cluster) apply(e edit) error {
	path := filepath.Join(c.dir, e.path)
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := slices.Collect(strings.Lines(string(data)))
	e = c.resizeMachine(e, lines)
	kept := slices.DeleteFunc(lines, func(line string) bool {
		return slices.ContainsFunc(e.old, func(start string) bool { return strings.HasPrefix(line, start) })
	})
	return replaceFile(path, []byte(strings.TrimRight(strings.Join(kept, ""), "\n")+"\n"+e.text))
}

// settings returns the text on one line, without its comments.
func (e edit) settings() string {
	lines := slices.DeleteFunc(strings.Split(e.text, "\n"), func(line string) bool {
		return line == "" || strings.HasPrefix(line, "#")
	})
	return strings.Join(lines, ", ")
}

// replaceFile keeps the file's mode. A node that starts meanwhile reads either the old content or the new.
func replaceFile(path string, data []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	temporary, err := os.CreateTemp(filepath.Dir(path), ".resize-")
	if err != nil {
		return err
	}
	_, err = temporary.Write(data)
	err = errors.Join(err, temporary.Chmod(info.Mode()), temporary.Sync(), temporary.Close())
	if err != nil {
		return errors.Join(err, os.Remove(temporary.Name()))
	}
	return os.Rename(temporary.Name(), path)
}
