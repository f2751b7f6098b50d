package costfile

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/workloadfile"
)

//go:embed reference.yaml
var referenceYAML []byte

const (
	byteRateMax = 1 << 40
	// endOfDay stands for 24:00, whose rate may differ from that of the next day's 00:00.
	endOfDay = cost.Day - time.Nanosecond
)

// ReferenceWorkload returns the 24-hour workload of the published comparison.
func ReferenceWorkload() cost.Workload {
	w, err := ParseWorkload("reference.yaml", referenceYAML)
	if err != nil {
		panic(err)
	}
	return w
}

// LoadWorkload reads a workload file.
func LoadWorkload(path string) (cost.Workload, error) {
	f, err := workloadfile.Load(path)
	if err != nil {
		return cost.Workload{}, err
	}
	return dailyWorkload(path, f)
}

// ParseWorkload parses a workload file. file names it in errors, and names a workload that has no name.
func ParseWorkload(file string, data []byte) (cost.Workload, error) {
	f, err := workloadfile.Parse(file, data)
	if err != nil {
		return cost.Workload{}, err
	}
	return dailyWorkload(file, f)
}

func dailyWorkload(file string, f workloadfile.File) (cost.Workload, error) {
	if len(f.Rates) == 0 {
		return cost.Workload{}, fmt.Errorf(
			"%s: producerRate: 0 means as fast as possible, which has no price; set the messages per second", file)
	}
	w := cost.Workload{
		Name: cmp.Or(f.Name, file), Topics: f.Topics, PartitionsPerTopic: f.PartitionsPerTopic, MessageSize: f.MessageSize,
		Producers: f.Producers, Subscriptions: f.Subscriptions, Consumers: f.Consumers,
		Keyed: f.Skew > 0 || f.KeyDistributor != "" && f.KeyDistributor != "NO_KEY", Skew: f.Skew,
	}
	points := f.Rates
	if !f.Daily && len(points) > 1 {
		points = firstDay(points)
		w.Warnings = append(w.Warnings, "producerRateList counts minutes from the start of a run: the day is that "+
			"run's first 24 hours, and the last rate holds until they end")
	}
	for _, p := range points {
		if p.Messages*float64(f.MessageSize) > byteRateMax {
			return cost.Workload{}, fmt.Errorf("%s: %.0f messages of %d bytes per second exceed the limit of 1 TiB/s",
				file, p.Messages, f.MessageSize)
		}
		w.Rates = append(w.Rates, cost.RatePoint{At: min(p.At, endOfDay), Messages: p.Messages})
	}
	return w, nil
}

// firstDay returns the points of a run from 00:00 to 24:00, with one at either end.
func firstDay(run []workloadfile.RatePoint) []workloadfile.RatePoint {
	points := slices.Clone(run)
	if points[0].At > 0 {
		points = slices.Insert(points, 0, workloadfile.RatePoint{Messages: points[0].Messages})
	}
	end := workloadfile.RatePoint{At: cost.Day, Messages: points[len(points)-1].Messages}
	if i := slices.IndexFunc(points, func(p workloadfile.RatePoint) bool { return p.At >= cost.Day }); i >= 0 {
		from, to := points[i-1], points[i]
		end.Messages = from.Messages + (to.Messages-from.Messages)*float64(cost.Day-from.At)/float64(to.At-from.At)
		points = points[:i]
	}
	return append(points, end)
}
