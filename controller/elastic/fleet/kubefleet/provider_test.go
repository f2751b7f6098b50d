package kubefleet

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

const (
	listPods     = "GET pods?labelSelector=weir-fleet%3Db"
	getTemplate  = "GET podtemplates/b"
	templateJSON = `{"metadata": {"name": "b", "uid": "t"},
		"template": {"metadata": {"labels": {"a": "1"}}, "spec": {"future": {"field": 9007199254740993}}}}`
)

// exchange is a request that the stub API server expects, and its response.
type exchange struct {
	request, body string
	status        int
	response      string
}

// listing returns pods b-0, b-1 and so on, in the given states.
func listing(states ...string) exchange {
	var items []string
	for i, state := range states {
		meta, rest := "", map[string]string{
			"running": `"spec": {"nodeName": "n"}`, "terminating": `"spec": {"nodeName": "n"}`, "pending": `"spec": {}`,
			"failed":  `"status": {"phase": "Failed"}`,
			"refused": `"status": {"conditions": [{"type": "PodScheduled", "status": "False", "message": "no node"}]}`,
		}[state]
		if state == "terminating" {
			meta = `, "deletionTimestamp": "2026-01-01T00:00:00Z"`
		}
		items = append(items,
			fmt.Sprintf(`{"metadata": {"name": "b-%d", "uid": "u%d", "resourceVersion": "7"%s}, %s}`, i, i, meta, rest))
	}
	return exchange{listPods, "", 200, `{"items": [` + strings.Join(items, ",") + "]}"}
}

func create(name string, status int) exchange {
	return exchange{"POST pods", fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"a":"1","weir-fleet":"b"},`+
		`"ownerReferences":[{"apiVersion":"v1","kind":"PodTemplate","name":"b","uid":"t","controller":true}]},`+
		`"spec":{"future":{"field":9007199254740993},"hostname":%[1]q}}`, name), status, `{"message": "exceeded quota"}`}
}

func remove(number int, version string, status int) exchange {
	return exchange{
		fmt.Sprint("DELETE pods/b-", number), fmt.Sprintf(`{"preconditions":{"uid":"u%d"%s}}`, number, version), status, "",
	}
}

// stub returns a provider whose server expects exactly the script. The token changes after every request.
func stub(t *testing.T, script ...exchange) (*Provider, *host.Scope) {
	dir, pending := t.TempDir(), make(chan exchange, len(script))
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Error(err)
		}
	}
	for _, e := range script {
		pending <- e
	}
	close(pending)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, want := fmt.Sprint("Bearer token-", len(pending)), <-pending
		body, _ := io.ReadAll(r.Body)
		got := r.Method + " " + strings.TrimPrefix(r.RequestURI, "/api/v1/namespaces/ns/")
		if got != want.request || string(body) != want.body || r.Header.Get("Authorization") != token {
			t.Errorf("got %s %s with %q, want %+v with %q", got, body, r.Header.Get("Authorization"), want, token)
		}
		write("token", fmt.Sprintf("token-%d\n", len(pending)))
		w.WriteHeader(max(want.status, http.StatusOK))
		_, _ = io.WriteString(w, want.response)
	}))
	t.Cleanup(func() { server.Close(); require.Empty(t, pending) })
	write("token", fmt.Sprint("token-", len(script)))
	write("namespace", "ns\n")
	write("ca.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	p, err := Open(Config{Addr: server.Listener.Addr().String(), Credentials: dir, SpotTemplate: "b"})
	require.NoError(t, err)
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Node: "test", Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	scope := make(chan *host.Scope)
	h.Go(nil, "test", func(sc *host.Scope) { scope <- sc; <-sc.Done() })
	return p, <-scope
}

func TestDescribe(t *testing.T) {
	p, sc := stub(t, listing("running", "terminating", "refused", "failed", "pending"))
	pools, err := p.Describe(sc)
	require.NoError(t, err)
	require.Equal(t, []fleet.Pool{{
		Market: fleet.Spot, Desired: 3, Refused: "pod b-2 is unschedulable: no node", Waiting: []string{"b-2/u2"},
		Instances: []fleet.Instance{{ID: "b-0/u0"}, {ID: "b-1/u1", Terminating: true}, {ID: "b-4/u4"}},
	}}, pools)
}

func TestAPodAlsoBelongsToTheOwnerThatItsTemplateNames(t *testing.T) {
	annotated := strings.Replace(templateJSON, `"uid"`, `"annotations": {"weir-fleet-owner": "all"}, "uid"`, 1)
	template := exchange{getTemplate, "", 200, annotated}
	created := create("b-0", 201)
	created.body = strings.NewReplacer("true", "false",
		"[", `[{"apiVersion":"v1","kind":"PodTemplate","name":"all","uid":"o","controller":true},`).Replace(created.body)
	p, sc := stub(t,
		listing(), template, exchange{"GET podtemplates/all", "", 404, ""},
		listing(), template, exchange{"GET podtemplates/all", "", 200, `{"metadata": {"name": "all", "uid": "o"}}`}, created)
	require.ErrorContains(t, p.Resize(sc, fleet.Spot, 1), ownerAnnotation)
	require.NoError(t, p.Resize(sc, fleet.Spot, 1))
}

func TestResize(t *testing.T) {
	const unchanged = `,"resourceVersion":"7"`
	template := exchange{getTemplate, "", 200, templateJSON}
	for name, c := range map[string]struct {
		desired int
		script  []exchange
		err     string
	}{
		"repeated": {2, []exchange{listing("running", "refused")}, ""},
		"grows past a terminating pod": {
			3, []exchange{listing("running", "terminating"), template, create("b-2", 201), create("b-3", 201)}, "",
		},
		"another leader launched first": {1, []exchange{
			listing(), template, create("b-0", 409), {"GET pods/b-0", "", 200, `{"metadata": {"labels": {"weir-fleet": "b"}}}`},
		}, ""},
		"a foreign pod has the name": {
			1, []exchange{listing(), template, create("b-0", 409), {"GET pods/b-0", "", 200, "{}"}, create("b-1", 201)}, "",
		},
		"cancels only refused launches": {
			0, []exchange{listing("running", "refused", "pending"), remove(1, unchanged, 200)}, "",
		},
		"cancels only the excess":       {1, []exchange{listing("refused", "refused"), remove(1, unchanged, 200)}, ""},
		"pod scheduled in the meantime": {0, []exchange{listing("refused"), remove(0, unchanged, 409)}, ""},
		"frees a full quota of failed pods": {
			1, []exchange{listing("failed"), template, create("b-1", 403), remove(0, unchanged, 200)},
			"create pod b-1: exceeded quota (HTTP 403)",
		},
		"no template": {1, []exchange{listing(), {getTemplate, "", 404, ""}}, "read PodTemplate b: Not Found (HTTP 404)"},
		"proxy error": {1, []exchange{{listPods, "", 502, "<html>"}}, "Bad Gateway (HTTP 502)"},
		"truncated":   {1, []exchange{{listPods, "", 200, `{"items": [`}}, "unexpected end of JSON"},
	} {
		t.Run(name, func(t *testing.T) {
			p, sc := stub(t, c.script...)
			if err := p.Resize(sc, fleet.Spot, c.desired); c.err == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.err)
			}
			require.ErrorContains(t, p.Resize(sc, fleet.OnDemand, 1), "no PodTemplate is configured for the on-demand pool")
		})
	}
}

func TestTerminate(t *testing.T) {
	for name, script := range map[string][]exchange{
		"running":                  {listing("running", "running", "running"), remove(1, "", 200)},
		"terminating":              {listing("running", "terminating")},
		"gone":                     {listing("running")},
		"deleted in the meantime":  {listing("running", "running"), remove(1, "", 404)},
		"replaced in the meantime": {listing("running", "running"), remove(1, "", 409)},
		"name reused":              {{listPods, "", 200, `{"items": [{"metadata": {"name": "b-1", "uid": "new"}}]}`}},
	} {
		t.Run(name, func(t *testing.T) {
			p, sc := stub(t, script...)
			require.NoError(t, p.Terminate(sc, "b-1/u1"))
		})
	}
}

func TestOpenRefusesBadSettings(t *testing.T) {
	for template, want := range map[string]string{
		"b": "automountServiceAccountToken", "../secrets": "PodTemplate name", strings.Repeat("b", 59): "at most 58",
	} {
		_, err := Open(Config{Addr: "127.0.0.1:1", Credentials: t.TempDir(), OnDemandTemplate: template})
		require.ErrorContains(t, err, want)
	}
}

func FuzzInstantiate(f *testing.F) {
	f.Add([]byte(templateJSON))
	f.Add([]byte("{}"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var template podTemplate
		if json.Unmarshal(data, &template) == nil {
			m := template.instantiate("b-0", nil)
			_, err := json.Marshal(m)
			require.NoError(t, err)
			require.Equal(t, template.Metadata.Name, m.Metadata.Labels[poolLabel])
		}
	})
}

func TestEachZoneHasItsTemplate(t *testing.T) {
	p, sc := stub(t, listing(), exchange{getTemplate, "", 200, templateJSON}, create("b-0", 201),
		exchange{"GET pods?labelSelector=weir-fleet%3Da", "", 200, "{}"}, listing("running"))
	var err error
	p.pools, err = fleet.ParseNames("east=a, west=b", "")
	require.NoError(t, err)
	require.NoError(t, p.ResizeIn(sc, "west", fleet.Spot, 1))
	pools, err := p.Describe(sc)
	require.NoError(t, err)
	require.Equal(t, []fleet.Pool{
		{Zone: "east", Market: fleet.Spot},
		{Zone: "west", Market: fleet.Spot, Desired: 1, Instances: []fleet.Instance{{ID: "b-0/u0"}}},
	}, pools)
}

func TestAPoolThatCannotBeListedLeavesTheOthersUsable(t *testing.T) {
	broken := exchange{"GET pods?labelSelector=weir-fleet%3Da", "", 500, ""}
	p, sc := stub(t, broken, listing("running"), broken, listing("running"), remove(0, "", 200), broken, listing())
	var err error
	p.pools, err = fleet.ParseNames("east=a, west=b", "")
	require.NoError(t, err)
	pools, err := p.Describe(sc)
	require.NoError(t, err)
	require.Contains(t, pools[0].Error, "HTTP 500")
	require.Equal(t, []fleet.Instance{{ID: "b-0/u0"}}, pools[1].Instances)
	require.NoError(t, p.Terminate(sc, "b-0/u0"))
	require.ErrorContains(t, p.Terminate(sc, "a-0/u0"), "HTTP 500")
}
