package config

import (
	"reflect"
	"strings"
	"testing"

	cluster "github.com/drover-lb/drover/cluster/settings"
	"github.com/drover-lb/drover/conf"
	"github.com/drover-lb/drover/internal/filetest"
)

func TestReferenceFile(t *testing.T) {
	const path = "../../packaging/distributor.yaml"
	f, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if f.Warnings != nil {
		t.Errorf("warnings:\n%v", f.Warnings)
	}
	b := filetest.Read(t, path)
	// The reference file must contain every key.
	var keys func(reflect.Type)
	keys = func(typ reflect.Type) {
		switch typ.Kind() {
		case reflect.Slice:
			keys(typ.Elem())
		case reflect.Struct:
			for i := range typ.NumField() {
				field := typ.Field(i)
				if key := field.Tag.Get("yaml"); key != "" && !strings.Contains(b, key+":") {
					t.Errorf("the reference file does not mention %s", key)
				}
				if field.Type != reflect.TypeFor[conf.At[cluster.Raw]]() { // documented in director.yaml
					keys(field.Type)
				}
			}
		}
	}
	keys(reflect.TypeFor[rawFile]())
	f.Timeouts.ClientSet = false
	if f.Timeouts != DefaultTimeouts {
		t.Errorf("the timeouts of the reference file are %+v, the defaults %+v", f.Timeouts, DefaultTimeouts)
	}
}
