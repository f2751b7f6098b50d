// Package kubefleet is a fleet.Provider whose instances are Kubernetes pods, created from one PodTemplate per pool.
// docs/operate/kubernetes.md describes the setup.
//
// No Deployment or StatefulSet manages the pods, because neither can remove a chosen pod and shrink in one step. The
// pods are the only state: a pool's desired size is the number of its live pods. So deleting a pod lowers the size
// atomically, an upgrade of the chart has no replica count to reset, and the autoscaler's next Resize replaces a lost
// pod. A new pod takes the lowest free number as its name, so concurrent launches collide instead of adding up.
// Instance ids include the pod's UID and are never reused.
//
// It uses the real network, so it does not run in the simulator.
//
// Concurrency: a Provider is safe for concurrent use.
package kubefleet
