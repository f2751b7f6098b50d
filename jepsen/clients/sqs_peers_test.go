//go:build integration && sqspeers

package clients

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/weirmq/weir/internal/harness/launch"
)

func TestMNSJava(t *testing.T) {
	withAndWithoutKeys(t, "mns", func(t *testing.T, q *queueServer) {
		q.drive(t, "java", append(launch.SmallJVM(), "-cp", "../../bin/mns/*", "testdata/mns/Walk.java")...)
	})
}

// sqsPeer is a server that takes the steps of a comparison.
type sqsPeer struct {
	endpoint, account string
	handle            string // the last receipt handle that it gave
}

var (
	receiptHandle = regexp.MustCompile(`"ReceiptHandle":"([^"]+)"`)
	// unpredictable matches the values that no two servers share, and the texts of errors.
	unpredictable = regexp.MustCompile(
		`"(MessageId|ReceiptHandle|SequenceNumber|SenderId|NextToken|Message|\w+Timestamp)":"(?:[^"\\]|\\.)*"`)
)

// do returns the status, and then the code of an error or the normalized body of a success.
func (p *sqsPeer) do(t *testing.T, s sqsStep) string {
	base := p.endpoint + "/" + p.account + "/"
	body := strings.NewReplacer("URL/", base, "ACCOUNT", p.account, "HANDLE", p.handle).Replace("{" + s.parameters + "}")
	req, err := http.NewRequestWithContext(t.Context(), "POST", p.endpoint, strings.NewReader(body))
	succeed(t, err)
	req.Header.Set("X-Amz-Target", "AmazonSQS."+s.action)
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=any/20260101/us-east-1/sqs/aws4_request, "+
		"SignedHeaders=host, Signature=0")
	resp, err := http.DefaultClient.Do(req)
	succeed(t, err)
	defer func() { _ = resp.Body.Close() }()
	raw, err := io.ReadAll(resp.Body)
	succeed(t, err)
	var decoded map[string]any
	_ = json.Unmarshal(raw, &decoded) // an empty body is as good as an empty object
	if resp.StatusCode != http.StatusOK {
		code, _, _ := strings.Cut(resp.Header.Get("X-Amzn-Query-Error"), ";")
		if shape, named := decoded["__type"].(string); named && code == "" {
			code = shape[strings.IndexByte(shape, '#')+1:]
		}
		return fmt.Sprint(resp.StatusCode, " ", code)
	}
	result := map[string]any{}
	for name, value := range decoded { // SDKs read an empty collection and an absent one alike
		if text := fmt.Sprint(value); text != "[]" && text != "map[]" && name != "ResponseMetadata" {
			result[name] = value
		}
	}
	sorted, err := json.Marshal(result)
	succeed(t, err)
	if match := receiptHandle.FindSubmatch(sorted); match != nil {
		p.handle = string(match[1])
	}
	text := strings.NewReplacer(base, "URL/", p.account, "ACCOUNT").Replace(string(sorted))
	return "200 " + unpredictable.ReplaceAllString(text, `"$1":"*"`)
}

func TestSQSAgreesWithMoto(t *testing.T) {
	addr, err := launch.FreeAddr()
	succeed(t, err)
	host, port, _ := net.SplitHostPort(addr)
	var server launch.Server
	succeed(t, server.Launch(exec.Command("moto_server", "-H", host, "-p", port)))
	t.Cleanup(server.Kill)
	succeed(t, server.Await(t.Context(), 4*patience, func() bool {
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	}))
	moto := &sqsPeer{endpoint: "http://" + addr, account: "123456789012"}
	weir := &sqsPeer{endpoint: startQueueServer(t, "sqs", false).endpoint, account: "000000000000"}
	for _, s := range sqsSteps() {
		got, peer := weir.do(t, s), moto.do(t, s)
		switch {
		case s.weir == "" && got != peer:
			t.Errorf("%s %.150s\nweir: %.900s\nmoto: %.900s", s.action, s.parameters, got, peer)
		case s.weir != "" && (got == peer || !strings.Contains(got, s.weir)):
			t.Errorf("%s %.150s: weir should differ by %s, because %s\nweir: %.900s\nmoto: %.900s",
				s.action, s.parameters, s.weir, s.because, got, peer)
		}
	}
}
