package policy

// testsEveryValue reports whether a condition must hold for all values of its key, instead of any.
func testsEveryValue(c *condition) bool {
	// On AWS, ec2:KmsKeyId has one value, on which ForAllValues and ForAnyValue have no effect. Here it has each name
	// of one KMS key, so that a policy applies however the request spells the key.
	if c.each == 0 || c.key == "ec2:kmskeyid" {
		return c.negated
	}
	return c.each == 'a'
}
