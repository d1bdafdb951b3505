package edit

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/ipvs"
)

// Merge combines a changed file with earlier edits. base is the previous content of the file, edited the same content with the edits, and
// file the new content. If they conflict, the file takes precedence. If the combination is invalid, Merge returns file and an error.
func Merge(base, edited, file *spec.Spec) (*spec.Spec, error) {
	merged := merge(reflect.ValueOf(*base), reflect.ValueOf(*edited), reflect.ValueOf(*file)).Interface().(spec.Spec)
	read, err := spec.ParseSpec("", merged.Format())
	if err != nil {
		return file, WithoutLines(err)
	}
	return &read.Spec, nil
}

// merge compares values field by field, and matches list elements by key.
func merge(base, edited, file reflect.Value) reflect.Value {
	same := func(a, b reflect.Value) bool { return reflect.DeepEqual(a.Interface(), b.Interface()) }
	switch {
	case same(base, file):
		return edited
	case same(base, edited):
		return file
	}
	switch file.Interface().(type) {
	case spec.Spec, spec.Service, spec.RealServer, ipvs.Destination:
		out := reflect.New(file.Type()).Elem()
		out.Set(file)
		for i := range file.NumField() {
			if file.Type().Field(i).IsExported() {
				out.Field(i).Set(merge(base.Field(i), edited.Field(i), file.Field(i)))
			}
		}
		return out
	case []spec.VIP, []spec.Service, []spec.RealServer:
		return mergeList(base, edited, file)
	}
	return file
}

// keyOf returns the key of a list element.
func keyOf(element reflect.Value) any {
	switch x := element.Interface().(type) {
	case spec.VIP:
		return x.Prefix.Addr()
	case spec.Service:
		return x.Name
	case spec.RealServer:
		return x.DestKey
	}
	return nil
}

// mergeList keeps the order of the file, and appends the elements that the edits have added.
func mergeList(base, edited, file reflect.Value) reflect.Value {
	index := func(list reflect.Value) map[any]reflect.Value {
		out := make(map[any]reflect.Value, list.Len())
		for i := range list.Len() {
			out[keyOf(list.Index(i))] = list.Index(i)
		}
		return out
	}
	bases, edits, files := index(base), index(edited), index(file)
	out := reflect.MakeSlice(file.Type(), 0, max(file.Len(), edited.Len()))
	for i := range file.Len() {
		f := file.Index(i)
		b, before := bases[keyOf(f)]
		e, kept := edits[keyOf(f)]
		switch {
		case before && kept:
			out = reflect.Append(out, merge(b, e, f))
		case before && reflect.DeepEqual(b.Interface(), f.Interface()): // an edit has deleted it
		default:
			out = reflect.Append(out, f)
		}
	}
	for i := range edited.Len() {
		e := edited.Index(i)
		if _, before := bases[keyOf(e)]; !before && !files[keyOf(e)].IsValid() {
			out = reflect.Append(out, e)
		}
	}
	return out
}

// Differences compares a file with the active specification. Lines that start with "-" are only in the file, those with "+" only in the
// active specification.
func Differences(file, inForce *spec.Spec) (out []string) {
	compare := func(where string, a, b []string) {
		for _, l := range a {
			if !slices.Contains(b, l) {
				out = append(out, "- "+where+l)
			}
		}
		for _, l := range b {
			if !slices.Contains(a, l) {
				out = append(out, "+ "+where+l)
			}
		}
	}
	var vips [2][]string
	services := [2]map[string]*spec.Service{{}, {}}
	var names []string
	for side, s := range []*spec.Spec{file, inForce} {
		for i := range s.VIPs {
			vips[side] = append(vips[side], s.VIPs[i].Format())
		}
		for i := range s.Services {
			x := &s.Services[i]
			services[side][x.Name] = x
			if !slices.Contains(names, x.Name) {
				names = append(names, x.Name)
			}
		}
	}
	compare("vip ", vips[0], vips[1])
	compare("", othersOf(file), othersOf(inForce))
	for _, name := range names {
		a, b := services[0][name], services[1][name]
		switch {
		case a == nil:
			out = append(out, fmt.Sprintf("+ service %s", name))
		case b == nil:
			out = append(out, fmt.Sprintf("- service %s", name))
		case !reflect.DeepEqual(a, b):
			compare("service "+name+": ", settingsOf(a), settingsOf(b))
			compare("service "+name+": real server ", serversOf(a), serversOf(b))
		}
	}
	return out
}

// settingsOf returns the lines of a service without its real servers.
func settingsOf(s *spec.Service) []string {
	x := *s
	x.RealServers = nil
	return linesOf(x.Format())
}

// othersOf returns the lines of a specification without VIPs and services.
func othersOf(s *spec.Spec) []string {
	x := *s
	x.VIPs, x.Services = nil, nil
	return linesOf(x.Format())
}

func linesOf(text []byte) (out []string) {
	for line := range bytes.SplitSeq(bytes.TrimSpace(text), []byte("\n")) {
		out = append(out, string(bytes.TrimPrefix(bytes.TrimSpace(line), []byte("- "))))
	}
	return out
}

func serversOf(s *spec.Service) (out []string) {
	for i := range s.RealServers {
		out = append(out, s.RealServers[i].Format(s.Port, s.RealServers[i].Forward, s.Drain))
	}
	return out
}
