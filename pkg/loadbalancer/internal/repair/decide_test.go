package repair

import (
	"iter"
	"reflect"
	"testing"
)

// allEvidence yields every value of BalancerFacts. A new field needs no change here unless it is an enumeration.
func allEvidence(t *testing.T) iter.Seq[BalancerFacts] {
	sizes := map[string]int{"bool": 2, "BalancerState": int(NeverStarted) + 1, "Traffic": int(NotReported) + 1, "ReplacementState": int(Ready) + 1}
	return func(yield func(BalancerFacts) bool) {
		for n := 0; ; n++ {
			var e BalancerFacts
			rest := n
			for field, value := range reflect.ValueOf(&e).Elem().Fields() {
				size := sizes[field.Type.Name()]
				switch {
				case size == 0:
					t.Fatalf("the values of %s are unknown", field.Name)
				case value.Kind() == reflect.Bool:
					value.SetBool(rest%size == 1)
				default:
					value.SetInt(int64(rest % size))
				}
				rest /= size
			}
			if rest > 0 || !yield(e) {
				return
			}
		}
	}
}

func TestDecide_AllEvidence(t *testing.T) {
	if v := Decide(BalancerFacts{}); v != (Decision{}) || v.Action != Keep {
		t.Errorf("without evidence: got %+v", v)
	}
	reasons := map[Reason]bool{}
	for e := range allEvidence(t) {
		v := Decide(e)
		reasons[v.Reason] = true
		rule := func(name string, applies, holds bool) {
			if applies && !holds {
				t.Fatalf("%s: got %+v for %+v", name, v, e)
			}
		}
		deletes, served := v.Action == MoveFloatingIP || v.Action == Recreate, e.State != NeverStarted
		automatic := e.State == Broken && !e.Requested
		allowed := automatic && !e.Unsafe && !e.AutoReplaceDisabled
		servesNobody, current := e.Traffic == LongIdle || e.OnlyStaleMembers, !e.Outdated && !e.OnlyStaleMembers

		rule("a deletion needs a ready replacement", deletes && served, e.Replacement == Ready)
		rule("an unsafe replacement is not built", e.Unsafe, v.Action == Keep || v.Action == FailOver)
		rule("only a floating IP moves", v.Action == MoveFloatingIP, e.AddressMovable)
		rule("an address that can move has no downtime", e.AddressMovable && served, v.Action != Recreate)
		rule("downtime needs evidence or a request", v.Action == Recreate && served && !e.Requested, automatic && servesNobody)
		rule("an up-to-date one with traffic is kept", automatic && current && e.Traffic == Flowing, v.Action == Keep)
		rule("a healthy one is kept", e.State == Healthy && !e.Requested && !e.HasTemporaryVIP, v == Decision{})
		rule("cloud.conf turns repairs off", automatic && e.AutoReplaceDisabled, v.Action == Keep)
		rule("a failover is only for a broken one", v.Action == FailOver, automatic && e.CanFailOver)
		rule("a failover of one that may forward waits for a test", v.Action == FailOver && !e.Unsafe && !e.OnlyStaleMembers, !e.NewAmphoraeUntested)
		rule("the reason fits the action", true, (v.Action == Keep) == (v.Reason <= TurnedOff))

		rule("a dead one is repaired", allowed && servesNobody, v.Action != Keep)
		rule("an outdated one is repaired if its address can move", allowed && e.Outdated && e.AddressMovable, v.Action != Keep)
		rule("a safe request is followed", e.Requested && !e.Unsafe, deletes || v.Action == PrepareReplacement)
		rule("a failed create is repeated", !served && !e.Unsafe, v.Action == Recreate)
		rule("a ready replacement is used or deleted", e.Replacement == Ready, deletes || v.Action == Keep)
	}
	if len(reasons) != int(MayBeDown)+1 {
		t.Errorf("got only the reasons %v", reasons)
	}
}

func TestEvidence_BrokenBalancer(t *testing.T) {
	for traffic := range NotReported + 1 {
		e := BalancerFacts{State: Broken, Traffic: traffic}
		if got, want := e.AppearsToServeNoClients(), traffic == LongIdle; got != want {
			t.Errorf("ServesNobody with traffic %d: got %t, want %t", traffic, got, want)
		}
		if got, want := e.WorksAsDesired(), traffic == Flowing; got != want {
			t.Errorf("WorksAsDesired with traffic %d: got %t, want %t", traffic, got, want)
		}
	}
}
