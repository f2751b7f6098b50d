//go:build integration

package clients

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/weirmq/weir/internal/harness/launch"
)

// queueServer serves one HTTP protocol, and has the Kafka topic "orders" with two records.
type queueServer struct {
	endpoint string
	key      struct {
		ID     string `json:"accessKeyId"`
		Secret string `json:"secretAccessKey"`
	}
	signed bool
}

func startQueueServer(t *testing.T, protocol string, signed bool) *queueServer {
	addr, err := launch.FreeAddr()
	succeed(t, err)
	q := &queueServer{endpoint: "http://" + addr, signed: signed}
	q.key.ID, q.key.Secret = "any", "any"
	flags := []string{"--" + protocol + "-listen", addr}
	if signed {
		root := filepath.Join(t.TempDir(), "root")
		succeed(t, os.WriteFile(root, []byte(strings.Repeat("k", 32)), 0o600))
		flags = []string{flags[0], addr + "?protocol=SASL_PLAINTEXT", "--access-key-file", root}
	}
	s := startServer(t, flags...)
	s.mustWeir("one\n\xff\n", "produce", "orders")
	if signed {
		s.mustWeir("password\n", "user", "set", "alice")
		succeed(t, json.Unmarshal([]byte(s.mustWeir("", "user", "key", "create", "alice", "--json")), &q.key))
	}
	return q
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withAndWithoutKeys runs a test against a listener that takes any signature, and one that verifies it.
func withAndWithoutKeys(t *testing.T, protocol string, test func(*testing.T, *queueServer)) {
	for name, signed := range map[string]bool{"open": false, "signed": true} {
		t.Run(protocol+"/"+name, func(t *testing.T) {
			t.Parallel()
			test(t, startQueueServer(t, protocol, signed))
		})
	}
}

// drive runs a program that takes the endpoint and the key after its arguments. With a wrong secret it must fail.
func (q *queueServer) drive(t *testing.T, program string, args ...string) {
	run := func(secret string) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
		defer cancel()
		out, err := exec.CommandContext(ctx, program, append(args, q.endpoint, q.key.ID, secret)...).CombinedOutput()
		return string(out), err
	}
	if out, err := run(q.key.Secret); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if !q.signed {
		return
	}
	if out, err := run("wrong"); err == nil || !strings.Contains(out, "the signature does not match") {
		t.Fatalf("with a wrong secret: %v\n%s", err, out)
	}
}

func TestQueuesWithPythonSDKs(t *testing.T) {
	t.Parallel()
	for _, protocol := range []string{"sqs", "mns"} {
		withAndWithoutKeys(t, protocol, func(t *testing.T, q *queueServer) {
			q.drive(t, "python3", "testdata/queues.py", protocol)
		})
	}
}

// The SDK verifies the digest of every body.
func TestSQSWithTheGoSDK(t *testing.T) {
	t.Parallel()
	withAndWithoutKeys(t, "sqs", func(t *testing.T, q *queueServer) {
		ctx := t.Context()
		client := sqs.New(sqs.Options{
			Region: "us-east-1", BaseEndpoint: &q.endpoint,
			Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
				return aws.Credentials{AccessKeyID: q.key.ID, SecretAccessKey: q.key.Secret}, nil
			}),
		})
		queue, err := client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("jobs")})
		succeed(t, err)
		body := strings.Repeat("<é>\u2028\n", 10_000)
		sent, err := client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{
			QueueUrl: queue.QueueUrl, Entries: []types.SendMessageBatchRequestEntry{
				{Id: new("good"), MessageBody: &body}, {Id: new("bad"), MessageBody: new("\x00")},
			},
		})
		succeed(t, err)
		if len(sent.Successful) != 1 || len(sent.Failed) != 1 || *sent.Failed[0].Code != "InvalidMessageContents" {
			t.Fatalf("sent %+v", sent)
		}
		got, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: queue.QueueUrl, WaitTimeSeconds: 20})
		succeed(t, err)
		if len(got.Messages) != 1 || *got.Messages[0].Body != body {
			t.Fatalf("received %d messages, or another body", len(got.Messages))
		}
		deletion := &sqs.DeleteMessageInput{QueueUrl: queue.QueueUrl, ReceiptHandle: got.Messages[0].ReceiptHandle}
		_, err = client.DeleteMessage(ctx, deletion)
		succeed(t, err)
		_, err = client.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: queue.QueueUrl})
		succeed(t, err)
		_, err = client.DeleteMessage(ctx, deletion)
		if _, typed := errors.AsType[*types.QueueDoesNotExist](err); !typed {
			t.Fatalf("after the queue was deleted: %v", err)
		}
	})
}

func TestAStoresSSEConfigVouchesForEncryption(t *testing.T) {
	t.Parallel()
	gateway := &launch.Gateway{Dir: t.TempDir(), Program: "../../bin/versitygw"}
	succeed(t, gateway.Start(t.Context()))
	t.Cleanup(gateway.Kill)
	const name = "SqsManagedSseEnabled"
	for want, setting := range map[string]string{"false": "", "true": "  sse_config: {type: SSE-S3}\n"} {
		config := filepath.Join(t.TempDir(), "store.yaml")
		succeed(t, os.WriteFile(config, []byte(launch.GatewayConfig(gateway.Addr)+setting+"prefix: is-"+want), 0o600))
		addr, err := launch.FreeAddr()
		succeed(t, err)
		startServer(t, "--objstore-config", config, "--sqs-listen", addr)
		client := sqs.New(sqs.Options{
			Region: "us-east-1", BaseEndpoint: new("http://" + addr), Credentials: aws.AnonymousCredentials{},
		})
		queue, err := client.CreateQueue(t.Context(), &sqs.CreateQueueInput{QueueName: new("default")})
		succeed(t, err)
		got, err := client.GetQueueAttributes(t.Context(),
			&sqs.GetQueueAttributesInput{QueueUrl: queue.QueueUrl, AttributeNames: []types.QueueAttributeName{name}})
		succeed(t, err)
		_, err = client.CreateQueue(t.Context(),
			&sqs.CreateQueueInput{QueueName: new("asked"), Attributes: map[string]string{name: "true"}})
		if got.Attributes[name] != want || (err == nil) != (want == "true") {
			t.Errorf("with %q, the default is %v, and asking for encryption gives %v", setting, got.Attributes, err)
		}
	}
}
