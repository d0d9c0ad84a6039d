package explore

import (
	"fmt"
	"maps"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
)

// operator NAME EDIT repeats an edit of the annotations every five seconds for two minutes, while the history goes on.
func (w *world) operator(args []string) {
	for i := range 24 {
		time.AfterFunc(time.Duration(i)*5*time.Second, func() {
			w.locked(func() {
				before := w.service(args[0])
				if w.ended || before == nil || before.DeletionTimestamp != nil {
					return
				}
				w.edit(args)
				if !maps.Equal(before.Annotations, w.service(args[0]).Annotations) {
					w.journal.add("step", "the operator has edited %s", args[0])
				}
				w.lastMove = time.Now()
				w.noteWishes()
			})
		})
	}
}

// reapply restores the ID that the Service's manifest names.
func (w *world) reapply(s *v1.Service, _ string) {
	if r := w.record(key(s)); r.shares != "" && r.shares != s.Annotations[idKey] {
		annotate(s, idKey, r.shares)
		r.mayMove = true // a copy has got its own load balancer meanwhile
	}
}

// judgeDeclaredIDs: a Service keeps the ID from its manifest while it is on a successor of that load balancer.
func (w *world) judgeDeclaredIDs(n network) *breach {
	for _, s := range n.Services {
		r := w.record(key(&s))
		b := n.balancerOrSuccessor(r.shares)
		if b != nil && b.ID != r.shares && s.Annotations[idKey] == b.ID && serviceIn(b.Name) != key(&s) {
			return newBreach("Declared", "the ID in the manifest of %s was overwritten", key(&s))
		}
	}
	return nil
}

func TestOperator_SharedBalancerChanges(t *testing.T) {
	skip.Slow(t)
	for _, operator := range []string{"shop/api reapply", "shop/api unannotate", "shop/web unannotate"} {
		for _, change := range []string{"edit shop/web replace=1", "hand shop/web delete-balancer", "break shop/web amphora\nbreak shop/web balancer"} {
			t.Run(operator+", "+change, func(t *testing.T) {
				replay(t, fmt.Sprintf(`
					amphora groups
					create shop/web
					wait 30s
					create shop/api ports=8080 share=shop/web
					rest
					operator %s
					%s
					wait 5m`, operator, change))
			})
		}
	}
}
