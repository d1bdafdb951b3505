package main

import (
	"fmt"
	"os"
	"testing"
	"time"
)

func TestMeanIsThatOfOneDaemon(t *testing.T) {
	r, err := parseRole(fmt.Sprintf("agent=%d,%[1]d", os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	r.readings = []reading{
		{usage{instructions: 100, wakeUps: 1000, memory: 48}, start},
		{usage{instructions: 101, wakeUps: 1001, memory: 60}, start.Add(5 * time.Second)},
		{usage{instructions: 140, wakeUps: 2800, memory: 72}, start.Add(10 * time.Second)},
	}
	if got, want := r.mean(), (usage{instructions: 2, wakeUps: 90, memory: 30}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
