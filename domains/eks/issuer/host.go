package issuer

// Host returns the host name in the URL of every cluster's issuer.
func Host(region, baseDomain string) string { return Label + "." + region + "." + baseDomain }
