package sqs

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
)

// signedByAWS returns a request that the AWS SDK has signed, as the broker reads it.
func signedByAWS(t *testing.T, url, body string) *httpwire.Request {
	req, err := http.NewRequest("POST", url, strings.NewReader(body))
	require.NoError(t, err)
	req.Header.Set(targetHeader, "AmazonSQS.ListQueues")
	req.Header["X-Spaced"] = []string{"a   b", "c"}
	credentials := aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret"}
	require.NoError(t, v4.NewSigner().SignHTTP(t.Context(), credentials, req, sha256Hex([]byte(body)), "sqs", "eu-west-1",
		time.Unix(1e9, 0)))
	var wire bytes.Buffer
	require.NoError(t, req.Write(&wire))
	read, err := nethttp.Framing{}.ReadRequest(bufio.NewReader(&wire))
	require.NoError(t, err)
	return read
}

func verifies(r *httpwire.Request, secret, body string) bool {
	s, err := awsSignature(r)
	return err == nil && s.given == s.expected(secret, []byte(body))
}

func TestSigV4CoversTheWholeRequest(t *testing.T) {
	const url = "http://q:9324/0/a%20b?z=1&a=2&a=1+1"
	require.True(t, verifies(signedByAWS(t, "http://q", "{}"), "secret", "{}"))
	require.True(t, verifies(signedByAWS(t, url, "{}"), "secret", "{}"))
	require.False(t, verifies(signedByAWS(t, url, "{}"), "other", "{}"))
	require.False(t, verifies(signedByAWS(t, url, "{}"), "secret", "{ }"))
	rewrite := func(old, replacement string) func(*httpwire.Request) {
		return func(r *httpwire.Request) {
			r.Header.Set("Authorization", strings.Replace(r.Header.Get("Authorization"), old, replacement, 1))
		}
	}
	for name, change := range map[string]func(*httpwire.Request){
		"action":          func(r *httpwire.Request) { r.Header.Set(targetHeader, "AmazonSQS.PurgeQueue") },
		"date":            func(r *httpwire.Request) { r.Header.Set("X-Amz-Date", "20010909T014641Z") },
		"host":            func(r *httpwire.Request) { r.Host = "other" },
		"path":            func(r *httpwire.Request) { r.Target = "/" },
		"service":         rewrite("/sqs/", "/s3/"),
		"unsigned action": rewrite(";x-amz-target", ""),
	} {
		r := signedByAWS(t, url, "{}")
		change(r)
		require.False(t, verifies(r, "secret", "{}"), name)
	}
}

func TestBodiesAreRefusedRatherThanRepaired(t *testing.T) {
	for raw, want := range map[string]string{
		`"plain é"`: "plain é", `"a\n\"\ud83d\ude00"`: "a\n\"😀", `"\ufffd\uFFFD�\\ufffd"`: `���\ufffd`,
		`"\ud800"`: "", `"\\ufffd\ud800"`: "", "\"\xff\"": "", "\"\\n\xff\"": "", `"\u0000"`: "", `"\uffff"`: "",
	} {
		var e sendEntry
		require.NoError(t, decodeJSON([]byte(`{"MessageBody":`+raw+`}`), &e))
		m := e.message(&bus.Info{})
		if err := m.check(messageBytesMax); want == "" {
			require.Same(t, codeContents, refusalOf(err).code, raw)
		} else {
			require.NoError(t, err, raw)
			require.Equal(t, want, string(m.body))
		}
	}
}

func TestDecodersBoundTheirValues(t *testing.T) {
	var in batchRequest[sendEntry]
	commas := strings.Repeat(",", 2*valuesMax)
	require.NoError(t, decodeJSON([]byte(`{"Entries":[{"MessageBody":"\"`+commas+`"}]}`), &in))
	require.ErrorContains(t, decodeJSON([]byte(`{"Entries":[`+strings.Repeat("{},", 2*valuesMax)+`{}]}`), &in), "4096")
	_, err := parseXML([]byte(strings.Repeat("<a>", 2*elementsMax)))
	require.ErrorContains(t, err, "4096")
}

// The header is the example of docs/internals/format/sqs-message.md.
func TestRecordFormat(t *testing.T) {
	m := message{body: []byte("b"), group: "g", system: []attribute{{traceHeader, typeString, []byte("Root=1")}}}
	m.attributes = []attribute{
		{"image", "Binary.png", []byte{0}}, {"name", typeString, []byte("n")}, {"size", typeNumber, []byte("2")},
	}
	r := m.record()
	require.Equal(t, []batch.Header{
		{Key: "image", Value: []byte{0}}, {Key: "name", Value: []byte("n")}, {Key: "size", Value: []byte("2")},
		{Key: "weir.sqs", Value: []byte("s.AWSTraceHeader=Root%3D1&t.image=Binary.png&t.size=Number")},
	}, r.Headers)
	require.Equal(t, m, messageOf(&bus.Delivery{Key: r.Key, Body: r.Body, Headers: r.Headers}))
}

func TestKafkaRecordsArriveAsTextThatClientsCanParse(t *testing.T) {
	got := messageOf(&bus.Delivery{Key: []byte{0}, Body: []byte{0xFF}, Headers: []batch.Header{
		{Key: "n", Value: []byte("1")}, {Key: "n", Value: []byte("two")}, {Key: "raw", Value: []byte{0}}, {Key: "\x00"},
		{Key: "weir.mqtt"}, {Key: encodingAttribute, Value: []byte("no")}, {Key: extrasHeader, Value: []byte("t.n=Number&%")},
	}})
	require.Equal(t, message{body: []byte("/w=="), attributes: []attribute{
		{"n", typeString, []byte("two")}, {"raw", typeBinary, []byte{0}}, {encodingAttribute, typeString, []byte("base64")},
	}}, got)
}

func TestADamagedHandleNamesNoMessage(t *testing.T) {
	receipt := bus.Receipt{Topic: [16]byte{1, 15: 2}, Partition: 3, Offset: 1 << 40, Count: 5}
	handle := handleOf(receipt)
	got, err := parseHandle(handle)
	require.NoError(t, err)
	require.Equal(t, receipt, got)
	for i := range handle {
		_, err = parseHandle(handle[:i] + "x" + handle[i+1:])
		require.Equal(t, handle[i] == 'x', err == nil, i)
	}
}

func FuzzJSON(f *testing.F) {
	f.Add([]byte(`{"Entries":[{"Id":"a","MessageBody":"\u00e9\n","DelaySeconds":1,` +
		`"MessageAttributes":{"b":{"DataType":"Binary.x","BinaryValue":"AA=="}},"ReceiptHandle":"wAA"}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		var settles batchRequest[settleEntry]
		if decodeJSON(body, &settles) == nil && settles.check() == nil {
			_, _ = parseHandle(settles.Entries[0].change().handle) // it must not panic
		}
		var in batchRequest[sendEntry]
		var plain struct {
			Entries []struct{ MessageBody string }
		}
		if decodeJSON(body, &in) != nil || in.check() != nil || json.Unmarshal(body, &plain) != nil {
			return
		}
		m := in.Entries[0].message(&bus.Info{})
		if m.check(messageBytesMax) == nil && bytes.Count(bytes.ToLower(body), []byte("messagebody")) == 1 {
			require.Equal(t, plain.Entries[0].MessageBody, string(m.body))
			requireSurvivesStorage(t, m)
		}
	})
}

func requireSurvivesStorage(t *testing.T, m message) {
	r := m.record()
	got := messageOf(&bus.Delivery{Key: r.Key, Body: r.Body, Headers: r.Headers})
	require.Equal(t, m.body, got.body)
	require.Equal(t, attributesMD5(m.attributes), attributesMD5(got.attributes))
}

func FuzzXML(f *testing.F) {
	f.Add([]byte(`<Message xmlns="x"><MessageBody>a&#xD;<![CDATA[<]]></MessageBody><UserProperties><PropertyValue>` +
		`<Name>n</Name><Value>AA==</Value><Type>BINARY</Type></PropertyValue></UserProperties></Message>`))
	f.Fuzz(func(t *testing.T, body []byte) {
		e, err := parseXML(body)
		if err != nil {
			return
		}
		if m := parseQueueMessage(e); m.check(mnsMessageBytesMax) == nil {
			requireSurvivesStorage(t, m)
		}
	})
}

// FuzzRecord checks that whatever a Kafka producer writes, clients get a response that they can parse.
func FuzzRecord(f *testing.F) {
	f.Add([]byte("k"), []byte("a\r\n<"), "n", []byte("1"), []byte("t.n=Number&s.baggage=b"))
	f.Fuzz(func(t *testing.T, key, body []byte, name string, value, extras []byte) {
		d := &bus.Delivery{Key: key, Body: body}
		d.Headers = []batch.Header{{Key: name, Value: value}, {Key: extrasHeader, Value: extras}}
		m := messageOf(d)
		var decoded struct{ Body string }
		require.NoError(t, json.Unmarshal(encodeJSON(&receivedMessage{Body: m.body}), &decoded))
		require.Equal(t, string(m.body), decoded.Body)
		e, err := parseXML(messageElement(d, false).document(mnsNamespace))
		require.NoError(t, err)
		require.Equal(t, strings.ToUpper(md5Hex(e.content("MessageBody"))), e.value("MessageBodyMD5"))
	})
}

func FuzzSignature(f *testing.F) {
	const scope = " Credential=id/20010909/r/"
	f.Add(awsScheme+scope+"sqs/aws4_request, SignedHeaders=host, Signature=0", "/?a=%")
	f.Add(mnsV4Scheme+scope+"mns/aliyun_v4_request,Signature=0", "/queues/q/messages?waitseconds=1&b")
	f.Add("MNS id:AA==", "/queues")
	f.Fuzz(func(t *testing.T, authorization, target string) {
		r := &httpwire.Request{Method: "GET", Target: target, Host: "q", Header: httpwire.Header{
			"Authorization": {authorization}, "Date": {"Sun, 09 Sep 2001 01:46:40 GMT"},
		}}
		for _, parse := range []func(*httpwire.Request) (*signature, error){awsSignature, mnsSignature} {
			if s, err := parse(r); err == nil {
				require.NotEqual(t, s.given, s.expected("a secret that the fuzzer lacks", nil))
			}
		}
	})
}

// BenchmarkBatchOfTen is what SQS adds to sending and receiving ten messages of 1 KiB.
func BenchmarkBatchOfTen(b *testing.B) {
	entry := `{"Id":"a","MessageBody":"` + strings.Repeat("x", 1024) + `"}`
	request := []byte(`{"QueueUrl":"q","Entries":[` + strings.Repeat(entry+",", 9) + entry + `]}`)
	b.ReportAllocs()
	for b.Loop() {
		var in batchRequest[sendEntry]
		require.NoError(b, decodeJSON(request, &in))
		out := receiveResult{Messages: make([]receivedMessage, len(in.Entries))}
		for i := range in.Entries {
			m := in.Entries[i].message(&bus.Info{})
			require.NoError(b, m.check(messageBytesMax))
			md5Hex(m.body) // for the sender
			m = messageOf(&bus.Delivery{Body: m.record().Body})
			out.Messages[i] = receivedMessage{Body: m.body, MD5OfBody: md5Hex(m.body), ReceiptHandle: handleOf(bus.Receipt{})}
		}
		jsonResponse(statusOK, &out)
	}
}

func TestABatchFailsAsAWholeOnlyIfTheBrokerFailedEveryEntry(t *testing.T) {
	for name, c := range map[string]struct {
		entries []error
		want    error
	}{
		"all unavailable": {[]error{errBusy, errBusy}, errBusy},
		"one stored":      {[]error{errBusy, nil}, nil},
		"one invalid":     {[]error{errBusy, bus.ErrInvalid}, nil},
		"all invalid":     {[]error{bus.ErrInvalid}, nil},
	} {
		out := newBatchResult[entryID](len(c.entries))
		for _, err := range c.entries {
			out.add(entryID{}, entryID{}, err)
		}
		require.Equal(t, c.want, out.err(), name)
	}
}
