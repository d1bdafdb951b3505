package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
	"github.com/drover-lb/drover/kubernetes/internal/pod"
)

func (c *Client) get(ctx context.Context, namespace, resource, name string) rest.Result {
	return c.rest.Get().Timeout(requestTimeout).Namespace(namespace).Resource(resource).Name(name).Do(ctx)
}

// Secret implements [pod.Cluster].
func (c *Client) Secret(ctx context.Context, namespace, name string) (*pod.Secret, error) {
	var s corev1.Secret
	if err := c.get(ctx, namespace, "secrets", name).Into(&s); err != nil && !apierrors.IsNotFound(err) {
		return nil, fmt.Errorf("failed to read Secret %s: %w", name, err)
	}
	return &pod.Secret{UID: string(s.UID), ResourceVersion: s.ResourceVersion, Data: s.Data, Owned: len(s.OwnerReferences) > 0}, nil
}

// SetSecret implements [pod.Cluster].
func (c *Client) SetSecret(ctx context.Context, namespace, name string, s *pod.Secret) error {
	object := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, ResourceVersion: s.ResourceVersion}, Data: s.Data}
	if s.Owned {
		var owner corev1.ConfigMap
		if err := c.get(ctx, namespace, "configmaps", name).Into(&owner); err != nil {
			return fmt.Errorf("failed to read ConfigMap %s: %w", name, err)
		}
		object.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: name, UID: owner.UID}}
	}
	request := c.rest.Post().Body(object)
	if s.UID != "" {
		patch, err := json.Marshal(object)
		if err != nil {
			return err
		}
		request = c.rest.Patch(types.MergePatchType).Name(name).Body(patch)
	}
	err := request.Timeout(requestTimeout).Namespace(namespace).Resource("secrets").Do(ctx).Error()
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return pod.ErrConflict
	} else if err != nil {
		return fmt.Errorf("failed to write Secret %s: %w", name, err)
	}
	return nil
}

// ConfigMap implements [pod.Cluster].
func (c *Client) ConfigMap(ctx context.Context, namespace, name string) (map[string]string, error) {
	var m corev1.ConfigMap
	if err := c.get(ctx, namespace, "configmaps", name).Into(&m); err != nil {
		return nil, fmt.Errorf("failed to read ConfigMap %s: %w", name, err)
	}
	return m.Data, nil
}

// Node implements [pod.Cluster]. It lists the Node, so that no error page of a proxy can pass for a deletion.
func (c *Client) Node(ctx context.Context, name string, selector map[string]string) (pod.Node, error) {
	list, err := c.listNodes(ctx, "fieldSelector", "metadata.name="+name)
	if err != nil || len(list.Items) == 0 {
		return pod.Node{}, err
	}
	return podNode(&list.Items[0], selector), nil
}

// Nodes implements [pod.Cluster].
func (c *Client) Nodes(ctx context.Context, selector map[string]string) (map[string]pod.Node, error) {
	list, err := c.listNodes(ctx, "labelSelector", labels.SelectorFromSet(selector).String())
	out := make(map[string]pod.Node, len(list.Items))
	for i := range list.Items {
		out[list.Items[i].Name] = podNode(&list.Items[i], selector)
	}
	return out, err
}

func podNode(object *corev1.Node, selector map[string]string) pod.Node {
	n := convertNode(object, labels.SelectorFromSet(selector))
	return pod.Node{Exists: true, Ready: !n.Unready, Selected: n.Selected, Leaving: beingDeleted(object), Cordoned: n.Cordoned,
		Excluded: n.Leaving, Zone: object.Labels[corev1.LabelTopologyZone], Address: cmp.Or(slices.Concat(n.Internal, n.External)...)}
}

// CountNodes implements [pod.Cluster].
func (c *Client) CountNodes(ctx context.Context) (int, error) {
	list, err := c.listNodes(ctx, "limit", "1")
	return len(list.Items) + int(valueOf(list.RemainingItemCount)), err
}

func (c *Client) listNodes(ctx context.Context, parameter, value string) (list corev1.NodeList, err error) {
	if err := c.rest.Get().Timeout(requestTimeout).Resource("nodes").Param(parameter, value).Do(ctx).Into(&list); err != nil {
		return list, fmt.Errorf("failed to list the Nodes: %w", err)
	}
	return list, nil
}

// DaemonSet implements [pod.Recorder].
func (c *Client) DaemonSet(ctx context.Context, namespace, name string) (plan.Object, error) {
	body, err := c.rest.Get().Timeout(requestTimeout).AbsPath("/apis/apps/v1/namespaces", namespace, "daemonsets", name).DoRaw(ctx)
	if err != nil {
		return plan.Object{}, fmt.Errorf("failed to read DaemonSet %s: %w", name, err)
	}
	var object metav1.PartialObjectMetadata
	err = json.Unmarshal(body, &object)
	return plan.Object{Kind: object.Kind, Namespace: namespace, Name: name, UID: string(object.UID)}, err
}

// ManagedServices implements [pod.Recorder].
func (c *Client) ManagedServices(ctx context.Context, s plan.Settings) (out []plan.Object, err error) {
	services := newMirror(c.listWatch("services"), func(x *corev1.Service) plan.Service { return convertService(x, &s) }, func() {})
	if _, err := services.list(ctx); err != nil {
		return nil, fmt.Errorf("failed to list the Services: %w", err)
	}
	for _, service := range services.values {
		if service.Managed {
			out = append(out, service.Object)
		}
	}
	return out, nil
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
