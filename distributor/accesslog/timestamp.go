package accesslog

import (
	"strconv"
	"time"
)

// These functions take a fraction of the time that [time.Time.AppendFormat] needs to interpret a layout.

// appendCommonTime appends t in the layout 02/Jan/2006:15:04:05 -0700.
func appendCommonTime(dst []byte, t time.Time) []byte {
	_, offset := t.Zone()
	t = t.UTC().Add(time.Duration(offset) * time.Second)
	year, month, day := t.Date()
	dst = append(appendTwoDigits(dst, day), '/')
	dst = append(append(dst, month.String()[:3]...), '/')
	dst = append(strconv.AppendInt(dst, int64(year), 10), ':')
	sign := byte('+')
	if offset < 0 {
		sign, offset = '-', -offset
	}
	dst = append(appendClock(dst, t), ' ', sign)
	return appendTwoDigits(appendTwoDigits(dst, offset/3600), offset/60%60)
}

// appendUTCTime appends t in the layout 2006-01-02T15:04:05.000000Z.
func appendUTCTime(dst []byte, t time.Time) []byte {
	t = t.UTC()
	year, month, day := t.Date()
	dst = append(appendTwoDigits(appendTwoDigits(dst, year/100), year%100), '-')
	dst = append(appendTwoDigits(dst, int(month)), '-')
	dst = append(appendTwoDigits(dst, day), 'T')
	dst = append(appendClock(dst, t), '.')
	us := t.Nanosecond() / 1000
	dst = appendTwoDigits(appendTwoDigits(dst, us/10000), us/100%100)
	return append(appendTwoDigits(dst, us%100), 'Z')
}

func appendClock(dst []byte, t time.Time) []byte {
	hour, minute, second := t.Clock()
	dst = append(appendTwoDigits(dst, hour), ':')
	dst = append(appendTwoDigits(dst, minute), ':')
	return appendTwoDigits(dst, second)
}

func appendTwoDigits(dst []byte, n int) []byte { return append(dst, byte('0'+n/10), byte('0'+n%10)) }
