package trends

import "testing"

func TestRingStoresOnlyChangingValues(t *testing.T) {
	r := rings(1, fineSteps)[0]
	value := func(step int) float32 { return float32(min(step, fineSteps+blockSize/2)) }
	for step := range 2 * fineSteps {
		r.set(step, value(step))
		for k := max(0, step-fineSteps+1); k <= step; k++ {
			if r.at(k) != value(k) {
				t.Fatalf("after step %d, step %d has %v", step, k, r.at(k))
			}
		}
	}
	for i, b := range r {
		if (b.values != nil) != (i == 0) {
			t.Errorf("block %d has the values %v", i, b.values)
		}
	}
}
