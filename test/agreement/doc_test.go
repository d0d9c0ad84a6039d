// Package agreement breaks small clusters at random, and requires that status, explain, verify and config check agree
// with each other and with the explorer's model of packets, which shares no code with them.
//
//	world_test.go      a healthy cluster on the simulated cloud, in a random set-up
//	changes_test.go    what may happen to it
//	model_test.go      what then becomes of packets
//	agreement_test.go  what each command has to say
//
// A failure names its seed. `go test ./test/agreement -run 'TestAgreement/seed_17$'` repeats it, and -seeds tries more.
package agreement
