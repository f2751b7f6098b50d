//go:build integration

package userapi

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/internal/observe/console"
)

var screenshotDir = flag.String("screenshots", "", "directory for screenshots of the console's views")

// chromium is one tab, driven by the DevTools protocol over a pipe.
type chromium struct {
	t       *testing.T
	in      *os.File
	out     *bufio.Reader
	session string
	lastID  int
}

func startChromium(t *testing.T) *chromium {
	commands, in, err := os.Pipe()
	require.NoError(t, err)
	out, responses, err := os.Pipe()
	require.NoError(t, err)
	cmd := exec.Command("chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-extensions",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--remote-debugging-pipe",
		"--user-data-dir="+t.TempDir())
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	cmd.ExtraFiles = []*os.File{commands, responses}
	require.NoError(t, cmd.Start(), "the test needs chromium on PATH")
	require.NoError(t, commands.Close())
	require.NoError(t, responses.Close())
	t.Cleanup(func() {
		_ = in.Close() // which ends Chromium
		_ = cmd.Wait()
		_ = out.Close()
	})
	c := &chromium{t: t, in: in, out: bufio.NewReader(out)}
	target := c.call("Target.createTarget", object{"url": "about:blank"}).TargetID
	c.session = c.call("Target.attachToTarget", object{"targetId": target, "flatten": true}).SessionID
	c.call("Emulation.setDeviceMetricsOverride",
		object{"width": 1280, "height": 900, "deviceScaleFactor": 1, "mobile": false})
	return c
}

type devToolsResult struct {
	TargetID, SessionID string
	Data                []byte
	Result              struct{ Value json.RawMessage }
	ExceptionDetails    json.RawMessage
}

func (c *chromium) call(method string, params object) devToolsResult {
	c.lastID++
	command := object{"id": c.lastID, "method": method, "params": params}
	if c.session != "" {
		command["sessionId"] = c.session
	}
	data, err := json.Marshal(command)
	require.NoError(c.t, err)
	_, err = c.in.Write(append(data, 0))
	require.NoError(c.t, err)
	for {
		data, err := c.out.ReadBytes(0)
		require.NoError(c.t, err)
		var response struct {
			ID     int
			Result devToolsResult
			Error  json.RawMessage
		}
		require.NoError(c.t, json.Unmarshal(data[:len(data)-1], &response))
		if response.ID == c.lastID {
			require.Empty(c.t, string(response.Error), method)
			return response.Result
		}
	}
}

// evaluate returns the JSON of an expression's value.
func (c *chromium) evaluate(script string) string {
	r := c.call("Runtime.evaluate", object{"expression": script, "awaitPromise": true, "returnByValue": true})
	require.Empty(c.t, string(r.ExceptionDetails))
	return string(r.Result.Value)
}

func seedShop(r *rig) {
	r.addTenant("shop", "bob")
	r.addQueue("jobs")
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
}

// TestUserViewsInChromium runs the steps of testdata/steps.js.
func TestUserViewsInChromium(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	seedShop(r)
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
	c := startChromium(t)
	c.call("Page.navigate", object{"url": server.URL + "/login"})
	c.evaluate(string(steps))
	var names []string
	require.NoError(t, json.Unmarshal([]byte(c.evaluate("Object.keys(steps)")), &names))
	for _, name := range names {
		if failure := c.evaluate(fmt.Sprintf("run(%q)", name)); failure != `""` {
			t.Errorf("%s: %s", name, failure)
		}
		if *screenshotDir != "" {
			image := c.call("Page.captureScreenshot", object{}).Data
			require.NoError(t, os.WriteFile(filepath.Join(*screenshotDir, name+".png"), image, 0o644))
		}
	}
}
