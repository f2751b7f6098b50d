//go:build simulated

package typicalbugs

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"github.com/weirmq/weir/weirtest"
)

func sqsQueue(consume func(context.Context, process) error) clients {
	return clients{createQueue, sendWithSQS, consume}
}

func newSQS(p process) (client *sqs.Client, queueURL *string) {
	endpoint := "http://" + p.world.ProtocolAddrs(weirtest.SQS)[0]
	return sqs.New(sqs.Options{
		Region: "us-east-1", BaseEndpoint: &endpoint, Credentials: aws.AnonymousCredentials{}, HTTPClient: p.HTTPClient(),
	}), new(endpoint + "/000000000000/" + queueName)
}

func createQueue(ctx context.Context, p process) error {
	client, _ := newSQS(p)
	_, err := client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new(queueName)})
	return err
}

func sendWithSQS(ctx context.Context, p process) error {
	client, queue := newSQS(p)
	return p.sendEach(func(job string) error {
		_, err := client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: queue, MessageBody: &job})
		return err
	})
}

// receiveSQS gives handle each job, and the function that deletes it.
func receiveSQS(ctx context.Context, p process, handle func(job string, remove func())) error {
	client, queue := newSQS(p)
	for {
		received, err := client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: queue, WaitTimeSeconds: 20})
		if err != nil {
			return err
		}
		for _, m := range received.Messages {
			handle(*m.Body, func() {
				// After an error the job is delivered again, which is allowed.
				_, _ = client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: queue, ReceiptHandle: m.ReceiptHandle})
			})
		}
	}
}

// deleteWithSQS has the bug that it deletes a message first. The fix does so after the work.
func deleteWithSQS(ctx context.Context, p process) error {
	return receiveSQS(ctx, p, func(job string, remove func()) {
		if *bug {
			remove()
		}
		p.work(job)
		if !*bug {
			remove()
		}
	})
}

// deduplicateWithSQS has the bug that it counts on one delivery of each message. The fix skips a job that is done.
func deduplicateWithSQS(ctx context.Context, p process) error {
	return receiveSQS(ctx, p, func(job string, remove func()) {
		if *bug || p.count(job) == 0 {
			p.work(job)
		}
		remove()
	})
}
