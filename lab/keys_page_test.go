package lab

import (
	"reflect"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

func TestManualListsEveryKey(t *testing.T) {
	page := filetest.Read(t, "../docs/reference/lab.md")
	seen, keys := make(map[reflect.Type]bool), 0
	var visit func(reflect.Type)
	visit = func(typ reflect.Type) {
		for typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || seen[typ] {
			return
		}
		seen[typ] = true
		for field := range typ.Fields() {
			if key := field.Tag.Get("yaml"); key != "" {
				keys++
				if !strings.Contains(page, "`"+key+"`") && !strings.Contains(page, "`"+key+": ") {
					t.Errorf("docs/reference/lab.md lacks the key %s of %s", key, typ)
				}
			}
			visit(field.Type)
		}
	}
	visit(reflect.TypeFor[rawLab]())
	if keys < 150 {
		t.Errorf("found only %d keys", keys)
	}
}
