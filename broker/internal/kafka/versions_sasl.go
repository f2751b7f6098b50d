package kafka

// saslAPIs is the part of apis that authenticates clients and manages their credentials.
var saslAPIs = []api{
	{key: 17, min: 0, max: 1, advertise: 0, finish: handleSASLHandshake},
	{key: 36, min: 0, max: 2, advertise: 0, finish: handleSASLAuthenticate},
	{key: 50, min: 0, max: 0, advertise: 0, finish: handleDescribeUserScramCredentials},
	{key: 51, min: 0, max: 0, advertise: 0, finish: handleAlterUserScramCredentials},
}
