package sqs

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// The limits of SQS.
const (
	sqsNameBytesMax   = 80
	fifoSuffix        = ".fifo"
	tagsMax           = 50
	tagKeyCharsMax    = 128
	tagValueCharsMax  = 256
	receivesDefault   = "10"
	receivesMax       = 1000
	redriveSourcesMax = 10
)

var sqsNumbers = []numberSetting{
	{"VisibilityTimeout", 0, visibilityMax, leaseOf},
	{"ReceiveMessageWaitTimeSeconds", 0, sqsWaitMax, waitOf},
	{"DelaySeconds", 0, sqsDelayMax, delayOf},
	{"MessageRetentionPeriod", 60, 14 * 24 * 60 * 60, ttlOf},
	{"MaximumMessageSize", 1024, messageBytesMax, nil},
}

// fifoChoices are the attributes that only FIFO queues have. Each has two values.
var fifoChoices = []struct{ name, key, standard, other string }{
	{"ContentBasedDeduplication", contentDedupKey, "false", "true"},
	{"DeduplicationScope", dedupScopeKey, "queue", "messageGroup"},
	// weir limits neither, so this is only reported.
	{"FifoThroughputLimit", throughputLimitKey, "perQueue", "perMessageGroupId"},
}

// otherAttributes are valid names that a queue need not have.
var otherAttributes = []string{
	"All", "Policy", "RedrivePolicy", "RedriveAllowPolicy", "KmsMasterKeyId", "KmsDataKeyReusePeriodSeconds",
}

var countAttributes = []string{
	"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed",
}

func (k *call) parseEdits(queue string, attributes map[string]string) (edits []edit, _ error) {
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		change, err := k.parseEdit(queue, name, attributes[name])
		if err != nil {
			return nil, err
		}
		if change != nil {
			edits = append(edits, change)
		}
	}
	return edits, nil
}

// parseEdit returns the edit that sets one attribute. It returns nil if the value needs no change in any queue, such as
// an empty Policy.
func (k *call) parseEdit(queue, name, value string) (edit, error) {
	if i := slices.IndexFunc(sqsNumbers, func(n numberSetting) bool { return n.name == name }); i >= 0 {
		return sqsNumbers[i].edit(value)
	}
	for _, c := range fifoChoices {
		switch {
		case c.name != name:
		case strings.EqualFold(value, c.standard):
			return fifoEdit(name, c.key, ""), nil
		case strings.EqualFold(value, c.other):
			return fifoEdit(name, c.key, c.other), nil
		default:
			return nil, codeSettingValue.errorf("%s is %.40q; it must be %s or %s", name, value, c.standard, c.other)
		}
	}
	switch name {
	case "FifoQueue":
		return func(s *bus.Settings) error {
			if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
				return codeSettingValue.errorf("FifoQueue is %.40q; it must be true or false", value)
			}
			if !s.FIFO && strings.EqualFold(value, "true") {
				return codeSettingName.errorf("FifoQueue can only be set when a queue is created")
			}
			if s.FIFO && strings.EqualFold(value, "false") {
				return codeSettingValue.errorf("FifoQueue is fixed when a queue is created")
			}
			return nil
		}, nil
	case "RedrivePolicy":
		return k.parseRedrive(queue, value)
	case "RedriveAllowPolicy":
		return parseRedriveAllow(value)
	case "Policy":
		if value != "" {
			return nil, codeUnsupported.errorf(noPolicies)
		}
		return nil, nil
	case "KmsMasterKeyId", "KmsDataKeyReusePeriodSeconds", "SqsManagedSseEnabled":
		return k.parseEncryption(name, value)
	}
	return nil, codeSettingName.errorf("%.100q is not an attribute that can be set", name)
}

func (k *call) parseEncryption(name, value string) (_ edit, err error) {
	key, stored := encryptedKey, ""
	switch off := value == "" || strings.EqualFold(value, "false"); {
	case name == "KmsMasterKeyId" && off:
		return nil, nil
	case name == "KmsMasterKeyId":
		err = codeUnsupported.errorf("%s: weir has no keys for single queues; encrypt its volumes and bucket", name)
	case name == "KmsDataKeyReusePeriodSeconds" && off:
		key = keyReuseKey
	case name == "KmsDataKeyReusePeriodSeconds": // without a key, SQS too only reports it
		key, stored = keyReuseKey, value
		_, err = parseNumber(codeSettingValue, name, value, 60, 24*60*60)
	case off:
	case !strings.EqualFold(value, "true"):
		err = codeSettingValue.errorf("%s is %.40q; it must be true or false", name, value)
	case !k.cfg.EncryptedAtRest:
		err = codeUnsupported.errorf("%s: weir does not know that its storage is encrypted; if its volumes and bucket "+
			"are, start the brokers with --encrypted-at-rest", name)
	default:
		stored = "true"
	}
	return func(s *bus.Settings) error {
		setAttribute(s, key, stored)
		return nil
	}, err
}

func fifoEdit(name, key, value string) edit {
	return func(s *bus.Settings) error {
		if !s.FIFO {
			return codeSettingName.errorf("%s is an attribute of FIFO queues only", name)
		}
		setAttribute(s, key, value)
		return nil
	}
}

func setAttribute(s *bus.Settings, key, value string) {
	if value == "" {
		delete(s.Attributes, key)
	} else {
		s.Attributes[key] = value
	}
}

type redrivePolicy struct {
	Target   string      `json:"deadLetterTargetArn"`
	Receives json.Number `json:"maxReceiveCount"` // a number, or one in a string
}

func (k *call) parseRedrive(queue, value string) (edit, error) {
	var policy redrivePolicy
	if decodeJSON([]byte(value), &policy) != nil || policy != (redrivePolicy{}) && parseARN(policy.Target) == "" {
		return nil, codeInvalid.errorf("RedrivePolicy must be a JSON object with deadLetterTargetArn, which is the " +
			"QueueArn of a queue, and maxReceiveCount")
	}
	if policy.Target == "" {
		return func(s *bus.Settings) error {
			s.DeadLetter = bus.DeadLetter{}
			return nil
		}, nil
	}
	receives, err := parseNumber(codeInvalid, "maxReceiveCount", cmp.Or(string(policy.Receives), receivesDefault),
		1, receivesMax)
	if err != nil {
		return nil, err
	}
	target, err := k.queues.Describe(k.sc, parseARN(policy.Target))
	switch {
	case errors.Is(err, bus.ErrNotFound):
		return nil, codeInvalid.errorf("RedrivePolicy: the dead-letter queue %.300q does not exist", policy.Target)
	case err != nil:
		return nil, err
	case !TakesDeadLetters(target.Attributes, queue):
		return nil, codeInvalid.errorf("RedrivePolicy: the RedriveAllowPolicy of %s does not allow this queue", target.Name)
	}
	return func(s *bus.Settings) error {
		if s.FIFO != target.FIFO {
			return codeInvalid.errorf("RedrivePolicy: a queue and its dead-letter queue must both be FIFO, or neither")
		}
		s.DeadLetter = bus.DeadLetter{Queue: target.Name, MaxReceives: int32(receives)}
		return nil
	}, nil
}

type redriveAllowPolicy struct {
	Permission string   `json:"redrivePermission"`
	Sources    []string `json:"sourceQueueArns,omitempty"`
}

func parseRedriveAllow(value string) (edit, error) {
	if value != "" {
		var policy redriveAllowPolicy
		err := decodeJSON([]byte(value), &policy)
		if err != nil || !slices.Contains([]string{"allowAll", "denyAll", "byQueue"}, policy.Permission) ||
			(policy.Permission == "byQueue") != (len(policy.Sources) > 0) || len(policy.Sources) > redriveSourcesMax {
			return nil, codeInvalid.errorf("RedriveAllowPolicy must be a JSON object whose redrivePermission is allowAll, "+
				"denyAll, or byQueue with 1 to %d sourceQueueArns", redriveSourcesMax)
		}
		value = string(encodeJSON(&policy))
	}
	return func(s *bus.Settings) error {
		setAttribute(s, redriveAllowKey, value)
		return nil
	}, nil
}

// TakesDeadLetters reports whether the RedriveAllowPolicy among a queue's attributes allows a source queue.
func TakesDeadLetters(attributes map[string]string, source string) bool {
	policy := redriveAllowPolicy{Permission: "allowAll"}
	err := decodeJSON([]byte(attributes[redriveAllowKey]), &policy)
	return err == nil && policy.Permission == "allowAll" ||
		slices.ContainsFunc(policy.Sources, func(arn string) bool { return parseARN(arn) == source })
}

type createRequest struct {
	QueueName        string
	Attributes, Tags map[string]string
}

func createQueue(k *call, in *createRequest) (out onQueue, _ error) {
	if in.QueueName == "" {
		return out, missing("QueueName")
	}
	s := bus.DefaultSettings()
	s.TTL, s.MaxBytes, s.Tags = retentionDefault, messageBytesMax, in.Tags
	s.FIFO = strings.EqualFold(in.Attributes["FifoQueue"], "true")
	stem, suffixed := strings.CutSuffix(in.QueueName, fifoSuffix)
	if !isName(stem, "-_", sqsNameBytesMax) || len(in.QueueName) > sqsNameBytesMax || suffixed != s.FIFO {
		return out, codeInvalid.errorf("queue name %.100q: use 1 to %d letters, digits, - and _, which end in %s if and "+
			"only if the attribute FifoQueue is true", in.QueueName, sqsNameBytesMax, fifoSuffix)
	}
	edits, err := k.parseEdits(in.QueueName, in.Attributes)
	if err = cmp.Or(err, checkTags(in.Tags)); err != nil {
		return out, err
	}
	_, err = k.createQueue(in.QueueName, s, edits)
	return onQueue{k.queueURL(in.QueueName)}, err
}

func deleteQueue(k *call, in *onQueue) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	return none{}, k.queues.Delete(k.sc, name)
}

func purgeQueue(k *call, in *onQueue) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	return none{}, k.queues.Purge(k.sc, bus.Queue{Name: name})
}

func getQueueURL(k *call, in *struct{ QueueName string }) (onQueue, error) {
	if in.QueueName == "" {
		return onQueue{}, missing("QueueName")
	}
	q, err := k.queues.Describe(k.sc, in.QueueName)
	return onQueue{k.queueURL(q.Name)}, err
}

func (k *call) describe(on *onQueue) (bus.Info, error) {
	name, err := on.queue()
	if err != nil {
		return bus.Info{}, err
	}
	return k.queues.Describe(k.sc, name)
}

type listRequest struct {
	onQueue
	QueueNamePrefix, NextToken string
	MaxResults                 *int64
}

// urls returns the page of queues that the request asks for. Only a request with MaxResults gets a token for the next.
func (in *listRequest) urls(k *call, queues []bus.Info) (urls []string, token string, _ error) {
	limit := *cmp.Or(in.MaxResults, new(int64(pageMax)))
	if limit < 1 || limit > pageMax {
		return nil, "", codeInvalid.errorf("MaxResults is %d; it must be from 1 to %d", limit, pageMax)
	}
	after, err := base64.StdEncoding.DecodeString(in.NextToken)
	if err != nil {
		return nil, "", codeInvalid.errorf("NextToken is not from an earlier response")
	}
	queues, last := page(queues, queueName, string(after), int(limit))
	urls = make([]string, len(queues))
	for i := range queues {
		urls[i] = k.queueURL(queues[i].Name)
	}
	if in.MaxResults != nil {
		token = base64.StdEncoding.EncodeToString([]byte(last))
	}
	return urls, token, nil
}

type listResult struct {
	URLs      []string `json:"QueueUrls,omitempty"`
	NextToken string   `json:",omitempty"`
}

func listQueues(k *call, in *listRequest) (out listResult, _ error) {
	queues, err := k.list(in.QueueNamePrefix)
	if err == nil {
		out.URLs, out.NextToken, err = in.urls(k, queues)
	}
	return out, err
}

type sourcesResult struct {
	URLs      []string `json:"queueUrls"`
	NextToken string   `json:",omitempty"`
}

func listDeadLetterSources(k *call, in *listRequest) (out sourcesResult, _ error) {
	target, err := k.describe(&in.onQueue)
	if err != nil {
		return out, err
	}
	queues, err := k.list("")
	if err == nil {
		sources := slices.DeleteFunc(queues, func(q bus.Info) bool { return q.DeadLetter.Queue != target.Name })
		out.URLs, out.NextToken, err = in.urls(k, sources)
	}
	return out, err
}

type attributesRequest struct {
	onQueue
	AttributeNames []string
	Attributes     map[string]string
}

type attributesResult struct {
	Attributes map[string]string `json:",omitempty"`
}

func setQueueAttributes(k *call, in *attributesRequest) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	if len(in.Attributes) == 0 {
		return none{}, missing("Attributes")
	}
	edits, err := k.parseEdits(name, in.Attributes)
	if err != nil {
		return none{}, err
	}
	return none{}, k.alterQueue(name, edits...)
}

func getQueueAttributes(k *call, in *attributesRequest) (out attributesResult, _ error) {
	q, err := k.describe(&in.onQueue)
	if err != nil {
		return out, err
	}
	values, all := k.attributesOf(&q), slices.Contains(in.AttributeNames, "All")
	wanted := func(name string) bool { return all || slices.Contains(in.AttributeNames, name) }
	if slices.ContainsFunc(countAttributes, wanted) {
		stats, err := k.queues.Stats(k.sc, bus.Queue{Name: q.Name})
		if err != nil {
			return out, err
		}
		for i, count := range []int64{stats.Visible, stats.InFlight, stats.Delayed} {
			values[countAttributes[i]] = decimal(count)
		}
	}
	for _, name := range in.AttributeNames {
		if values[name] == "" && !slices.Contains(otherAttributes, name) {
			return out, codeSettingName.errorf("%.100q is not an attribute of this queue", name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name] == "" || !wanted(name) {
			delete(values, name)
		}
	}
	return attributesResult{values}, nil
}

// attributesOf returns a queue's attributes, except countAttributes.
func (k *call) attributesOf(q *bus.Info) map[string]string {
	values := map[string]string{
		"CreatedTimestamp": unixSeconds(q.Created), "LastModifiedTimestamp": unixSeconds(q.Modified),
		"QueueArn": k.arn(q.Name), "RedriveAllowPolicy": q.Attributes[redriveAllowKey],
		"SqsManagedSseEnabled":         strconv.FormatBool(k.cfg.EncryptedAtRest && q.Attributes[encryptedKey] != ""),
		"KmsDataKeyReusePeriodSeconds": q.Attributes[keyReuseKey],
	}
	for _, n := range sqsNumbers {
		values[n.name] = n.of(&q.Settings)
	}
	if target := q.DeadLetter; target.Queue != "" {
		policy := redrivePolicy{k.arn(target.Queue), json.Number(decimal(int64(target.MaxReceives)))}
		values["RedrivePolicy"] = string(encodeJSON(&policy))
	}
	if q.FIFO {
		values["FifoQueue"] = "true"
		for _, c := range fifoChoices {
			values[c.name] = cmp.Or(q.Attributes[c.key], c.standard)
		}
	}
	return values
}

func unixSeconds(millis int64) string { return decimal(millis / 1000) }

func checkTags(tags map[string]string) error {
	if len(tags) > tagsMax {
		return codeInvalid.errorf("the queue would have %d tags; the limit is %d", len(tags), tagsMax)
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		if key == "" || utf8.RuneCountInString(key) > tagKeyCharsMax || utf8.RuneCountInString(tags[key]) > tagValueCharsMax {
			return codeInvalid.errorf("tag %.130q: a key has 1 to %d characters, and a value up to %d",
				key, tagKeyCharsMax, tagValueCharsMax)
		}
	}
	return nil
}

type tagsRequest struct {
	onQueue
	Tags    map[string]string
	TagKeys []string
}

func tagQueue(k *call, in *tagsRequest) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	if len(in.Tags) == 0 {
		return none{}, missing("Tags")
	}
	return none{}, k.alterQueue(name, func(s *bus.Settings) error {
		maps.Copy(s.Tags, in.Tags)
		return checkTags(s.Tags)
	})
}

func untagQueue(k *call, in *tagsRequest) (none, error) {
	name, err := in.queue()
	if err != nil {
		return none{}, err
	}
	if len(in.TagKeys) == 0 {
		return none{}, codeInvalid.errorf("TagKeys must name at least one tag")
	}
	return none{}, k.alterQueue(name, func(s *bus.Settings) error {
		for _, key := range in.TagKeys {
			delete(s.Tags, key)
		}
		return nil
	})
}

type tagsResult struct {
	Tags map[string]string `json:",omitempty"`
}

func listQueueTags(k *call, in *onQueue) (tagsResult, error) {
	q, err := k.describe(in)
	return tagsResult{q.Tags}, err
}
