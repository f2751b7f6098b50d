package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/weirmq/weir/broker/node"
)

// privateLabels hold names that ACLs and tenants can hide.
var privateLabels = []string{"topic", "group"}

// metricsHandler serves the metrics. A stranger gets the same series, so that alerts still fire, but with an alias in
// place of each private name.
func metricsHandler(metrics prometheus.Gatherer, current func() *node.Node) http.HandlerFunc {
	named := promhttp.HandlerFor(metrics, promhttp.HandlerOpts{})
	aliased := promhttp.HandlerFor(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := metrics.Gather()
		if n := current(); n != nil { // asked afterwards: if there is no node now, none has reported a name
			replaceNames(families, n.ClusterID())
		}
		return families, err
	}), promhttp.HandlerOpts{})
	return func(w http.ResponseWriter, r *http.Request) {
		if isStranger(r) {
			aliased.ServeHTTP(w, r)
		} else {
			named.ServeHTTP(w, r)
		}
	}
}

func replaceNames(families []*dto.MetricFamily, cluster string) {
	for _, family := range families {
		for _, series := range family.Metric {
			series.Label = slices.Clone(series.Label) // a collector may keep its labels for the next scrape
			for i, label := range series.Label {
				if slices.Contains(privateLabels, label.GetName()) && label.GetValue() != otherLabel { // alerts select by it
					series.Label[i] = &dto.LabelPair{Name: label.Name, Value: new(aliasOf(label.GetValue(), cluster))}
				}
			}
		}
	}
}

// aliasOf is the same on every node, so that queries can join their series. Its key is the cluster's id, which a
// stranger does not know, and so cannot test a guess.
func aliasOf(name, cluster string) string {
	mac := hmac.New(sha256.New, []byte(cluster))
	_, _ = io.WriteString(mac, name) // a hash never fails
	return "hidden-" + hex.EncodeToString(mac.Sum(nil)[:8])
}
