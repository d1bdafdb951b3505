package checks

import (
	"strconv"
	"time"

	"github.com/drover-lb/drover/internal/conf"
)

// codec converts between a key and its fields of a [Check].
type codec struct {
	// read sets the fields, also if the key is missing. The keys above it have been read.
	read func(r *reader, v conf.Value, key string)
	// write returns the value as YAML, or "" to omit the key. It must omit the default of a new key, so that hashes stay the same.
	write func(c *Check, s Style) string
}

// textParser validates a text, and returns it in its normal form. It returns def for a missing key.
type textParser func(r *reader, v conf.Value, key, def string) string

// text converts a text, which is omitted if it is def.
func text(field func(*Check) *string, def string, parse textParser) codec {
	return codec{
		func(r *reader, v conf.Value, key string) { *field(&r.out) = parse(r, v, key, def) },
		func(c *Check, _ Style) string { return textUnless(*field(c), def) },
	}
}

// flag converts true or false. The field is set if the value differs from def.
func flag(field func(*Check) *bool, def bool) codec {
	return codec{
		func(r *reader, v conf.Value, key string) { *field(&r.out) = r.r.Bool(v, key, def) != def },
		func(c *Check, _ Style) string {
			if !*field(c) {
				return ""
			}
			return strconv.FormatBool(!def)
		},
	}
}

// quoted writes the value of a key in quotes.
// Remnant of 0.10: its hash of a specification has "true" and "false" for two keys.
func quoted(x codec) codec {
	return codec{x.read, func(c *Check, s Style) string { return textUnless(x.write(c, s), "") }}
}

// duration converts a time, which is always written.
func duration(field func(*Check) *time.Duration, lo, hi, def time.Duration) codec {
	return codec{
		func(r *reader, v conf.Value, key string) { *field(&r.out) = r.duration(v, key, lo, hi, def) },
		func(c *Check, _ Style) string { return conf.FormatDuration(*field(c)) },
	}
}

// count converts a number of consecutive results, which is always written.
func count(field func(*Check) *int, def int64) codec {
	return codec{
		func(r *reader, v conf.Value, key string) { *field(&r.out) = int(r.number(v, key, 1, MaxRiseFall, def)) },
		func(c *Check, _ Style) string { return strconv.Itoa(*field(c)) },
	}
}

// timing marks a key that [Style.OmitTiming] omits.
func timing(x codec) codec {
	return codec{x.read, func(c *Check, s Style) string {
		if s.OmitTiming {
			return ""
		}
		return x.write(c, s)
	}}
}
