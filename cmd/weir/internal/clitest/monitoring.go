package clitest

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"
)

// AlertsFile holds the alert rules that weir ships, from the root of the repository.
const AlertsFile = "deploy/monitoring/alerts.yaml"

// MonitoringQuery is a PromQL expression, and the templates that name labels of its result.
type MonitoringQuery struct{ Name, Expr, Templates string }

// DashboardQueries returns the queries of the dashboard. root is the path of the repository.
func DashboardQueries(t *testing.T, root string) (list []MonitoringQuery) {
	data, err := os.ReadFile(filepath.Join(root, "deploy/monitoring/dashboard.json"))
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	require.NoError(t, json.Unmarshal(data, &dashboard))
	variables := strings.NewReplacer("$job", "weir", "$__rate_interval", "1m")
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			list = append(list, MonitoringQuery{p.Title, variables.Replace(target.Expr), target.LegendFormat})
		}
	}
	require.NotEmpty(t, list)
	return list
}

// AlertQueries returns the queries of the alert rules. root is the path of the repository.
func AlertQueries(t *testing.T, root string) (list []MonitoringQuery) {
	data, err := os.ReadFile(filepath.Join(root, AlertsFile))
	require.NoError(t, err)
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct{ Summary, Runbook string }
			}
		}
	}
	require.NoError(t, yaml.Unmarshal(data, &file))
	for _, rule := range file.Groups[0].Rules {
		require.NotEmpty(t, rule.Annotations.Runbook, rule.Alert)
		list = append(list, MonitoringQuery{rule.Alert, rule.Expr, rule.Annotations.Summary})
	}
	require.NotEmpty(t, list)
	return list
}

// MakeMonitoredTraffic produces 10 records to orders, reads them, commits offset 4 for group, and causes an error.
func MakeMonitoredTraffic(t *testing.T, group string, seeds ...string) {
	c := NewClient(t, seeds, kgo.ConsumeTopics("orders"))
	admin := kadm.NewClient(c)
	_, err := admin.CreateTopic(t.Context(), 3, -1, nil, "orders")
	require.NoError(t, err)
	_, err = admin.CreateTopic(t.Context(), 3, -1, nil, "orders")
	require.Error(t, err)
	for range 10 {
		require.NoError(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
	}
	require.NoError(t, c.PollFetches(t.Context()).Err())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 4, -1)
	require.NoError(t, admin.CommitAllOffsets(t.Context(), group, offsets))
}
