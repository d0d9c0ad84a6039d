package apply

import (
	"iter"
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// smallerListenerLists yields ever smaller versions of the listeners, for a create request that was too large. The last
// version is empty. Octavia does not publish its size limit, so each version leaves out twice as much as the one before.
//
// Members are left out first, because one write adds all members of a pool. A missing listener takes three or four.
func smallerListenerLists(listeners []tree.Listener) iter.Seq[[]tree.Listener] {
	return func(yield func([]tree.Listener) bool) {
		all := len(listeners)
		for n := range doublingUpTo(all) {
			if !yield(slices.Concat(listeners[:all-n], withoutMembers(listeners[all-n:]))) {
				return
			}
		}
		for n := range doublingUpTo(all) {
			if !yield(withoutMembers(listeners[:all-n])) {
				return
			}
		}
	}
}

// doublingUpTo yields the powers of two below last, and then last. It yields nothing if last is 0.
func doublingUpTo(last int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for n := 1; n < 2*last; n *= 2 {
			if !yield(min(n, last)) {
				return
			}
		}
	}
}

func withoutMembers(listeners []tree.Listener) []tree.Listener {
	listeners = slices.Clone(listeners)
	for i := range listeners {
		if l := &listeners[i]; l.Pool != nil {
			l.Pool = new(*l.Pool)
			l.Pool.Members = nil
		}
	}
	return listeners
}
