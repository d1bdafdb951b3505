package wakeup

import (
	"fmt"
	"testing"
	"testing/synctest"
)

func TestQueueForwardsEachValueOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, done := NewQueue[int](), make(chan struct{})
		var got [][]int
		collect := func(values ...int) { got = append(got, values) }
		q.Put(1)
		q.Put(2, 3)
		go q.Forward(done, collect)
		synctest.Wait()
		q.Put()
		synctest.Wait()
		q.Put(4)
		synctest.Wait()
		close(done)
		synctest.Wait()
		q.Put(5)
		q.Forward(done, collect)
		if want := "[[1 2 3] [4] [5]]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})
}
