package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/drover-lb/drover/internal/conf/iprange"
	"github.com/drover-lb/drover/internal/conf/kubeconf"
)

// Values are the values of the chart that the pods read.
type Values struct {
	Namespace    string            `json:"namespace"`
	Release      string            `json:"secret"` // also the name of the ConfigMap and the DaemonSet
	Addresses    []string          `json:"addresses"`
	Nodes        []string          `json:"directorNodes"` // the nodes that should run directors; empty if the pods choose them
	NodeSelector map[string]string `json:"nodeSelector"`
	// DirectorAddresses has the addresses for the directors that have none yet. By default, they are taken from Addresses.
	DirectorAddresses []string `json:"directorAddresses"`
	Lease             string   `json:"lease"`
	WithoutMajority   string   `json:"without_majority"`
	Port              int      `json:"port"`
	Unknown           []string `json:"unknown"` // the names of values that the chart ignores

	settings string // the content of kubernetes.yaml
}

// MountedValues returns the copy of the values that the pod mounts. It can be a minute old.
func MountedValues() (*Values, error) {
	v := new(Values)
	return v, readJSON(valuesPath, v)
}

// current returns the values in the ConfigMap of the same release.
func (v *Values) current(ctx context.Context, c Cluster) (*Values, error) {
	data, err := c.ConfigMap(ctx, v.Namespace, v.Release)
	if err != nil {
		return nil, err
	}
	out := &Values{settings: data["kubernetes.yaml"]}
	if err := json.Unmarshal([]byte(data["values.json"]), out); err != nil {
		return nil, fmt.Errorf("values.json in ConfigMap %s: %w", v.Release, err)
	}
	out.Namespace = v.Namespace
	return out, nil
}

// recordName returns the name of the Secret that the pods create.
func (v *Values) recordName() string { return v.Release + "-directors" }

// ParseSettings validates the value settings.
func ParseSettings(text string) (*kubeconf.Config, error) {
	c, err := kubeconf.Parse("settings", []byte(text))
	if err != nil {
		return nil, err
	}
	if _, err := labels.Parse(c.NodeSelector); err != nil {
		return nil, fmt.Errorf("settings: node_selector: %w", err)
	}
	return c, nil
}

// usableRanges returns the ranges of a value that are within some networks, without overlaps. The error describes the others.
func usableRanges(key string, texts []string, networks []netip.Prefix) (usable []netip.Prefix, skipped error) {
	for _, text := range texts {
		prefixes, err := iprange.Parse(text)
		if err == nil && len(iprange.Subtract(prefixes, networks)) > 0 {
			err = fmt.Errorf("it is outside of the network of the nodes, %v: choose unused addresses of that network", networks)
		}
		if err != nil {
			skipped = errors.Join(skipped, fmt.Errorf("%s: %s is ignored: %w", key, text, err))
			continue
		}
		usable = append(usable, iprange.Subtract(prefixes, usable)...)
	}
	return usable, skipped
}
