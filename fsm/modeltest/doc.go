// Package modeltest holds tests only. They make up the life of a cluster as a random program, run it on the real state
// machine, fsm/messaging and the leader's loops in simulated time, and hold what consumers get and what the product
// reports against a model of the invariant Accounted-For. DESIGN.md says how to read a failure and how to add a step.
package modeltest
