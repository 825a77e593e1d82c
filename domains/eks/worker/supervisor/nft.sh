#!/bin/sh
# kube-proxy's nft. In a user namespace nft cannot enlarge its socket buffer, and a transaction for more than about a
# hundred Services is too long. This cuts it into several, each of which replaces whole chains.
PATH=${PATH#*:}
[ "$*" = "-f -" ] || exec nft "$@"
exec mawk -v limit=32768 -v nft="nft -f -" '
{ gsub(/ iif /, " iifname ") } # before 1.34 kube-proxy gives iif a wildcard, which only iifname takes
{ line[NR] = $0 "\n" }
/^(flush chain|add rule) / { # they move to the last rule of their chain, where all that they refer to exists
	chain = $3 " " $4 " " $5
	if (chain in last) { line[NR] = line[last[chain]] line[NR]; line[last[chain]] = "" }
	last[chain] = NR
}
END {
	for (i = 1; i <= NR; i++) {
		printf "%s", line[i] | nft
		size += length(line[i])
		if (i == NR || size + length(line[i+1]) > limit) {
			if (close(nft) != 0) exit 1
			size = 0
		}
	}
}'
