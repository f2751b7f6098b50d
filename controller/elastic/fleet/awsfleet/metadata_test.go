package awsfleet

import (
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMetadataIdentifiesTheInstance(t *testing.T) {
	for lifecycle, spot := range map[string]bool{"spot": true, "on-demand": false} {
		stub := newMetadataStub(t, here, map[string]string{"instance-life-cycle": lifecycle, "placement/region": "eu-west-1"})
		setEnv(t, serveNothing(t), stub)
		t.Setenv("AWS_REGION", "")
		s, err := Open(t.Context(), true)
		require.NoError(t, err)
		require.Equal(t, here, s.Metadata.Instance)
		require.Equal(t, testZone, s.Metadata.Zone)
		require.Equal(t, spot, s.Metadata.Spot)
		require.Equal(t, "eu-west-1", s.cfg.Region)
	}
}

func TestOpenRefuses(t *testing.T) {
	for _, c := range []struct {
		name, instance string
		status         int
		want           string
	}{
		{"no IMDSv2", here, http.StatusNotFound, "it needs an EC2 instance with IMDSv2"},
		{"access denied", here, http.StatusForbidden, "read instance metadata instance-id"},
		{"no instance id", "", 0, `instance-id: unexpected value ""`},
		{"a proxy's page", "<p>not here</p>", 0, "instance-id: unexpected value"},
	} {
		t.Run(c.name, func(t *testing.T) {
			stub := newMetadataStub(t, c.instance, nil)
			stub.update(func() { stub.status = c.status })
			setEnv(t, serveNothing(t), stub)
			_, err := Open(t.Context(), true)
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestMetadataIsNotContactedUnlessRequested(t *testing.T) {
	stub := newMetadataStub(t, here, nil)
	setEnv(t, serveNothing(t), stub)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_DEFAULTS_MODE", "auto")
	s, err := Open(t.Context(), false)
	require.NoError(t, err)
	_, err = s.Groups(named(t, "spot", "")).Describe(nil)
	require.ErrorContains(t, err, "credentials")

	t.Setenv("AWS_REGION", "")
	_, err = Open(t.Context(), false)
	require.ErrorContains(t, err, "set AWS_REGION")
	stub.update(func() { require.Zero(t, stub.requests) })
}

func TestNotice(t *testing.T) {
	const action, state = "spot/instance-action", "autoscaling/target-lifecycle-state"
	spot := `{"action": "terminate", "time": "2030-01-02T03:04:05Z"}`
	deadline := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct {
		name  string
		items map[string]string
		want  *Notice
	}{
		{"in service", nil, nil},
		{"outside a group", map[string]string{state: ""}, nil},
		{"standby", map[string]string{state: "Standby"}, nil},
		{"group termination", map[string]string{state: "Terminated"}, &Notice{Reason: "Auto Scaling termination"}},
		{"spot", map[string]string{action: spot}, &Notice{"spot interruption", deadline}},
		{"both", map[string]string{action: spot, state: "Terminated"}, &Notice{"spot interruption", deadline}},
		{"malformed", map[string]string{action: `{"time": "soon"}`}, &Notice{Reason: "spot interruption"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := openSession(t, serveNothing(t), newMetadataStub(t, here, c.items)).Metadata.Notice(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.want, got)
		})
	}
}

type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestAwaitNoticeSurvivesAnOutage(t *testing.T) {
	stub := newMetadataStub(t, here, nil)
	m := openSession(t, serveNothing(t), stub).Metadata
	m.poll = time.Millisecond
	stub.update(func() { stub.status = http.StatusForbidden })
	lines, got := make(logLines, 10), make(chan *Notice)
	go func() { got <- m.AwaitNotice(t.Context(), slog.New(slog.NewTextHandler(lines, nil))) }()

	require.Contains(t, <-lines, "cannot poll for termination notices")
	stub.update(func() { stub.status = 0 })
	require.Contains(t, <-lines, "polling for termination notices again")
	stub.update(func() { stub.items["spot/instance-action"] = "{}" })
	require.Equal(t, &Notice{Reason: "spot interruption"}, <-got)
}

func FuzzSpotNotice(f *testing.F) {
	f.Add(`{"action": "stop", "time": "2030-01-02T03:04:05Z"}`)
	f.Add(`{"time": 5}`)
	f.Fuzz(func(t *testing.T, body string) { require.Equal(t, "spot interruption", spotNotice(body).Reason) })
}
