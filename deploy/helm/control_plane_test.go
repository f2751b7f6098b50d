//go:build integration

// Package helm_test tests the chart on a real Kubernetes control plane on loopback. No kubelet runs: kubelet_test.go
// starts the pods' commands as local processes.
package helm_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

const (
	adminToken    = "test-admin-token"
	waitTimeout   = 3 * time.Minute
	imageAndStore = "--set=image.repository=weir,objectStore.secret=objstore"
	required      = imageAndStore + ",allowAnonymous={cluster,kafka,mqtt,amqp,amqp-management,sqs,mns,rocketmq,remoting}"
)

var weirBinary string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../..", &weirBinary, m.Run)) }

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	poll, timeout := time.Tick(200*time.Millisecond), time.After(waitTimeout)
	for !done() {
		select {
		case <-poll:
		case <-timeout:
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return filepath.Join(dir, name)
}

func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	return addr
}

// start runs a program with only the given environment, and logs its last output if the test fails.
func start(t *testing.T, name string, env []string, program string, args ...string) *launch.Server {
	t.Helper()
	cmd, s := exec.Command(program, args...), &launch.Server{}
	cmd.Env = append(env, "HOME="+t.TempDir())
	require.NoError(t, s.Launch(cmd), "make kubernetes installs the tools")
	t.Cleanup(func() {
		s.Kill()
		if out := s.Output.All(); t.Failed() {
			t.Logf("%s:\n%s", name, out[max(0, len(out)-2000):])
		}
	})
	return s
}

// helm runs Helm on the given kubeconfig, never on the user's.
func helm(t *testing.T, kubeconfig string, args ...string) (string, error) {
	cmd := exec.Command("helm", args...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "KUBECONFIG=" + kubeconfig}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func trusting(t *testing.T, ca *tlstest.CA) *tls.Config {
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM([]byte(readFile(t, ca.File))))
	return &tls.Config{RootCAs: roots}
}

type controlPlane struct {
	addr, kubeconfig string
	ca               *tlstest.CA
	http             *http.Client
}

func startControlPlane(t *testing.T) *controlPlane {
	dir, etcd, peer := t.TempDir(), "http://"+freeAddr(t), "http://"+freeAddr(t)
	c := &controlPlane{addr: freeAddr(t), ca: tlstest.NewCA(t, "kubernetes")}
	c.http = &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(t, c.ca)}, Timeout: time.Minute}
	start(t, "etcd", nil, "etcd", "--data-dir="+filepath.Join(dir, "etcd"), "--listen-client-urls="+etcd,
		"--advertise-client-urls="+etcd, "--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer,
		"--initial-cluster=default="+peer)
	serving, signing := c.ca.Issue("apiserver"), c.ca.Issue("service-accounts")
	_, port, _ := net.SplitHostPort(c.addr)
	server := start(t, "kube-apiserver", nil, "kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1", "--secure-port="+port, "--endpoint-reconciler-type=none",
		"--tls-cert-file="+serving.Cert, "--tls-private-key-file="+serving.Key, "--authorization-mode=RBAC",
		"--token-auth-file="+writeFile(t, dir, "tokens", adminToken+",admin,admin,system:masters\n"),
		"--service-account-issuer=weir-test", "--service-account-key-file="+signing.Cert,
		"--service-account-signing-key-file="+signing.Key, "--service-cluster-ip-range=10.96.0.0/24",
		"--enable-admission-plugins=OwnerReferencesPermissionEnforcement")
	eventually(t, "the API server", func() bool {
		require.True(t, server.Running())
		status, _ := request(c.http, adminToken, "GET", "https://"+c.addr+"/readyz", "")
		return status == http.StatusOK
	})
	c.kubeconfig = writeFile(t, dir, "kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config",
		"clusters": [{"name": "test", "cluster": {"server": "https://%s", "certificate-authority": %q}}],
		"users": [{"name": "test", "user": {"token": %q}}], "current-context": "test",
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, c.addr, c.ca.File, adminToken))
	start(t, "kube-controller-manager", nil, "kube-controller-manager", "--kubeconfig="+c.kubeconfig, "--secure-port=0",
		"--leader-elect=false", "--controllers=statefulset,garbagecollector,resourcequota")
	return c
}

// request returns status 0 if there is no response.
func request(client *http.Client, token, method, url, body string) (status int, response []byte) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, []byte(err.Error())
	}
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer func() { _ = resp.Body.Close() }()
	response, _ = io.ReadAll(resp.Body)
	return resp.StatusCode, response
}

// namespace enforces the restricted Pod Security level, and holds one release named weir.
type namespace struct {
	*controlPlane
	t    *testing.T
	name string
}

func (c *controlPlane) namespace(t *testing.T, name string) *namespace {
	status, body := request(c.http, adminToken, "POST", "https://"+c.addr+"/api/v1/namespaces", fmt.Sprintf(
		`{"metadata": {"name": %q, "labels": {"pod-security.kubernetes.io/enforce": "restricted",
		"pod-security.kubernetes.io/warn": "restricted"}}}`, name))
	require.Equal(t, http.StatusCreated, status, "%s", body)
	return &namespace{c, t, name}
}

func (n *namespace) url(path string) string {
	return "https://" + n.addr + "/api/v1/namespaces/" + n.name + "/" + path
}

func (n *namespace) call(method, path, body string) []byte {
	n.t.Helper()
	status, response := request(n.http, adminToken, method, n.url(path), body)
	require.Equal(n.t, 2, status/100, "%s %s: %s", method, path, response)
	return response
}

func decode[T any](t *testing.T, data []byte) (v T) {
	t.Helper()
	require.NoError(t, json.NewDecoder(bytes.NewReader(data)).Decode(&v), "%s", data)
	return v
}

func (n *namespace) helm(args ...string) {
	n.t.Helper()
	out, err := helm(n.t, n.kubeconfig, append(args, "--namespace="+n.name)...)
	require.NoError(n.t, err, out)
	require.NotContains(n.t, out, "PodSecurity")
	require.NotContains(n.t, out, "unknown field")
}

func (n *namespace) secret(name string, data map[string]string) {
	encoded, err := json.Marshal(data)
	require.NoError(n.t, err)
	n.call("POST", "secrets", fmt.Sprintf(`{"metadata": {"name": %q}, "stringData": %s}`, name, encoded))
}

// mountServiceAccount writes a new token and the other files of a service account to dir.
func (n *namespace) mountServiceAccount(account, dir string) {
	response := n.call("POST", "serviceaccounts/"+account+"/token", "{}")
	issued := decode[struct{ Status struct{ Token string } }](n.t, response)
	writeFile(n.t, dir, "token", issued.Status.Token)
	writeFile(n.t, dir, "ca.crt", readFile(n.t, n.ca.File))
	writeFile(n.t, dir, "namespace", n.name)
}

// schedule binds a pod to a node. From then on, only a kubelet completes its deletion.
func (n *namespace) schedule(pod string) { n.scheduleOn(pod, zones[0]) }

func (n *namespace) scheduleOn(pod, node string) {
	n.call("POST", "pods/"+pod+"/binding", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`, pod, node))
}

func (n *namespace) finishDeletion(pod string) {
	n.call("DELETE", "pods/"+pod+"?gracePeriodSeconds=0", "")
}

func (n *namespace) pods(selector string) []pod {
	return decode[struct{ Items []pod }](n.t, n.call("GET", "pods?labelSelector="+selector, "")).Items
}

func TestOnKubernetes(t *testing.T) {
	c := startControlPlane(t)
	c.addNodes(t)
	t.Run("external", func(t *testing.T) { testExternal(t, c.namespace(t, "external")) })
	t.Run("zones", func(t *testing.T) { testZones(t, c.namespace(t, "zones")) })
	t.Run("recommended", func(t *testing.T) { testRecommended(t, c.namespace(t, "recommended")) })
	t.Run("provider", func(t *testing.T) { testProvider(t, c.namespace(t, "provider")) })
	t.Run("removed pools", func(t *testing.T) { testRemovedPools(t, c.namespace(t, "pools")) })
	t.Run("upgrade", func(t *testing.T) { testUpgrade(t, c.namespace(t, "upgrade")) })
	t.Run("upgrade from an older chart", func(t *testing.T) { testRepairOfAnOlderChart(t, c.namespace(t, "older")) })
	t.Run("cluster", func(t *testing.T) { testCluster(t, c.namespace(t, "cluster")) })
}
