package commands

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestValidateKnowsEveryKind(t *testing.T) {
	const source = "vips: [192.0.2.10]\nservices: [{name: a, address: 192.0.2.10, port: 80, real_servers: [10.0.0.1]}]\n"
	node := func(name string) string {
		return "cluster: {name: " + name + ", key_file: key, voters: [{name: d1, address: 10.0.0.1}, {name: d2, address: 10.0.0.2}, " +
			"{name: w, address: 10.0.0.3, director: false}]}\n"
	}
	for _, tc := range []struct {
		name, file, as, text, want string
		status                     int
	}{
		{name: "director by its vote", file: "a.yaml", text: node("d1"), want: "valid (director)"},
		{name: "director with a page", file: "a.yaml", text: node("d1") + "http: {listen: '127.0.0.1:9180'}\n", want: "valid (director)"},
		{name: "director by yes", file: "a.yaml", text: strings.Replace(node("w"), "false", "yes", 1), want: "valid (director)"},
		{name: "director without a name", file: "a.yaml", text: strings.Replace(node("null"), "false", "true", 1), want: "valid (director)"},
		{name: "witness by no", file: "a.yaml", text: strings.Replace(node("w"), "false", "no", 1), want: "valid (realserver)"},
		{name: "witness", file: "a.yaml", text: node("w"), want: "valid (realserver)"},
		{name: "agent listed as a director", file: "a.yaml", text: node("d1") + "pool: web\n", want: "director: false", status: 2},
		{name: "agent by another key", file: "a.yaml", text: node("d1") + "weight: 2\n", want: "director: false", status: 2},
		{name: "kubernetes", file: "a.yaml", text: "source: k8s\ndirector: /run/d.sock\n", want: "valid (kubernetes)"},
		{name: "kubernetes without keys", file: "kubernetes.yaml", text: "# defaults\n", want: "valid (kubernetes)"},
		{name: "no-break space", file: "kubernetes.yaml", text: "source:\u00a0k8s\ndefault: true\n", want: "U+00A0", status: 2},
		{name: "specification named kubernetes", file: "kubernetes.yaml", text: source, want: "valid (specification)"},
		{name: "source", file: "a.yaml", as: "source", text: source, want: "valid (source)"},
		{name: "source with a pool", file: "a.yaml", as: "source", text: source + "pools: []\n", want: `unknown field "pools"`, status: 2},
		{name: "users", file: "a", text: "# team\nadmin ann 0123456789abcdef0123\n", want: "valid (users)"},
		{name: "short token", file: "a", text: "admin ann short\n", want: "a:1: ", status: 2},
		{name: "htpasswd", file: "a", text: "ann:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC\n", want: "valid (htpasswd)"},
		{name: "comment in JSON", file: "site.json", text: "{\n  // ours\n  \"vips\": [],\n  \"services\": []\n}\n", want: "with //", status: 2},
		{name: "comment after a value", file: "site.json", text: "{\"vips\": [], // ours\n\"services\": []}\n", want: "with //", status: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			args := []string{"validate", filetest.Temp(t, tc.file, tc.text)}
			if tc.as != "" {
				args = slices.Insert(args, 1, "--as", tc.as)
			}
			if status, out, errs := drover(t.Context(), "", args...); status != tc.status || !strings.Contains(out+errs, tc.want) {
				t.Errorf("exit status %d, %q, %q", status, out, errs)
			}
		})
	}
}

func TestValidateComparesVoters(t *testing.T) {
	const d1, d2, d3 = "{name: d1, address: 10.0.0.1}", "{name: d2, address: 10.0.0.2}", "{name: d3, address: 10.0.0.3}"
	file := func(voters ...string) string {
		return filetest.Temp(t, "director.yaml",
			"director: {interface: eth0}\ncluster: {key_file: key, voters: ["+strings.Join(voters, ", ")+"]}\n")
	}
	for _, tc := range []struct {
		name, second, want string
		status             int
	}{
		{name: "other order", second: file(d3, d1, d2)},
		{name: "other cluster", second: file("{name: e1, address: 10.1.0.1}")},
		{name: "other address", second: file(d1, d2, "{name: d3, address: 10.0.0.4}"), want: "d3 at 10.0.0.4", status: 2},
		{name: "other label", want: `label: "b" differs`, status: 2, second: filetest.Temp(t, "director.yaml",
			strings.Replace(filetest.Read(t, file(d1, d2, d3)), "key_file", "label: b, key_file", 1))},
		{name: "missing voters", second: file(d1), want: "only here: none", status: 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			status, _, errs := drover(t.Context(), "", "validate", file(d1, d2, d3), tc.second)
			if status != tc.status || !strings.Contains(errs, tc.want) {
				t.Errorf("exit status %d, %q", status, errs)
			}
		})
	}
}

// The values are too deep for the parser, so the outline shows that they are not parsed.
func TestOutlineOfALargeFile(t *testing.T) {
	large := strings.Repeat("[", 20) + strings.Repeat("1, ", largeFile) + "1" + strings.Repeat("]", 20)
	for _, tc := range []struct{ name, text string }{
		{"block style", "cluster:\n  voters:\n  - name: d1\nservices:\n- " + large + "\n"},
		{"JSON", `{"cluster": {` + "\n" + `"voters": [{"name": "d1"}]}, "services": ` + large + "}"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := outlineOf([]byte(tc.text))
			if !slices.Equal(o.keys, []string{"cluster", "services"}) || !slices.Equal(o.voters, []string{"d1"}) {
				t.Errorf("got %+v", o)
			}
		})
	}
}

func TestSignalEndsTheWaitForInput(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	in, writer := io.Pipe()
	defer writer.Close()
	go func() {
		_, _ = writer.Write([]byte("vips:")) // returns when the command is reading
		cancel()
	}()
	if status := run(ctx, []string{"drover", "validate", "-"}, in, io.Discard, io.Discard); status == 0 {
		t.Error("exit status 0")
	}
}
