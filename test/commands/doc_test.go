// Package commands_test runs handover, cleanup and explain on large clusters and in crowded projects. The cloud is
// simulated, and time is virtual. `go test -v ./test/commands` prints the durations and the numbers of requests.
package commands_test
