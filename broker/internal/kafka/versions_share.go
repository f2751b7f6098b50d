package kafka

// shareAPIs is the part of apis that delivers records to share groups and manages their offsets.
var shareAPIs = []api{
	{key: 78, min: 1, max: 2, advertise: 1, finish: handleShareFetch},
	{key: 79, min: 1, max: 2, advertise: 1, finish: handleShareAcknowledge},
}
