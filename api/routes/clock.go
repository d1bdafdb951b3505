package routes

import (
	"reflect"
	"sync"
	"time"
)

var started = time.Now()

// clockStep returns by how much the wall clock has been set since t, which has a monotonic clock reading. It rounds to seconds, because
// clocks are also slewed.
func clockStep(t, now time.Time) time.Duration {
	return (now.Round(0).Sub(t.Round(0)) - now.Sub(t)).Round(time.Second)
}

// AdjustTimes returns a copy of v with its times converted to the current wall clock, so that "since" is not in the future after the clock was
// set back. Times without a monotonic clock reading, such as times from other hosts, stay unchanged.
func AdjustTimes(v any) any {
	now := time.Now()
	if v == nil || clockStep(started, now) == 0 {
		return v
	}
	return adjustedBy(v, func(t time.Time) time.Duration { return clockStep(t, now) })
}

func adjustedBy(v any, step func(time.Time) time.Duration) any {
	return adjust(reflect.ValueOf(v), step).Interface()
}

// adjust returns a copy of v in which each time is moved by its step, or v if it has none.
func adjust(v reflect.Value, step func(time.Time) time.Duration) reflect.Value {
	if !v.IsValid() || !hasTimes(v.Type()) {
		return v
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return v
		}
		out := reflect.New(v.Type()).Elem()
		x := adjust(v.Elem(), step)
		if v.Kind() == reflect.Pointer {
			p := reflect.New(v.Type().Elem())
			p.Elem().Set(x)
			x = p
		}
		out.Set(x)
		return out
	case reflect.Struct:
		if t, ok := v.Interface().(time.Time); ok {
			if d := step(t); d != 0 {
				t = t.Round(0).Add(d)
			}
			return reflect.ValueOf(t)
		}
		out := reflect.New(v.Type()).Elem()
		out.Set(v)
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				out.Field(i).Set(adjust(v.Field(i), step))
			}
		}
		return out
	case reflect.Slice:
		if v.IsNil() {
			return v
		}
		out := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
		for i := range v.Len() {
			out.Index(i).Set(adjust(v.Index(i), step))
		}
		return out
	case reflect.Map:
		if v.IsNil() {
			return v
		}
		out := reflect.MakeMapWithSize(v.Type(), v.Len())
		for k, x := range v.Seq2() {
			out.SetMapIndex(k, adjust(x, step))
		}
		return out
	default:
		return v
	}
}

// timedTypes caches for each type whether its values may contain times.
var timedTypes sync.Map

func hasTimes(t reflect.Type) bool {
	if known, ok := timedTypes.Load(t); ok {
		return known.(bool)
	}
	timedTypes.Store(t, true) // for recursive types
	out := false
	switch t.Kind() {
	case reflect.Interface:
		out = true
	case reflect.Pointer, reflect.Slice, reflect.Map:
		out = hasTimes(t.Elem())
	case reflect.Struct:
		out = t == reflect.TypeFor[time.Time]()
		for i := 0; i < t.NumField() && !out; i++ {
			out = t.Field(i).IsExported() && hasTimes(t.Field(i).Type)
		}
	default:
	}
	timedTypes.Store(t, out)
	return out
}
