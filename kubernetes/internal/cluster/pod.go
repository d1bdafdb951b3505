package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
	"github.com/drover-lb/drover/kubernetes/internal/pod"
)

// Secret implements [pod.Cluster].
func (c *Client) Secret(ctx context.Context, namespace, name string) (*pod.Secret, error) {
	var s corev1.Secret
	if err := c.rest.Get().Timeout(requestTimeout).Namespace(namespace).Resource("secrets").Name(name).Do(ctx).Into(&s); err != nil {
		return nil, fmt.Errorf("failed to read Secret %s: %w", name, err)
	}
	out := &pod.Secret{UID: string(s.UID), ResourceVersion: s.ResourceVersion, Data: make(map[string][]byte)}
	maps.Copy(out.Data, s.Data)
	return out, nil
}

// SetSecret implements [pod.Cluster].
func (c *Client) SetSecret(ctx context.Context, namespace, name string, s *pod.Secret) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"resourceVersion": s.ResourceVersion}, "data": s.Data})
	if err != nil {
		return err
	}
	err = c.rest.Patch(types.MergePatchType).Timeout(requestTimeout).Namespace(namespace).Resource("secrets").Name(name).Body(patch).
		Do(ctx).Error()
	if apierrors.IsConflict(err) {
		return pod.ErrConflict
	} else if err != nil {
		return fmt.Errorf("failed to write Secret %s: %w", name, err)
	}
	return nil
}

// Values implements [pod.Cluster].
func (c *Client) Values(ctx context.Context, namespace, name string) ([]byte, error) {
	var m corev1.ConfigMap
	if err := c.rest.Get().Timeout(requestTimeout).Namespace(namespace).Resource("configmaps").Name(name).Do(ctx).Into(&m); err != nil {
		return nil, fmt.Errorf("failed to read ConfigMap %s: %w", name, err)
	}
	return []byte(m.Data["values.json"]), nil
}

// UsedAddresses implements [pod.Cluster].
func (c *Client) UsedAddresses(ctx context.Context) (map[netip.Addr]bool, error) {
	services := newMirror(c.listWatch("services"), addressesOfService, func() {})
	nodes := newMirror(c.listWatch("nodes"), func(x *corev1.Node) []netip.Addr {
		n := convertNode(x, labels.Everything())
		return slices.Concat(n.Internal, n.External)
	}, func() {})
	if _, err := services.list(ctx); err != nil {
		return nil, fmt.Errorf("failed to list the Services: %w", err)
	}
	if _, err := nodes.list(ctx); err != nil {
		return nil, fmt.Errorf("failed to list the Nodes: %w", err)
	}
	used := make(map[netip.Addr]bool)
	for _, values := range []map[string][]netip.Addr{services.values, nodes.values} {
		for _, a := range slices.Concat(slices.Collect(maps.Values(values))...) {
			used[a] = true
		}
	}
	return used, nil
}

// addressesOfService returns the addresses that a Service of any class has or requests.
func addressesOfService(s *corev1.Service) []netip.Addr {
	texts := append(slices.Clone(s.Spec.ExternalIPs), s.Spec.LoadBalancerIP)
	for _, entry := range s.Status.LoadBalancer.Ingress {
		texts = append(texts, entry.IP)
	}
	for key, value := range s.Annotations {
		if plan.RelevantAnnotation(key) {
			texts = append(texts, strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		}
	}
	return appendAddresses(nil, texts...)
}
