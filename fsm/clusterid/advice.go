package clusterid

// RecoveryPage is the page of the manual that says how to save the messages that only a replaced cluster has.
const RecoveryPage = "docs/operations/quorum-loss.md"

// RivalsAdvice tells an operator what to do about two running successors of the same cluster.
const RivalsAdvice = "stop the nodes of the cluster that you give up, keep their data folders, and follow " +
	RecoveryPage + "#two-nodes-were-recovered"
