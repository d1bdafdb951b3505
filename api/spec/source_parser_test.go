package spec

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

// sharingSource returns a source as the controller for Kubernetes writes it. Every fourth service has IPv6.
func sharingSource(services, nodes int) string {
	var vips, lines, v4, v6 []string
	for i := range nodes {
		v4 = append(v4, fmt.Sprintf(`{"name":"n%d","address":"10.1.%d.%d"}`, i, i/250, 1+i%250))
		v6 = append(v6, fmt.Sprintf(`{"name":"n%d","address":"fd01::%x"}`, i, i+1))
	}
	for i := range services {
		vip, list := fmt.Sprintf(`"10.0.%d.%d"`, i/250, 1+i%250), "*IPv4"
		if i%4 == 1 {
			vip, list = fmt.Sprintf(`"fd00::%x"`, i), "*IPv6"
		}
		if i < 2 {
			list = fmt.Sprintf("&%s [%s]", list[1:], strings.Join([][]string{v4, v6}[i], ","))
		}
		vips = append(vips, vip)
		lines = append(lines, fmt.Sprintf(`  {"name":"s%d","address":%s,"port":%d,"scheduler":"rr",`+
			`"checks":[{"type":"http","path":"rip","port":10256,"uri":"/healthz"}],"real_servers": %s }`, i, vip, 80+i%3, list))
	}
	return fmt.Sprintf("# settings\n{\"vips\": [%s],\n \"services\": [\n%s]}\n", strings.Join(vips, ","), strings.Join(lines, ",\n"))
}

// parseNext compares the results of p and ParseSource, and reports whether p has kept the decoded services.
func parseNext(t *testing.T, p *SourceParser, content string) (kept bool) {
	t.Helper()
	raw, before := p.raw, p.content
	got, gotErr := p.Parse("f", []byte(content), nil)
	want, wantErr := ParseSource("f", []byte(content), nil)
	if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotErr, wantErr) {
		t.Fatalf("the results differ; errors: %v, want %v\nbefore: %.2000s\nafter: %.2000s", gotErr, wantErr, before, content)
	}
	return raw != nil && p.raw == raw
}

func TestSourceParser(t *testing.T) {
	base := sharingSource(150, 10)
	edit := func(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	const last = `"10.1.0.10"}]`
	asFlags := edit(sharingSource(150, 0), `"real_servers": *IPv6`, `"scheduler_flags": *IPv4 ,"real_servers": *IPv6`)
	for _, x := range []struct {
		name, before, after string
		kept                bool
	}{
		{"a node joins", base, sharingSource(150, 11), true},
		{"all nodes leave", base, sharingSource(150, 0), true},
		{"a node drains", base, edit(base, last, `"10.1.0.10","drain":true}]`), true},
		{"a service is added", base, sharingSource(151, 11), false},
		{"a service changes", base, edit(base, `"s149"`, `"other"`), false},
		{"the service with the list changes", base, edit(base, `"s0"`, `"t0"`), false},
		{"a key after the list is removed", edit(base, last, last+`,"scheduler_flags":["flag-1"]`), base, false},
		{"a node is the last VIP", base, edit(base, last, `"10.0.0.149"}]`), false},
		{"an unknown key", base, edit(base, last, `"10.1.0.10","colour":1}]`), false},
		{"a warning", base, edit(base, last, `"10.1.0.10","weight":2}]`), false},
		{"another key has the alias", asFlags, edit(asFlags, "&IPv4 []", `&IPv4 ["10.1.0.1"]`), false},
		{"too many values", sharingSource(1000, 1), sharingSource(1000, 1500), false},
	} {
		t.Run(x.name, func(t *testing.T) {
			var p SourceParser
			if _, err := p.Parse("f", []byte(x.before), nil); err != nil {
				t.Fatal(err)
			}
			if kept := parseNext(t, &p, x.after); kept != x.kept {
				t.Errorf("the decoded services are kept: %t", kept)
			}
			parseNext(t, &p, x.before)
		})
	}
}

func TestSourceParserWithRandomEdits(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"", "", " ", "1", "\n", "\r", ",", "]", "}", "[", `"`, "#", "é", "&IPv4 ", "*IPv4 ", ":80",
		`"10.9.9.9",`, `"weight":0,`}
	var p SourceParser
	kept := 0
	for range 1000 {
		text := sharingSource(6, random.IntN(12))
		if i := random.IntN(3 * len(text)); i < len(text) {
			text = text[:i] + pieces[random.IntN(len(pieces))] + text[i+random.IntN(2):]
		}
		if parseNext(t, &p, text) {
			kept++
		}
	}
	if kept < 100 {
		t.Errorf("only %d versions were parsed in part", kept)
	}
}

func BenchmarkSourceParser(b *testing.B) {
	versions := [][]byte{[]byte(sharingSource(500, 100)), []byte(sharingSource(500, 101))}
	for name, parse := range map[string]func(string, []byte, *Source) (*File, error){"whole": ParseSource, "node": new(SourceParser).Parse} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				if _, err := parse("f", versions[i%2], nil); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
