package archtest

func bucketCases() []violation {
	return []violation{
		{"two owners", "bucket-owners", map[string]string{
			"domains/a/a.go": "package a\nconst Bucket = \"spinifex-secrets\"",
			"runtime/b/b.go": "package b\nconst KeysBucket = \"spinifex-secrets\"\nconst Bucket = \"spinifex-b\"",
		}, []string{"runtime/b/b.go:2: the bucket spinifex-secrets already belongs to domains/a"}},
		{"a name that hides from the check", "bucket-owners", map[string]string{
			"domains/a/a.go": `package a
const Bucket, other = "spinifex-a", "spinifex-secrets"
func f() {
	host.Bucket(Bucket)
	host.Bucket(other)
	kvstore.Open(js, "spinifex-secrets")
}`,
		}, []string{"domains/a/a.go:5", "domains/a/a.go:6"}},
	}
}
