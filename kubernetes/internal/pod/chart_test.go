package pod

import (
	"cmp"
	"encoding/json"
	"errors"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"text/template"

	"github.com/Masterminds/sprig/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const chartDir = "../../chart"

type mapping = map[string]any

func decodeYAML[T any](text string) (out T, err error) {
	err = yaml.Unmarshal([]byte(text), &out)
	return out, err
}

type noFiles struct{}

func (noFiles) Get(string) string { return "" }

// renderChart returns the manifests and the notes. It uses Helm's template libraries, because Helm itself takes minutes to compile.
// installed has the objects that lookup finds, by kind.
func renderChart(t *testing.T, overrides string, installed map[string]mapping) (manifests, notes string) {
	values, err := decodeYAML[mapping](filetest.Read(t, chartDir+"/values.yaml") + overrides) // the later of two keys applies
	if err != nil {
		t.Fatal(err)
	}
	chart := template.New("").Funcs(sprig.TxtFuncMap())
	include := func(name string, data any) (string, error) {
		var out strings.Builder
		err := chart.ExecuteTemplate(&out, name, data)
		return out.String(), err
	}
	template.Must(chart.Funcs(template.FuncMap{
		"include":       include,
		"lookup":        func(_, kind, _, _ string) mapping { return installed[kind] },
		"fromYaml":      decodeYAML[mapping],
		"fromJsonArray": decodeYAML[[]any],
		"toYaml": func(v any) (string, error) {
			b, err := yaml.Marshal(v)
			return strings.TrimSpace(string(b)), err
		},
		"required": func(message, v string) (string, error) { return v, map[string]error{"": errors.New(message)}[v] },
	}).ParseGlob(chartDir + "/templates/*"))
	render := func(name string) string {
		text, err := include(name, mapping{"Values": values, "Release": mapping{"Name": "lb", "Namespace": "edge"}, "Files": noFiles{}})
		if err != nil || strings.Contains(text, "<no value>") {
			t.Fatalf("%v: %s", err, text)
		}
		return text
	}
	for _, file := range chart.Templates() {
		if filepath.Ext(file.Name()) == ".yaml" {
			manifests += "\n---\n" + render(file.Name())
		}
	}
	return manifests, render("NOTES.txt")
}

// lintManifests returns the objects by kind and name. It rejects unknown kinds, unknown or repeated fields, and wrong types.
func lintManifests(t *testing.T, manifests string) mapping {
	objects := make(mapping)
	for document := range strings.SplitSeq(manifests, "\n---\n") {
		if strings.TrimSpace(document) == "" {
			continue
		}
		head, err := decodeYAML[metav1.PartialObjectMetadata](document)
		object := mapping{"ConfigMap": new(corev1.ConfigMap), "Secret": new(corev1.Secret), "ServiceAccount": new(corev1.ServiceAccount),
			"DaemonSet": new(appsv1.DaemonSet), "Role": new(rbacv1.Role), "RoleBinding": new(rbacv1.RoleBinding), "PodMonitor": new(mapping),
			"ClusterRole": new(rbacv1.ClusterRole), "ClusterRoleBinding": new(rbacv1.ClusterRoleBinding)}[head.Kind]
		if err := cmp.Or(err, yaml.UnmarshalStrict([]byte(document), object)); err != nil || object == nil || head.Name == "" {
			t.Fatalf("%v: %s", err, document)
		}
		objects[head.Kind+"/"+head.Name] = object
	}
	return objects
}

// compareWithHelm runs Helm too if it is installed, as in make soak-chart.
func compareWithHelm(t *testing.T, overrides string, objects mapping) {
	if _, err := exec.LookPath("helm"); err != nil {
		return
	}
	helm := func(args ...string) string {
		cmd := exec.CommandContext(t.Context(), "helm", append(args, chartDir, "--namespace=edge", "--kube-version=1.30.0", "--values=-")...)
		cmd.Stdin, cmd.Stderr = strings.NewReader(overrides), t.Output()
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("helm %s: %v: %s", args[0], err, out)
		}
		return string(out)
	}
	helm("lint", "--strict")
	if manifests := helm("template", "lb"); !reflect.DeepEqual(lintManifests(t, manifests), objects) {
		t.Errorf("Helm renders other objects: %s", manifests)
	}
}

//test:soak-chart
func TestChart(t *testing.T) {
	const required = "image: drover\naddresses: 10.0.0.128/28\n"
	manifests, _ := renderChart(t, required, nil)
	defaults := lintManifests(t, manifests)
	for _, row := range []struct {
		name, values, want string
		restarts, warns    bool
	}{
		{name: "defaults", want: "kind: DaemonSet"},
		{name: "values of release 0.7", values: "nodeSelector: null\npodMonitor: null\nwithout_majority: null", want: "release"},
		{name: "a range", values: "addresses: [10.0.0.128/28, 10.0.0.64/28]", want: "10.0.0.64/28"},
		{name: "a named range", values: "settings: {default: true, ranges: [{name: public, addresses: [10.0.0.129]}]}", want: "public"},
		{name: "the election", values: "nodes: [b, 1, b]\nlease: 2s\nwithout_majority: keep", want: `[\"1\",\"b\"]`},
		{name: "a selector", values: "nodeSelector: {edge: true}", want: `nodeSelector: {"edge":"true"}`, restarts: true},
		{name: "a removed label", values: "nodeSelector: {edge: null}", want: `\"nodeSelector\":{}`},
		{name: "a monitor", values: "podMonitor: {enabled: true, labels: {release: prometheus}}", want: "path: /director/metrics"},
		{name: "an unknown value", values: "replicas: 2", want: "unknown value replicas", warns: true},
		{name: "an unknown setting", values: "settings: {default: true, clas: x}", want: "unknown value settings.clas", warns: true},
	} {
		t.Run(row.name, func(t *testing.T) {
			manifests, notes := renderChart(t, required+row.values, nil)
			if !strings.Contains(manifests+notes, row.want) || strings.Contains(notes, "WARNING") != row.warns {
				t.Errorf("want %s, and a warning: %t\n%s%s", row.want, row.warns, manifests, notes)
			}
			objects := lintManifests(t, manifests)
			if reflect.DeepEqual(objects["DaemonSet/lb"], defaults["DaemonSet/lb"]) == row.restarts {
				t.Errorf("want a restart of the pods: %t", row.restarts)
			}
			data := objects["ConfigMap/lb"].(*corev1.ConfigMap).Data
			v, decoder := &Values{settings: data["kubernetes.yaml"]}, json.NewDecoder(strings.NewReader(data["values.json"]))
			decoder.DisallowUnknownFields()
			if err := errors.Join(decoder.Decode(v), newRecord().acceptValues(v)); err != nil {
				t.Errorf("the pods reject the values: %v", err)
			}
			compareWithHelm(t, required+row.values, objects)
		})
	}
}

// Only the values of release 0.7 lack directorNodes.
func TestChartCopiesSecretOfFirstRelease(t *testing.T) {
	for previous, want := range map[string]bool{
		`{"nodes": ["a"]}`:                      true,
		`{"nodes": ["a"], "directorNodes": []}`: false,
		`{"directorNodes": []}`:                 false,
	} {
		manifests, _ := renderChart(t, "image: drover\naddresses: 10.0.0.128/28\n", map[string]mapping{
			"ConfigMap": {"data": mapping{"values.json": previous}},
			"Secret":    {"metadata": mapping{"uid": "uid"}, "data": mapping{clusterKey: "a2V5"}},
		})
		if _, hook := lintManifests(t, manifests)["Secret/lb-directors"]; hook != want {
			t.Errorf("after the values %s: got a hook %t, want %t", previous, hook, want)
		}
	}
}
