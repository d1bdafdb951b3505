// Package conf reads Drover's YAML files strictly: unknown keys are rejected, and every error has the file, line, column, the place in the
// document and the allowed range.
//
// Files are read in two steps. [Load] decodes a file into raw structs, whose leaves are [Value]: the original text with its location, and
// whether it was present, so that missing, empty and zero values can be distinguished. The owner of the file then converts each Value with
// the methods of [Reader], which collect all errors instead of stopping at the first.
//
//	var raw struct {
//		VIPs []conf.At[rawVIP] `yaml:"vips"`
//	}
//	r, err := conf.Load("director.yaml", &raw)
//	...
//	weight := r.Int(raw.Weight, "weight", 0, 65535, 1)
//	return r.Err()
package conf
