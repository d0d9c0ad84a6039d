// Package migrate is `underlay migrate`: it plans the move of a cluster to Underlay, carries it out and takes it back.
// cli/migration finds and changes the workloads.
//
// The files stops*.go find what works today and would stop after the move. Each such finding is one sentence for the
// operator.
package migrate
