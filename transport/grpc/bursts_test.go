package grpc

import "testing"

func TestBurstsKeepTheSharesEven(t *testing.T) {
	shares := []share{{BrokerGroup: "a", Write: 4}, {BrokerGroup: "b", Write: 12}}
	for senders, wantBurst := range map[int]int{1: 1, 8: 8, 1000: longestBurst} {
		var b bursts
		for range senders - 1 {
			b.begin()
		}
		const sends = 400_000
		var toA, changes int
		var last int32
		for range sends {
			random := b.begin()
			b.end()
			if name, _ := place(shares, "", random); name == "a" {
				toA++
			}
			if random != last {
				changes++
			}
			last = random
		}
		if burst := (sends + changes/2) / changes; burst != wantBurst {
			t.Errorf("%d senders make bursts of %d sends, want %d", senders, burst, wantBurst)
		}
		if toA < sends/5 || toA > sends*3/10 {
			t.Errorf("with %d senders, a quarter of the queues got %d of %d sends", senders, toA, sends)
		}
	}
}
