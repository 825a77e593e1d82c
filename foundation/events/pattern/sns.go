package pattern

const (
	snsMaxKeys           = 5
	snsMaxComplexity     = 150
	snsMaxWildcards      = 3 // in one expression
	snsMaxWildcardPoints = 100
)

// checkSNSLimits applies SNS's limits. The complexity of a combination is the product of the number of alternatives
// and the nesting level of each field. The complexity of a policy is the sum over its combinations.
func checkSNSLimits(all []combination) error {
	complexity := 0
	fields := map[*field]bool{}
	for _, one := range all {
		if len(one) > snsMaxKeys {
			return invalid("Filter policy can not have more than %d keys", snsMaxKeys)
		}
		product := 1
		for _, f := range one {
			product = min(product*f.alternatives*f.level, snsMaxComplexity+1)
			fields[f] = true
		}
		complexity += product
	}
	if complexity > snsMaxComplexity {
		return invalid("Filter policy is too complex")
	}
	return checkSNSWildcards(fields)
}

// checkSNSWildcards adds up the points of the fields that use wildcards.
func checkSNSWildcards(fields map[*field]bool) error {
	total := 0
	for f := range fields {
		if len(f.wildcards) == 0 {
			continue
		}
		points := f.negations
		for _, stars := range f.wildcards {
			switch {
			case stars > snsMaxWildcards:
				return invalid("Filter policy can not have more than %d wildcards in a pattern", snsMaxWildcards)
			case stars > 1:
				points += 3 * stars
			default:
				points += stars
			}
		}
		total += points * f.alternatives
	}
	if total > snsMaxWildcardPoints {
		return invalid("Filter policy is too complex: its wildcards score %d points, and the limit is %d",
			total, snsMaxWildcardPoints)
	}
	return nil
}
