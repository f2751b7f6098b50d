//go:build integration

package userapi

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/internal/harness/launch"
)

var screenshotDir = flag.String("screenshots", "", "directory for screenshots of the console's views")

func seedShop(r *rig) {
	r.addTenant("shop", "bob")
	r.addQueue("jobs")
	r.addQueue("parked")
	r.loggedIn("bob").create("orders", 3, object{"retention.ms": "3d"})
	bob, now := r.client("bob"), time.Now()
	for i := range 60 {
		r.produce(bob, &kgo.Record{
			Topic: "orders", Partition: int32(i % 3), Key: fmt.Append(nil, "customer-", i%7),
			Value:     fmt.Appendf(nil, `{"order":%d,"status":"paid","total":%d.50,"items":["lamp","desk"]}`, 1000+i, 20+i),
			Timestamp: now.Add(time.Duration(i-60) * time.Minute),
		})
	}
	const markup = `<img src=x onerror="document.title='owned'">`
	r.produce(bob,
		&kgo.Record{Topic: "orders", Key: []byte("exact"), Headers: []kgo.RecordHeader{
			{Key: "trace", Value: []byte("4bf92f3577b34da6")}, {Key: markup, Value: []byte(markup)}, {Key: "none"},
		}, Value: []byte(`{"z":12345678901234567890123,"2":1.10,"1":[],"a":{"b":[true,null,"x\"y"]}}`)},
		&kgo.Record{Topic: "orders", Key: []byte{0, 0, 0, 42}, Value: []byte("\x00\x00\x00\x00\a\xfe\ndesk lamp\xff\x01")},
		&kgo.Record{Topic: "orders", Key: []byte(markup), Value: []byte(markup + "\u202e")},
		&kgo.Record{Topic: "orders", Key: []byte{}})
	txn := r.client("bob", kgo.TransactionalID("checkout-1"))
	require.NoError(r.t, txn.BeginTransaction())
	r.produce(txn, &kgo.Record{Topic: "orders", Partition: 1, Value: []byte("rolled back")})
	require.NoError(r.t, txn.EndTransaction(r.t.Context(), kgo.TryAbort))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 8, -1)
	require.NoError(r.t, kadm.NewClient(bob).CommitAllOffsets(r.t.Context(), "billing", offsets))
	r.client("bob", kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.ClientID(markup))
	for i := range 26 {
		r.device("admin", fmt.Sprintf("lamp-%02d", i))
	}
	r.device("admin", markup)
}

// seedSchemas gives the shop a topic with a schema.
func seedSchemas(r *rig) {
	registry := r.addRegistry("shop")
	r.loggedIn("bob").create("avro", 1, nil)
	r.produce(r.client("bob"),
		&kgo.Record{Topic: "avro", Key: registry.Sample("avro-string").Value, Value: registry.Sample("avro").Value},
		&kgo.Record{Topic: "avro", Value: registry.Sample("protobuf").Value},
		&kgo.Record{Topic: "avro", Value: []byte(`{"from": "Python", "name": "Ren\u00e9e \ud83d\ude00 \u202e\u0022"}`)},
		&kgo.Record{Topic: "avro", Value: []byte("\x00\x00\x00\x03\xe7?")})
}

// TestUserViewsInChromium runs the steps of testdata/steps.js.
func TestUserViewsInChromium(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	seedShop(r)
	seedSchemas(r)
	mux := http.NewServeMux()
	mux.Handle(Prefix, r.api)
	mux.HandleFunc("/", func(w http.ResponseWriter, req *http.Request) {
		name, isAsset := strings.CutPrefix(req.URL.Path, "/console/")
		if !isAsset {
			name = "index.html"
		}
		w.Header().Set("Content-Security-Policy", console.Policy)
		http.ServeFile(w, req, filepath.Join("..", "assets", name))
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	steps, err := os.ReadFile("testdata/steps.js")
	require.NoError(t, err)
	browser, err := launch.StartChromium(t.TempDir())
	require.NoError(t, err)
	defer browser.Close()
	evaluate := func(script string) json.RawMessage {
		value, err := browser.Evaluate(script)
		require.NoError(t, err)
		return value
	}
	require.NoError(t, browser.Navigate(server.URL+"/login"))
	evaluate(string(steps))
	var names []string
	require.NoError(t, json.Unmarshal(evaluate("Object.keys(steps)"), &names))
	for _, name := range names {
		width := 1280
		if strings.HasPrefix(name, "narrow") {
			width = 380
		}
		require.NoError(t, browser.Resize(width, 860))
		if failure := string(evaluate(fmt.Sprintf("run(%q)", name))); failure != `""` {
			t.Errorf("%s: %s", name, failure)
		}
		if *screenshotDir != "" {
			require.NoError(t, browser.Screenshot(filepath.Join(*screenshotDir, name+".png")))
		}
	}
}
