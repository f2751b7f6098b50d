package kafka

// saslAPIs is the part of apis that authenticates clients and manages their credentials.
var saslAPIs = []api{
	{key: 17, min: 0, max: 1, advertise: 0, finish: handleSASLHandshake, access: public},
	{key: 36, min: 0, max: 2, advertise: 0, finish: handleSASLAuthenticate, access: public},
	{key: 50, min: 0, max: 0, advertise: 0, finish: handleDescribeUserScramCredentials, access: describeCluster},
	{key: 51, min: 0, max: 0, advertise: 0, finish: handleAlterUserScramCredentials, access: alterCluster},
}
