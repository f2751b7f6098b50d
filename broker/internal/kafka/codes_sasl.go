package kafka

// The error codes of authentication and credentials.
const (
	codeUnsupportedSASLMechanism Code = 33
	codeIllegalSASLState         Code = 34
	codeSASLAuthenticationFailed Code = 58
	codeResourceNotFound         Code = 91
	codeDuplicateResource        Code = 92
	codeUnacceptableCredential   Code = 93
)
