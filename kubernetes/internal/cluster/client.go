// Package cluster reads and writes the objects of Kubernetes. It avoids the typed clients of client-go, which link all API groups.
package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/drover-lb/drover/kubernetes/internal/config"
	"github.com/drover-lb/drover/kubernetes/internal/plan"
	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

const (
	component      = "drover-kubernetes"
	dialTimeout    = 3 * time.Second // for each of api_servers
	requestTimeout = 15 * time.Second
)

// Client implements [reconcile.Cluster].
type Client struct {
	rest *rest.RESTClient
}

var errUnreadable = errors.New("cannot read from the API server, so the directors keep their services")

// New reads the kubeconfig. It does not connect.
func New(c *config.Config, version string) (*Client, error) {
	file, err := (&clientcmd.ClientConfigLoadingRules{ExplicitPath: c.Kubeconfig}).Load()
	if err != nil {
		return nil, fmt.Errorf("failed to read the kubeconfig: %w", err)
	}
	rc, err := clientcmd.NewDefaultClientConfig(*file, &clientcmd.ConfigOverrides{}).ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, fmt.Errorf("the kubeconfig %s has no current-context with a cluster", c.Kubeconfig)
	} else if err != nil {
		return nil, fmt.Errorf("the kubeconfig %s: %w", c.Kubeconfig, err)
	}
	return newClient(rc, c, version)
}

// InPod is like [New] with the account of the pod instead of a kubeconfig.
func InPod(c *config.Config, version string) (*Client, error) {
	rc, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	return newClient(rc, c, version)
}

func newClient(rc *rest.Config, c *config.Config, version string) (*Client, error) {
	if _, err := labels.Parse(c.NodeSelector); err != nil {
		return nil, fmt.Errorf("node_selector (%q) must be a label selector, such as role=edge: %w", c.NodeSelector, err)
	}
	scheme := runtime.NewScheme()
	if err := corev1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	rc.APIPath, rc.GroupVersion = "/api", &corev1.SchemeGroupVersion
	rc.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	rc.UserAgent = component + "/" + version
	rc.QPS = -1 // the caller limits concurrent writes
	if len(c.APIServers) > 0 {
		rc.Dial, rc.Proxy = dialAny(c.APIServers), func(*http.Request) (*url.URL, error) { return nil, nil }
	}
	client, err := rest.RESTClientFor(rc)
	if err != nil {
		return nil, fmt.Errorf("the kubeconfig %s: %w", c.Kubeconfig, err)
	}
	return &Client{client}, nil
}

// dialAny connects to the first server that accepts. Each call begins with the next one, in case the last one accepts but does not work.
func dialAny(servers []string) func(ctx context.Context, network, _ string) (net.Conn, error) {
	var calls atomic.Uint64
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		first, dialer := calls.Add(1)-1, net.Dialer{Timeout: dialTimeout}
		var errs []error
		for i := range uint64(len(servers)) {
			c, err := dialer.DialContext(ctx, network, servers[(first+i)%uint64(len(servers))])
			if err == nil {
				return c, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
}

// Identify returns the UID of the Service that the API server creates for itself. It lists it, as the account may not get Services.
func (c *Client) Identify(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var list corev1.ServiceList
	err := c.rest.Get().Namespace(metav1.NamespaceDefault).Resource("services").Param("fieldSelector", "metadata.name=kubernetes").
		Do(ctx).Into(&list)
	if err != nil {
		return "", fmt.Errorf("%w: %w", errUnreadable, err)
	}
	if len(list.Items) == 0 {
		return "", fmt.Errorf("%w: it has no Service default/kubernetes", errUnreadable)
	}
	return string(list.Items[0].UID), nil
}

// SetStatus replaces the addresses in the status of a Service.
func (c *Client) SetStatus(ctx context.Context, s plan.Status) error {
	var ingress []corev1.LoadBalancerIngress // null removes the field
	for _, a := range s.Addresses {
		ingress = append(ingress, corev1.LoadBalancerIngress{IP: a.String(), IPMode: new(corev1.LoadBalancerIPModeVIP)})
	}
	type object = map[string]any
	patch, err := json.Marshal(object{"metadata": object{"resourceVersion": s.ResourceVersion},
		"status": object{"loadBalancer": object{"ingress": ingress}}})
	if err != nil {
		return err
	}
	err = c.rest.Patch(types.MergePatchType).Namespace(s.Object.Namespace).Resource("services").Name(s.Object.Name).SubResource("status").
		Body(patch).Do(ctx).Error()
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return reconcile.ErrStale
	}
	return err
}

// Record creates an Event. Its name is a hash of its content, so a repetition updates it, even from another director.
func (c *Client) Record(ctx context.Context, e plan.Event) error {
	h := fnv.New64a()
	fmt.Fprint(h, e.Object.UID, e.Reason, e.Message)
	host, _ := os.Hostname() // only informative
	now := metav1.Now()
	event := &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprintf("%s.%016x", component, h.Sum64()), Namespace: e.Object.Namespace},
		InvolvedObject: corev1.ObjectReference{APIVersion: "v1", Kind: e.Object.Kind, Namespace: e.Object.Namespace, Name: e.Object.Name,
			UID: types.UID(e.Object.UID)},
		Reason: e.Reason, Message: e.Message, Type: corev1.EventTypeWarning, Count: 1, FirstTimestamp: now, LastTimestamp: now,
		Source: corev1.EventSource{Component: component, Host: host},
	}
	if e.Object.Kind == "DaemonSet" {
		event.InvolvedObject.APIVersion = "apps/v1"
	}
	if e.Confirms() {
		event.Type = corev1.EventTypeNormal
	}
	if event.Namespace == "" {
		event.Namespace = metav1.NamespaceDefault
	}
	err := c.rest.Post().Namespace(event.Namespace).Resource("events").Body(event).Do(ctx).Error()
	switch {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil
	case !apierrors.IsAlreadyExists(err):
		return err
	}
	patch := fmt.Appendf(nil, `{"firstTimestamp": %[1]q, "lastTimestamp": %[1]q}`, now.UTC().Format(time.RFC3339))
	return c.rest.Patch(types.MergePatchType).Namespace(event.Namespace).Resource("events").Name(event.Name).Body(patch).Do(ctx).Error()
}
