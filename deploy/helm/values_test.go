//go:build integration

package helm_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChartLints(t *testing.T) {
	for _, values := range []string{"--set=userID=null", "--values=testdata/secure.yaml"} {
		out, err := helm(t, os.DevNull, "lint", "--strict", "weir", required, values)
		require.NoError(t, err, out)
	}
}

func TestChartServesOtherProtocols(t *testing.T) {
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set=protocols.mqtt=1883")
	require.NoError(t, err, out)
	for _, want := range []string{"--mqtt-listen=:1883", "containerPort: 1883", "port: 1883, targetPort: mqtt"} {
		require.Contains(t, out, want)
	}
	require.NotContains(t, out, "sqs-listen")
	require.NotContains(t, out, "name: sqs")
}

func TestChartMountsTheAccessKeyFile(t *testing.T) {
	const signed = "--set=protocols.sqs=9324,sasl.mechanisms={PLAIN},sasl.bootstrapSecret=first"
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, signed)
	require.Error(t, err)
	require.Contains(t, out, "require sasl.accessKeySecret")
	out, err = helm(t, os.DevNull, "template", "weir", "weir", required, signed+",sasl.accessKeySecret=root")
	require.NoError(t, err, out)
	require.Contains(t, out, "--access-key-file=/etc/weir/access-key/key")
	require.Contains(t, out, "mountPath: /etc/weir/access-key")
}

func TestChartRefusesBadValues(t *testing.T) {
	for set, want := range map[string]string{
		"image.repository=":                   "repository",
		"objectStore.secret=":                 "secret",
		"controller.replicas=2":               "replicas",
		"broker.replica=2":                    "replica",
		"broker.memory=255Mi":                 "memory",
		"broker.memory=2G":                    "memory",
		"broker.replicas=0":                   "raise it or set autoscaling.enabled",
		"autoscaling.min=7":                   "autoscaling.min exceeds",
		"autoscaling.spot.enabled=true":       "requires autoscaling.spot.nodeSelector",
		"autoscaling.headroom=7":              "autoscaling.headroom exceeds",
		"autoscaling.headroom=0.5":            "headroom",
		"autoscaling.schedule={9-17}":         "schedule",
		"autoscaling.schedule={9:00-17:00=7}": "exceeds autoscaling.max",
		"clientTLS.clientAuth=required":       "requires clientTLS.secret",
		"sasl.mechanisms={PLAIN}":             "require sasl.bootstrapSecret",
		"sasl.bootstrapSecret=admin":          "requires sasl.mechanisms",
		"broker.settings.wal=volume":          "remove wal from settings",
		"settings.form=true":                  "remove form from settings",
		"broker.settings.lease=5s":            "lease must match",
		"settings.adopt-store=true":           "remove adopt-store from settings",
		"protocols.mqtt=9092":                 "mqtt",
		"walBudget=fast":                      "walBudget",
		"walBudget=25,settings.wal-budget=5":  "remove one of the two",
		"adoptStore=once":                     "adoptStore",
		"settings.wal-objstore-config=/a":     "remove wal-objstore-config from settings",

		"walStore.secret=a,objectStore.secret=a": "must name different stores",
	} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set="+set)
		require.Error(t, err, set)
		require.Contains(t, out, want, set)
	}
}

func TestChartRendersHeadroomAndSchedule(t *testing.T) {
	values := writeFile(t, t.TempDir(), "values.yaml", `
autoscaling: {enabled: true, headroom: 50%, timeZone: Asia/Tokyo,
  schedule: ["sat,sun 09:00-17:00=4", "22:00-02:00=2"]}`)
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--values="+values)
	require.NoError(t, err, out)
	for _, want := range []string{
		`"--scale-headroom=50%"`, `"--scale-schedule=sat,sun 09:00-17:00=4;22:00-02:00=2"`, `"--scale-time-zone=Asia/Tokyo"`,
	} {
		require.Contains(t, out, want)
	}
}

func TestChartRendersSettingsAndResources(t *testing.T) {
	values := writeFile(t, t.TempDir(), "values.yaml", `
settings: {upload-size: 16777216, balance: true, rack: "a: #b"}
controller: {settings: {balance: false}}
broker: {memory: 3Gi, drainSeconds: 100, settings: {sasl-oauth-audience: [x, z], wal-commit: [delay=5ms, rate=50]}}`)
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--values="+values)
	require.NoError(t, err, out)
	for _, want := range []string{
		`"--upload-size=16777216"`, `"--balance=true"`, `"--balance=false"`, `"--rack=a: #b"`, `"--sasl-oauth-audience=x,z"`,
		"--memory=3GiB", "limits: {memory: 4096Mi}", "--drain=100s", "terminationGracePeriodSeconds: 130",
		`"--wal-commit=delay=5ms,rate=50"`,
	} {
		require.Contains(t, out, want)
	}
	require.NotContains(t, out, "kind: Role", "only the autoscaler needs the Kubernetes API")
	require.NotContains(t, out, "automountServiceAccountToken: true")
}

func TestEveryPodGetsTheWALStores(t *testing.T) {
	out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set=autoscaling.enabled=true",
		"--set=walStore.secret=express,walStore.previousSecret=old")
	require.NoError(t, err, out)
	pods := strings.Count(out, "- --objstore-config=")
	require.GreaterOrEqual(t, pods, 3)
	for _, want := range []string{
		"- --wal-objstore-config=/etc/weir/wal-objstore/objstore.yaml", "mountPath: /etc/weir/wal-objstore,",
		`{name: wal-objstore, secret: {secretName: "express"`, `{name: previous-wal-objstore, secret: {secretName: "old"`,
		"- --previous-wal-objstore-config=/etc/weir/previous-wal-objstore/objstore.yaml",
	} {
		require.Equal(t, pods, strings.Count(out, want), want)
	}
}

func TestAdoptStoreReachesEveryPodOnlyWhenSet(t *testing.T) {
	for set, perPod := range map[string]int{"adoptStore=true": 1, "adoptStore=false": 0, "adoptStore=null": 0} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set=autoscaling.enabled=true,"+set)
		require.NoError(t, err, out)
		require.Equal(t, perPod*strings.Count(out, "- --objstore-config="), strings.Count(out, "- --adopt-store\n"), set)
	}
}

func TestTheWALBudgetReachesEveryPodOnlyWhenSet(t *testing.T) {
	for budget, perPod := range map[string]int{"none": 1, "25": 1, "": 0} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set=walBudget="+budget)
		require.NoError(t, err, out)
		pods := strings.Count(out, "- --objstore-config=")
		require.Equal(t, perPod*pods, strings.Count(out, "- --wal-budget="+budget+"\n"), budget)
	}
}

func TestOnlyBrokerPodsAreSafeToEvict(t *testing.T) {
	const safe = `"cluster-autoscaler.kubernetes.io/safe-to-evict":"true"`
	for set, want := range map[string]int{
		"--set=podAnnotations.team=a":    1,
		"--set=autoscaling.enabled=true": 2,
		`--set-string=podAnnotations.cluster-autoscaler\.kubernetes\.io/safe-to-evict=false`: 0,
	} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", required, set)
		require.NoError(t, err, out)
		require.Equal(t, want, strings.Count(out, safe), set)
	}
}

func TestChartNamesTheBootstrapBrokersOnlyIfNoFleetPodIsOne(t *testing.T) {
	const external = ",external.protocols={kafka},external.brokers.type=PodIP,external.allowUnauthenticated=true"
	for values, named := range map[string]bool{
		"autoscaling.enabled=true":                   true,
		"autoscaling.enabled=false":                  false,
		"autoscaling.enabled=true,broker.replicas=1": false,
		"autoscaling.enabled=true" + external:        false,
	} {
		out, err := helm(t, os.DevNull, "template", "weir", "weir", required, "--set="+values)
		require.NoError(t, err, out)
		if named {
			require.Contains(t, out, "--bootstrap-brokers=100,101,102\n")
			require.Contains(t, out, "{name: kafka, containerPort: 9092}", "the fixed brokers")
			require.Contains(t, out, "{name: kafka-direct, containerPort: 9092}", "the fleet")
		} else {
			require.NotContains(t, out, "--bootstrap-brokers", values)
			require.NotContains(t, out, "kafka-direct", values)
		}
	}
}
