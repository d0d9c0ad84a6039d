// Package explore searches for histories in which load balancers or routes break a promise. It runs the real provider
// under the framework's controllers, between the simulated cloud and a fake Kubernetes API, makes random moves in
// virtual time, and judges the result with package packet. See docs/developing/explore.md.
package explore
