// Package kubernetes is the directory of drover-kubernetes and the Helm chart, and has no code of its own. It is a separate module, so that
// the other programs do not depend on client-go.
//
//	internal/cluster, internal/plan    the objects of Kubernetes, and the source that follows from them
//	internal/reconcile                 keeps that source and the statuses of Services up to date
//	internal/pod, chart                directors inside the cluster
package kubernetes
