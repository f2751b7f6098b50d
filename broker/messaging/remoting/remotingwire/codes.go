package remotingwire

// The values of Frame.Code have the names of RocketMQ's classes RequestCode and ResponseCode, in Go's style.
// Requests and responses are numbered independently, so only the flag IsResponse says which of them a number means.

// The requests of producers and consumers.
const (
	SendMessage             int16 = 10
	PullMessage             int16 = 11
	QueryConsumerOffset     int16 = 14
	UpdateConsumerOffset    int16 = 15
	SearchOffsetByTimestamp int16 = 29
	GetMaxOffset            int16 = 30
	GetMinOffset            int16 = 31
	Heartbeat               int16 = 34
	UnregisterClient        int16 = 35
	ConsumerSendMsgBack     int16 = 36
	EndTransaction          int16 = 37
	GetConsumerListByGroup  int16 = 38
	LockBatchMQ             int16 = 41
	UnlockBatchMQ           int16 = 42
	CheckClientConfig       int16 = 46
	GetRouteInfoByTopic     int16 = 105
	SendMessageV2           int16 = 310 // SendMessage with field names of one letter
	SendBatchMessage        int16 = 320
	LitePullMessage         int16 = 361
)

// The requests that a broker sends to its clients.
const (
	CheckTransactionState    int16 = 39
	NotifyConsumerIDsChanged int16 = 40
)

// The requests of administrators.
const (
	UpdateAndCreateTopic                 int16 = 17
	UpdateAndCreateTopicList             int16 = 18
	GetAllTopicConfig                    int16 = 21
	UpdateBrokerConfig                   int16 = 25 // weir does not support it
	GetBrokerRuntimeInfo                 int16 = 28
	PutKVConfig                          int16 = 100
	GetKVConfig                          int16 = 101
	DeleteKVConfig                       int16 = 102
	GetBrokerClusterInfo                 int16 = 106
	UpdateAndCreateSubscriptionGroup     int16 = 200
	GetAllSubscriptionGroupConfig        int16 = 201
	GetTopicStatsInfo                    int16 = 202
	GetConsumerConnectionList            int16 = 203
	GetAllTopicListFromNameServer        int16 = 206
	DeleteSubscriptionGroup              int16 = 207
	GetConsumeStats                      int16 = 208
	DeleteTopicInBroker                  int16 = 215
	DeleteTopicInNameSrv                 int16 = 216
	InvokeBrokerToResetOffset            int16 = 222
	GetTopicsByCluster                   int16 = 224
	UpdateAndCreateSubscriptionGroupList int16 = 225
	QueryTopicConsumeByWho               int16 = 300
	GetSystemTopicListFromBroker         int16 = 305
	ViewBrokerStatsData                  int16 = 315
	GetTopicConfig                       int16 = 351
	GetSubscriptionGroupConfig           int16 = 352
)

// The codes of responses. All producers retry SystemError, NoPermission and TopicNotExist.
const (
	Success                   int16 = 0
	SystemError               int16 = 1
	SystemBusy                int16 = 2
	RequestCodeNotSupported   int16 = 3
	MessageIllegal            int16 = 13
	NoPermission              int16 = 16
	TopicNotExist             int16 = 17
	PullNotFound              int16 = 19 // the queue has no new message
	PullRetryImmediately      int16 = 20
	PullOffsetMoved           int16 = 21
	QueryNotFound             int16 = 22 // the group has no offset in the queue
	SubscriptionParseFailed   int16 = 23
	SubscriptionNotExist      int16 = 24
	SubscriptionNotLatest     int16 = 25
	SubscriptionGroupNotExist int16 = 26
	InvalidParameter          int16 = 29
	ConsumerNotOnline         int16 = 206
)
