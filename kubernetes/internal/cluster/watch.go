package cluster

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/drover-lb/drover/kubernetes/internal/plan"
	"github.com/drover-lb/drover/kubernetes/internal/reconcile"
)

// listTimeout limits the request for one page of a list.
const listTimeout = time.Minute

// Watch starts new informers, which run until ctx ends.
func (c *Client) Watch(ctx context.Context, changed func()) reconcile.Snapshot {
	services := startMirror(ctx, c.listWatch("services"), new(corev1.Service), c.convertService, changed)
	nodes := startMirror(ctx, c.listWatch("nodes"), new(corev1.Node), c.convertNode, changed)
	return func() ([]plan.Service, []plan.Node, bool) {
		if !services.informer.HasSynced() || !nodes.informer.HasSynced() {
			return nil, nil, false
		}
		return services.list(), nodes.list(), true
	}
}

// listWatch lists consistently. By default, an informer accepts the cache of any API server, which may lack Services, and the plan would
// then remove them. Streamed lists are off, because they depend on the version of etcd.
func (c *Client) listWatch(resource string) cache.ListerWatcher {
	plain := cache.NewListWatchFromClient(c.rest, resource, metav1.NamespaceAll, fields.Everything())
	var failing atomic.Bool
	report := func(ctx context.Context, err error) {
		switch {
		case ctx.Err() != nil || failing.Swap(err != nil) == (err != nil):
		case err != nil:
			c.log.Warn("cannot read from the API server; the directors keep their services", "resource", resource, "error", err)
		default:
			c.log.Info("recovered: the API server responds", "resource", resource)
		}
	}
	return withoutStreaming{&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			limited, cancel := context.WithTimeout(ctx, listTimeout)
			defer cancel()
			o.ResourceVersion, o.ResourceVersionMatch = "", ""
			list, err := plain.ListWithContext(limited, o)
			report(ctx, err)
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			w, err := plain.WatchWithContext(ctx, o)
			report(ctx, err)
			return w, err
		},
	}}
}

type withoutStreaming struct{ *cache.ListWatch }

// IsWatchListSemanticsUnSupported is called by the reflector.
func (withoutStreaming) IsWatchListSemanticsUnSupported() bool { return true }

// mirror has the relevant parts of the objects of one resource.
type mirror[T any] struct {
	informer cache.Controller

	mu     sync.Mutex // guards values
	values map[string]*T
}

// startMirror calls changed when the first list is complete, and when the result of convert changes. That result is nil for an irrelevant
// object.
func startMirror[O runtime.Object, T any](ctx context.Context, lw cache.ListerWatcher, kind O, convert func(O) *T,
	changed func()) *mirror[T] {
	m := &mirror[T]{values: make(map[string]*T)}
	set := func(object any, value *T) {
		key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object)
		if err == nil && m.set(key, value) {
			changed()
		}
	}
	_, m.informer = cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: lw, ObjectType: kind,
		Handler: cache.ResourceEventHandlerFuncs{
			AddFunc:    func(object any) { set(object, convert(object.(O))) },
			UpdateFunc: func(_, object any) { set(object, convert(object.(O))) },
			DeleteFunc: func(object any) { set(object, nil) },
		}})
	go m.informer.RunWithContext(ctx)
	go func() {
		if cache.WaitForCacheSync(ctx.Done(), m.informer.HasSynced) {
			changed()
		}
	}()
	return m
}

func (m *mirror[T]) set(key string, value *T) (changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	changed = !reflect.DeepEqual(m.values[key], value)
	if value == nil {
		delete(m.values, key)
	} else {
		m.values[key] = value
	}
	return changed
}

func (m *mirror[T]) list() (out []T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(m.values)) {
		out = append(out, *m.values[key])
	}
	return out
}
