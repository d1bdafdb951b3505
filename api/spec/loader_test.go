package spec

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

var loaderSeed = flag.Uint64("loader-seed", 1, "seed of the edits of TestLoaderEqualsLoad")

// damage returns a text in which a random line is removed, repeated, moved, indented, cut off, or has a further character.
func damage(r *rand.Rand, text string) string {
	lines := strings.SplitAfter(text, "\n")
	i, j := r.IntN(len(lines)), r.IntN(len(lines))
	at := r.IntN(len(lines[i]) + 1)
	switch r.IntN(7) {
	case 0:
		lines[i] = ""
	case 1:
		lines[i] += lines[j]
	case 2:
		lines[i], lines[j] = lines[j], lines[i]
	case 3:
		lines[i] = strings.Repeat(" ", r.IntN(7)) + strings.TrimLeft(lines[i], " ")
	case 4:
		lines = append(lines[:i], lines[i][:at])
	default:
		more := append(strings.Split("#:,-[]{}'\"&*|\t\r\n 1\u00a0\ufeff", ""), "\n---\n", "\n...\n")
		lines[i] = lines[i][:at] + more[r.IntN(len(more))] + lines[i][at:]
	}
	return strings.Join(lines, "")
}

func TestLoaderEqualsLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	r, path := rand.New(rand.NewPCG(*loaderSeed, 0)), filepath.Join(t.TempDir(), "director.yaml")
	const vips = "vips: [192.0.2.10, {address: 192.0.2.11, announce: none}]\n"
	frames := []string{
		"director: {interface: eth0}\n" + vips + "services:\n%s",
		"\ufeff# first\nservices:\n%s" + vips + "director: {interface: eth0, scripts: true}\ntickets: [{pool: web}]\n",
		vips + "services:\n%sdirector: {interface: eth1}\n" + // with a warning after the services
			"cluster: {name: a, key_file: key, voters: [{name: a, address: 10.1.0.1}, {name: b, address: 10.1.0.2}]}\n",
	}
	var l Loader
	services := []string{"  - {address: 192.0.2.10, port: 80, real_servers: []}\n"}
	short, warned, invalid := 0, 0, 0
	for round := range 1800 {
		next := changeRandomly(r, services)
		if r.IntN(20) == 0 {
			next[0] += "    checks: [{type: script, command: [/bin/true]}]\n"
		}
		text := fmt.Sprintf(frames[round/100%len(frames)], strings.Join(next, ""))
		damaged := r.IntN(3) == 0
		if damaged {
			text = damage(r, fmt.Sprintf(frames[round/100%len(frames)], strings.Join(services, "")))
		}
		if round/300%2 == 1 {
			text = strings.ReplaceAll(text, "\n", "\r\n")
		}
		_ = os.Remove(path) // overwriting would wait for the disk
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		before := l.text
		if f := parseChanged(Parse, path, []byte(text), &l.file, before); f != nil {
			short, warned = short+1, warned+min(len(f.Warnings), 1)
		}
		got, gotErr := l.Load(path)
		want, wantErr := Parse(path, []byte(text))
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotErr, wantErr) {
			t.Fatalf("from\n%q\nto\n%q\ngot  %+v, %v\nwant %+v, %v", before, text, got, gotErr, want, wantErr)
		}
		if wantErr != nil {
			invalid++
			continue
		}
		if text, hash := got.Spec.FormatAndHash(); !bytes.Equal(text, want.Spec.Format()) || hash != want.Spec.Hash() {
			t.Fatalf("FormatAndHash differs from Format and Hash:\n%s", text)
		}
		if !damaged {
			services = next
		}
	}
	if short < 200 || warned < 100 || invalid < 200 {
		t.Errorf("too few cases: %d without a full parse, %d of them with warnings, %d invalid", short, warned, invalid)
	}
}
