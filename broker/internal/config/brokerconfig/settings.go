package brokerconfig

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
)

// Settings lists every setting that can be altered, sorted by name. It is read-only.
var Settings = collect()

// tuning lists Kafka settings that weir accepts without effect, because deployment tools and guides set them beside the
// settings that matter.
var tuning = []string{
	"background.threads", "follower.replication.throttled.rate", "leader.replication.throttled.rate",
	"log.cleaner.backoff.ms", "log.cleaner.threads", "log.retention.check.interval.ms", "num.io.threads",
	"num.network.threads", "num.recovery.threads.per.data.dir", "num.replica.fetchers",
	"offsets.topic.replication.factor", "replica.alter.log.dirs.io.max.bytes.per.second", "replica.fetch.max.bytes",
	"replica.fetch.response.max.bytes", "transaction.state.log.min.isr", "transaction.state.log.replication.factor",
}

// Listed reports whether a broker describes a setting even if nobody has set it.
func Listed(name string) bool { return !slices.Contains(tuning, name) }

func collect() (list []topicconfig.Setting) {
	for _, s := range clustersettings.Table {
		list = append(list, topicconfig.Setting{
			Name: s.Name, Default: s.Text(s.Default), Domain: domain(typeOf(s), s.Expected(), s.ParseText),
			Doc: strings.ToUpper(s.Doc[:1]) + s.Doc[1:] + ". The server flag is --" + s.Flag + ".",
		})
	}
	for _, a := range clustersettings.Aliases {
		s := clustersettings.Table[a.ID]
		list = append(list, topicconfig.Setting{
			Name: a.Name, Default: a.Text(s.Default), Domain: domain(topicconfig.Int, a.Expected(), a.ParseText),
			Doc: s.Name + " in a coarser unit. It applies unless a finer one is set.",
		})
	}
	addDefault := func(s topicconfig.Setting) {
		if _, listed := clustersettings.Find(s.Synonym); !listed && s.Synonym != "" {
			s.Name, s.Synonym = s.Synonym, ""
			list = append(list, s)
		}
	}
	for _, s := range topicconfig.Settings {
		addDefault(s)
	}
	for _, s := range groupconfig.Settings {
		if s.Synonym != s.Name {
			addDefault(s)
		}
	}
	for _, name := range tuning {
		list = append(list, topicconfig.Setting{
			Name: name, Domain: topicconfig.Range(topicconfig.Long, 0, math.MaxInt64),
			Doc: "No effect: it tunes a part of Kafka that weir does not have.",
		})
	}
	slices.SortFunc(list, func(a, b topicconfig.Setting) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func domain(t topicconfig.Type, expected string, parse func(string) (int64, bool)) topicconfig.Domain {
	return topicconfig.NewDomain(t, expected, func(text string) (string, bool) {
		_, ok := parse(text)
		return canonical(t, text), ok
	})
}

// canonical returns a value in the spelling in which a topic setting of the same type would be stored.
func canonical(t topicconfig.Type, text string) string {
	switch t {
	case topicconfig.Int, topicconfig.Long:
		n, _ := strconv.ParseInt(text, 10, 64) // the caller rejects other text
		return strconv.FormatInt(n, 10)
	case topicconfig.Boolean:
		return strings.ToLower(text)
	default:
		return strings.ReplaceAll(text, " ", "")
	}
}

func typeOf(s clustersettings.Setting) topicconfig.Type {
	switch {
	case s.Unit == clustersettings.Bool:
		return topicconfig.Boolean
	case s.Unit == clustersettings.Ratio:
		return topicconfig.Double
	case s.Unit == clustersettings.Clock, s.Unit == clustersettings.Budget:
		return topicconfig.String
	case s.Unit == clustersettings.Policy:
		return topicconfig.List
	case s.Max == clustersettings.Unlimited:
		return topicconfig.Long
	}
	return topicconfig.Int
}
