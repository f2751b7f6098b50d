package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/bench/benchtable"
)

const repository = "../../.."

func read(t *testing.T, root, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	require.NoError(t, err)
	return string(text)
}

func write(t *testing.T, root, file, text string) {
	t.Helper()
	path := filepath.Join(root, file)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestTheReadmeHasTheFiguresOfThePage(t *testing.T) {
	readme := read(t, repository, readmeFile)
	current, err := benchtable.SpliceHeadline(readme, read(t, repository, pageFile))
	require.NoError(t, err)
	require.Equal(t, current, readme, "make figures-table writes the README's table; do not edit it")
}

// peerRows returns the rows that the README needs. weir has 2 on the volume WAL and 3 on the object WAL, its peer 5.
func peerRows() (rows []benchtable.Row) {
	once := func(figure float64) benchtable.Cell { return benchtable.Cell{Planned: 1, Runs: []float64{figure}} }
	for _, r := range []struct{ name, measure string }{
		{"Kafka, 1 KiB batched, 16 partitions", "Messages/s"},
		{"Kafka, one send", "Median, ms"},
	} {
		rows = append(rows, benchtable.Row{
			Case: r.name, Measure: r.measure, Volume: once(2), Object: once(3), Peer: once(5), PeerName: "Peer",
		})
	}
	return rows
}

// savedRun returns a copy of the pages, with a part in "parts" for the peers and for each of the Makefile's tables.
func savedRun(t *testing.T) (root string, names []string) {
	t.Helper()
	root = t.TempDir()
	for _, file := range []string{pageFile, chartFile, readmeFile} {
		write(t, root, file, read(t, repository, file))
	}
	save := func(name string, part benchtable.Part) {
		part.Origin = benchtable.Origin{Commit: "c0ffee", Hardware: "2 cores"}
		part.Finished = true
		text, err := json.Marshal(part)
		require.NoError(t, err)
		write(t, root, "parts/"+name+".json", string(text))
		names = append(names, name)
	}
	save("peers", benchtable.Part{Rows: peerRows()})
	list := regexp.MustCompile(`TABLE_PARTS = \$\(addprefix figures-,([^)]+)\)`)
	tables := list.FindStringSubmatch(read(t, repository, "cmd/bench/bench.mk"))
	require.NotNil(t, tables, "cmd/bench/bench.mk has no TABLE_PARTS")
	for name := range strings.FieldsSeq(strings.ReplaceAll(tables[1], `\`, "")) {
		save("figures-"+name, benchtable.Part{Output: benchtable.Output{Text: "| Part |\n| --- |\n| " + name + " |\n"}})
	}
	return root, names
}

func TestTheMakefilesPartsFillThePage(t *testing.T) {
	root, names := savedRun(t)
	require.NoError(t, publish(root, filepath.Join(root, "parts"), names))
	page := read(t, root, pageFile)
	require.Contains(t, page, "from commit `c0ffee` on one machine: 2 cores.")
	require.Contains(t, page, "<!-- begin: make figures-zonal -->\n\n| Part |\n| --- |\n| zonal |\n\n<!-- end:")
	require.Contains(t, read(t, root, readmeFile), "| One send, median in ms | 3 | 2 | 5 |\n")

	require.NoError(t, publish(root, filepath.Join(root, "parts"), names))
	require.Equal(t, page, read(t, root, pageFile))
}

func TestNothingIsWrittenWithoutAllTables(t *testing.T) {
	root, names := savedRun(t)
	last := len(names) - 1
	require.ErrorContains(t, publish(root, filepath.Join(root, "parts"), names[:last]), names[last])
	require.ErrorContains(t, publish(root, filepath.Join(root, "parts"), names[1:]), "for the headline")
	for _, file := range []string{pageFile, chartFile, readmeFile} {
		require.Equal(t, read(t, repository, file), read(t, root, file))
	}
}
