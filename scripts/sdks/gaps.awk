# Judges the lines "MILLISECONDS sent|failed|received CLIENT BODY" of a failover. Every consumer has a group of its own.
# Variables: fault (when the leader was killed), last (sends after it need not have arrived), clients, strike (kill
# or pause; only after a kill may no send fail).
$2 == "failed" && $1 >= fault { failed++ }
$2 == "sent" && $1 < last { sent[$4] = 1 }
$2 == "received" && got[$3, $4]++ { repeated++ }
$2 == "sent" || $2 == "received" {
  if ($1 >= fault) {
    after[$2, $3] = 1
    if (($2, $3) in newest && $1 - newest[$2, $3] > gap[$2]) gap[$2] = $1 - newest[$2, $3]
  }
  newest[$2, $3] = $1
}
END {
  for (c = 0; c < clients; c++) {
    for (body in sent) if (!got[c, body]) missing++
    if (!after["sent", c] || !after["received", c]) stuck++
  }
  if (quiet) exit missing > 0
  printf "   %d failed sends; longest pause of a producer %.1f s, of a consumer %.1f s; ", failed, gap["sent"] / 1000,
    gap["received"] / 1000
  printf "%d deliveries missing, %d repeated; %d clients stuck\n", missing, repeated, stuck
  exit (strike == "kill") * failed + missing + stuck > 0
}
