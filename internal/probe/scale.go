package probe

// Points of package controller/elastic/scale.
var (
	ScaleResized        = define("scale.a pool was resized")
	ScaleDrained        = define("scale.a surplus broker was drained")
	ScaleTerminated     = define("scale.an instance was terminated")
	ScaleReleased       = define("scale.a node id was released")
	ScaleOvertaken      = define("scale.an action was dropped because metadata had changed")
	ScaleProviderFailed = define("scale.a provider call failed")
)
