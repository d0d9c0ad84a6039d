// Package migrate finds what works today and would stop if Underlay took over a cluster. Each finding is one sentence
// for the operator. A step that only adds, tags or removes what is dead is no finding.
package migrate
