package keyref

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/drover-lb/drover/internal/conf/distconf"
)

// trial compares the description of one key with the parser and the schema.
type trial struct {
	*testing.T
	file *File
	key  *key
}

// eachKey runs a test for the keys of all files. It skips those that another kind of file has with the same parser, unless all is set.
func eachKey(t *testing.T, all bool, test func(trial)) {
	t.Parallel()
	for _, f := range Files() {
		for _, top := range f.root().children {
			keys := []*key{top}
			if all || top.page == "" || top.page == f.Kind {
				keys = append(keys, top.descendants()...)
			}
			for _, k := range keys {
				t.Run(f.Kind+"/"+k.path, func(t *testing.T) { test(trial{t, f, k}) })
			}
		}
	}
}

// try parses a file in which the key has a value.
func (t trial) try(value any, others ...string) (result any, err error) {
	return t.file.parse(t.file.document(t.key, value, others...))
}

// accept checks that the parser and the schema accept a value.
func (t trial) accept(value any, others ...string) any {
	t.Helper()
	text := t.file.document(t.key, value, others...)
	result, err := t.file.parse(text)
	if err != nil {
		t.Errorf("the parser rejects %.700s\n%.300v", text, err)
	} else if err := t.file.validate(text); err != nil {
		t.Errorf("the schema rejects %.700s\n%v", text, err)
	}
	return result
}

// reject checks that the parser rejects a value, and the schema too if inSchema is set.
func (t trial) reject(value any, inSchema bool, others ...string) {
	t.Helper()
	text := t.file.document(t.key, value, others...)
	if _, err := t.file.parse(text); err == nil && !t.hasEmptyRestriction(value, text) {
		t.Errorf("the parser accepts %.700s", text)
	}
	if inSchema && t.file.validate(text) == nil {
		t.Errorf("the schema accepts %.700s", text)
	}
}

// hasEmptyRestriction reports whether drover validate refuses an empty value, with which a distributor would still start.
func (t trial) hasEmptyRestriction(value any, text string) bool {
	c, err := distconf.Parse("f.yaml", []byte(text))
	return value == `""` && err == nil && strings.Contains(fmt.Sprint(c.Warnings.Refusal()), t.key.name+": is empty")
}

// example returns the example, or its first element.
func (t trial) example() any {
	v := tree(t.key.exampleValue())
	if list, ok := v.([]any); ok {
		return list[0]
	}
	return v
}

// offered returns the words that an error message lists after a phrase.
func offered(err error, phrase string) []string {
	if err == nil {
		return nil
	}
	m := regexp.MustCompile(phrase + `: ([^;\n]*)`).FindStringSubmatch(err.Error())
	if m == nil {
		return nil
	}
	return strings.Split(m[1], ", ")
}

// nonsense resembles no key and no word, so the parser responds with all that it knows.
const nonsense = "qqqqqqqqqqqq"

func TestExamplesAreValid(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	eachKey(t, true, func(t trial) { t.accept(tree(t.key.exampleValue())) })
}

// The parser accepts no key that lacks a description. The examples prove the reverse.
func TestEveryKeyIsDescribed(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	for _, f := range Files() {
		trial{t, f, f.root()}.compareKeys(tree(bases[f.Kind]).(map[string]any))
	}
	eachKey(t, true, func(t trial) {
		switch {
		case t.key.mapping != "":
			t.compareKeys(firstMapping(tree(t.key.exampleValue())))
		case t.key.forms[0].scalar != "headers":
			value := t.key.element(map[string]any{nonsense: "1"})
			t.reject(value, true)
			if _, err := t.try(value); offered(err, "expected one of") != nil {
				t.Errorf("the value can be a mapping, which is not described: %v", err)
			}
		}
	})
}

// compareKeys checks the keys of a mapping, of which valid is an instance.
func (t trial) compareKeys(valid map[string]any) {
	valid[nonsense] = "1"
	isName := func(k *key) bool {
		return k.names != "" && regexp.MustCompile(strings.Fields(k.names)[0]).MatchString(nonsense)
	}
	t.reject(t.key.element(valid), !slices.ContainsFunc(t.key.children, isName)) // a schema cannot add up shares
	_, err := t.try(t.key.element(valid))
	delete(valid, nonsense)
	known := offered(err, "expected one of")
	if known == nil && !slices.ContainsFunc(t.key.children, func(k *key) bool { return k.names != "" }) {
		t.Fatalf("the parser does not list its keys: %v", err)
	}
	for _, name := range known {
		if slices.Contains(names(t.key.children), name) {
			continue
		}
		// Variants share the type that they are decoded into, so the parser knows keys that it rejects here.
		other := t.otherVariant(name)
		if other == nil {
			t.Errorf("%s: the key %s has no description: add it to the keys.txt next to its parser", t.file.Kind, name)
			continue
		}
		(trial{t.T, t.file, &key{description: other, parent: t.key}}).reject(tree(other.exampleValue()), true)
	}
}

// otherVariant returns the description of a key that the mapping has in another variant; nil if there is none.
func (t trial) otherVariant(name string) *description {
	for _, f := range Files() {
		root := f.root()
		for _, k := range append(root.descendants(), root) {
			same := k.mapping == t.key.mapping || k.parent == nil && t.key.parent == nil
			if i := slices.Index(names(k.children), name); same && i >= 0 {
				return k.children[i].description
			}
		}
	}
	return nil
}

func TestDefaults(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	eachKey(t, false, func(t trial) {
		k := t.key
		if k.required != "" {
			if k.required == "yes" {
				t.reject(nil, true)
			}
			return
		}
		without := t.accept(nil)
		if k.names == "" {
			t.accept("null")
		}
		if k.def == "" {
			return
		}
		if !reflect.DeepEqual(t.accept(tree(k.def)), without) {
			t.Errorf("%s is not the default", k.def)
		}
		// Otherwise the comparison above could be blind to the key.
		if example := k.exampleValue(); example != k.def && reflect.DeepEqual(t.accept(tree(example)), without) {
			t.Errorf("the example %s has no effect", example)
		}
	})
}

// needed has the keys that a value needs next to it, by the path or name of the key, and the value.
var needed = map[string]string{
	"services.port 0":                       "{persistence: 5m}",
	"services.checks.fast_interval 1h":      "{interval: 1h}",
	"pools.checks.fast_interval 1h":         "{interval: 1h}",
	"services.health.hysteresis 2147483646": "{quorum: 2147483647}",
	"lower_threshold 2147483647":            "{upper_threshold: 2147483647}",
	"tickets.lifetime 15s":                  "{rotate: 10s}",
	"tickets.lifetime 168h":                 "{rotate: 84h}",
	"cluster.longest_lease 100ms":           "{lease: 100ms}",
	"cluster.longest_lease 1m":              "{lease: 1m}",
	"services.scheduler_flags mh-fallback":  "{scheduler: mh}",
	"services.scheduler_flags mh-port":      "{scheduler: mh}",
	"listeners.protocol https":              "{certificates: [{cert: c, key: k}]}",
	"listeners.acme.challenge dns-01":       "{dns: {server: ns1.example.com, key_name: k, key_file: k}}",
	"listeners.rate_limit.by header":        "{name: X-Key}",
	"routes.rate_limit.by header":           "{name: X-Key}",
	"pools.hash.by cookie":                  "{name: sid}",
	"pools.hash.by header":                  "{name: X-User}",
	"services.checks.type script":           "{command: /bin/true}",
	"cluster.trackers.check.type script":    "{command: /bin/true, port: null}",
	"cluster.trackers.check.type icmp":      "{port: null}",
	"pools.protocol https":                  "{tls: {verify: false}}",
	"pools.protocol h2":                     "{tls: {verify: false}}",
	"type gue":                              "{port: 6080}",
	"type udp":                              "{send: ping}",
	"type tls":                              "{verify: false}",
	"type https":                            "{verify: false}",
	"type grpcs":                            "{verify: false}",
}

// needs returns the keys that a value of the key needs next to it.
func (t trial) needs(value string) []string {
	return []string{needed[t.key.path+" "+value], needed[t.key.name+" "+value]}
}

// stricter lists the limits and words that the parser rejects for a reason that the text of the key gives, or that the tests cannot reach.
var stricter = []string{
	"services.pool.POOL 0",             // the shares must add up to 100
	"load.full 0",                      // must be above 0
	"listeners.acme false",             // the listener then needs certificates
	"listeners.acme true",              // the names then come from routes
	"listeners.acme.challenge http-01", // needs a second listener
}

func TestRanges(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	eachKey(t, false, func(t trial) {
		for _, f := range t.key.forms {
			if f.max == "" {
				continue
			}
			m := scalarNamed(f.scalar).measure
			if m == length {
				t.checkLength(f)
				continue
			}
			for limit, step := range map[string]int{f.min: -1, f.max: 1} {
				if !slices.Contains(stricter, t.key.path+" "+limit) {
					t.accept(t.key.element(limit), t.needs(limit)...)
				}
				t.reject(t.key.element(beyond(f.scalar, limit, step)), true, t.needs(limit)...)
			}
			if f.scalar == "seconds" {
				t.reject(beyond("duration", f.min, 1), false)
			} else if f.scalar == "duration" {
				t.accept(beyond("duration", f.min, 1), t.needs(f.min)...)
			}
		}
	})
}

// beyond returns the next value after a limit, in the direction of step.
func beyond(scalar, limit string, step int) string {
	if n, err := strconv.Atoi(limit); err == nil {
		return strconv.Itoa(n + step)
	}
	unit := time.Millisecond
	if scalar == "seconds" {
		unit = time.Second
	}
	d, _ := time.ParseDuration(limit)
	return strconv.FormatInt((d+time.Duration(step)*unit).Milliseconds(), 10) + "ms"
}

func (t trial) checkLength(f form) {
	limit, _ := strconv.Atoi(f.max)
	text, _ := strconv.Unquote(t.example().(string))
	text = strings.ReplaceAll(text, `\`, "") // escapes count as fewer bytes
	text += strings.Repeat("a", limit-len(text))
	t.accept(t.key.element(strconv.Quote(text)))
	t.reject(t.key.element(strconv.Quote(text+"a")), true)
	if f.min == "0" {
		t.accept(t.key.element(`""`))
	} else {
		t.reject(t.key.element(`""`), true)
	}
}

func TestWords(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	eachKey(t, false, func(t trial) {
		var words []string
		for _, f := range t.key.forms {
			words = append(words, f.words...)
		}
		for _, w := range words {
			if !slices.Contains(stricter, t.key.path+" "+w) {
				t.accept(t.key.element(strconv.Quote(w)), t.needs(w)...)
			}
		}
		_, err := t.try(t.key.element(nonsense))
		if t.key.mapping != "" {
			return
		}
		for _, w := range offered(err, "is not one of") {
			if !slices.Contains(words, w) {
				t.reject(t.key.element(w), true)
			}
		}
	})
}

// The parser and the schema agree on the forms that a value can have.
func TestForms(t *testing.T) {
	if testing.Short() {
		t.Skip("takes long")
	}
	eachKey(t, false, func(t trial) {
		k, one := t.key, t.example()
		switch k.list {
		case noList:
			t.reject([]any{one}, true)
		case onlyList:
			t.reject(one, true)
		case oneOrList:
			t.accept(one)
			t.accept([]any{one})
		}
		free := func(f form) bool {
			return f.words == nil && scalarNamed(f.scalar).pattern == "" && f.scalar != "headers"
		}
		switch {
		case k.short != nil:
			t.checkShortForm()
		case k.mapping != "" && slices.ContainsFunc(k.forms, func(f form) bool { return f.scalar == "name" }):
			t.accept(k.element(nonsense))
		case k.mapping != "":
			t.reject(k.element(nonsense), true)
		case !slices.ContainsFunc(k.forms, free):
			t.reject(k.element(`"?"`), true)
		}
		if text, ok := one.(string); ok && text[0] != '"' {
			t.accept(k.element(strconv.Quote(text)))
		}
	})
}

// checkShortForm checks that a single value has the same effect as a mapping with only the key that it stands for.
func (t trial) checkShortForm() {
	k := t.key
	value := tree(k.short.exampleValue())
	long, longErr := t.try(k.element(map[string]any{k.short.name: value}))
	short, shortErr := t.try(k.element(value))
	if (longErr == nil) != (shortErr == nil) || longErr == nil && !reflect.DeepEqual(long, short) {
		t.Errorf("a single value does not set %s: %v, %v", k.short.name, longErr, shortErr)
	}
	if shortErr == nil {
		t.accept(k.element(value))
	}
}

// A list of copies may be invalid for other reasons, so this test looks for the limit in the error.
func TestListLengths(t *testing.T) {
	eachKey(t, false, func(t trial) {
		limit, _ := strconv.Atoi(t.key.count.max)
		if limit == 0 || limit > 5000 && testing.Short() {
			return
		}
		_, err := t.try(slices.Repeat([]any{t.example()}, limit+1))
		if err == nil || !regexp.MustCompile(`(at most|limit of|between 1 and|1 to) `+t.key.count.max+`\b`).MatchString(err.Error()) {
			t.Errorf("%d entries: %.300v", limit+1, err)
		}
		if t.key.count.min == "0" {
			if t.key.required == "" {
				t.accept([]any{})
			}
		} else {
			t.reject([]any{}, true)
		}
	})
}
