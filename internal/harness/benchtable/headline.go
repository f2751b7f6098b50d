package benchtable

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/weirmq/weir/internal/harness/loadgen"
)

// headline is a row of the README's table.
type headline struct {
	label, peer string   // in the README's words
	name        string   // of the case in the table of peers
	measures    []string // whose medians share a cell
}

func headlines() []headline {
	rate := []string{"Messages/s"}
	return []headline{{
		label: "Kafka, batched to 16 partitions, messages/s", peer: "one Apache Kafka node without fsync",
		name: "Kafka, 1 KiB batched, 16 partitions", measures: rate,
	}, {
		label: "Kafka, one send, median / p99 in ms", peer: "the same node",
		name: "Kafka, one send", measures: []string{"Median, ms", "p99, ms"},
	}, {
		label: "Kafka, 32 producers that wait for each send, messages/s", peer: "the same node",
		name: "Kafka, 32 unbatched producers", measures: rate,
	}, {
		label: "The same on three nodes", peer: "three Kafka nodes with three replicas",
		name: "Kafka on three nodes, producing 1 KiB, 32 producers, one in flight each", measures: []string{"Records/s"},
	}, {
		label: "AMQP, publish and consume, messages/s", peer: "a RabbitMQ quorum queue",
		name: "AMQP, publish and consume", measures: rate,
	}, {
		label: "SQS, send, receive and delete, messages/s", peer: "ElasticMQ in memory",
		name: "SQS, send, receive and delete", measures: rate,
	}}
}

// SpliceHeadline returns the README with the medians of the page's table of peers. It reads the page and not the parts,
// so that a test can compare the two files without any measurement.
func SpliceHeadline(readme, page string) (string, error) {
	target, targetErr := findBlock(readme, headlineBlock)
	medians, mediansErr := readMedians(page)
	if err := errors.Join(targetErr, mediansErr); err != nil {
		return "", err
	}
	text := loadgen.Header("Load", "weir, volume WAL", "weir, object WAL", "For comparison")
	for _, h := range headlines() {
		var volume, object, peer []string
		for _, measure := range h.measures {
			onVolume, found := medians[lineKey{h.name, measure, "Volume"}]
			if !found {
				return "", fmt.Errorf("the table of peers has no %q of %q for the headline", measure, h.name)
			}
			volume = append(volume, onVolume.own)
			object = append(object, cmp.Or(medians[lineKey{h.name, measure, "Object"}].own, "Not measured"))
			peer = append(peer, onVolume.peer)
		}
		text += loadgen.Row(h.label, strings.Join(volume, " / "), strings.Join(object, " / "),
			strings.Join(peer, " / ")+" for "+h.peer)
	}
	return target.pageWith(text), nil
}

// lineKey identifies a line of the table of peers.
type lineKey struct{ name, measure, wal string }

// lineMedians are the medians of a line, as the page prints them.
type lineMedians struct{ own, peer string }

func readMedians(page string) (map[lineKey]lineMedians, error) {
	peers, err := findBlock(page, peersBlock)
	if err != nil {
		return nil, err
	}
	tables, err := parseTables(peers.text)
	if err != nil {
		return nil, err
	}
	if len(tables) != 1 || loadgen.Header(tables[0].columns...) != Header() {
		return nil, fmt.Errorf("%s is not followed by the table of peers", beginMarker(peersBlock))
	}
	median := func(cell string) string {
		figure, _, _ := strings.Cut(cell, " ")
		return strings.TrimSuffix(figure, ",") // a count of failed runs may follow
	}
	medians := map[lineKey]lineMedians{}
	var name string
	for _, row := range tables[0].rows {
		name = cmp.Or(row[0], name) // only the first line of a case names it
		_, peer, _ := strings.Cut(row[4], ": ")
		medians[lineKey{name, row[1], row[2]}] = lineMedians{median(row[3]), median(peer)}
	}
	return medians, nil
}
