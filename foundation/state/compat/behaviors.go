package compat

// The releases that a cloud can come from, oldest first.
const (
	ReleaseE1e116e  = "e1e116e"
	Release6b93e6c  = "6b93e6c"
	Release8aa7bf09 = "8aa7bf09"
)

// Behavior names something that an earlier release did differently.
type Behavior string

// The behaviors, which Behaviors describes.
const (
	CephStop         Behavior = "ceph-stop"
	DoctorStatus     Behavior = "doctor-status"
	DrainStatus      Behavior = "drain-status"
	EarlierResponses Behavior = "earlier-responses"
	FirstZone        Behavior = "first-zone"
	HostSuite        Behavior = "host-suite"
	ImageListings    Behavior = "image-listings"
	LambdaLoops      Behavior = "lambda-loops"
	LenientInputs    Behavior = "lenient-inputs"
	LenientStacks    Behavior = "lenient-stacks"
	LoopbackHTTP     Behavior = "loopback-http"
	ParameterARNs    Behavior = "parameter-arns"
	PolicyV1         Behavior = "policy-v1"
	PolicyValues     Behavior = "policy-values"
	PrivateEndpoints Behavior = "private-endpoints"
	ProfileRegion    Behavior = "profile-region"
	ReportStatus     Behavior = "report-status"
	SharedURLs       Behavior = "shared-urls"
	TokenAudience    Behavior = "token-audience"
)

// Description says what a behavior does, and which releases had it.
type Description struct {
	Name     Behavior `json:"name"`
	Releases []string `json:"-"`
	Effect   string   `json:"effect"`
}

// Behaviors describes all behaviors, sorted by name.
func Behaviors() []Description {
	all := []string{ReleaseE1e116e, Release6b93e6c, Release8aa7bf09}
	until6b93e6c := []string{ReleaseE1e116e, Release6b93e6c}
	only6b93e6c := []string{Release6b93e6c}
	return []Description{
		{CephStop, []string{Release8aa7bf09}, "stopping a node's daemon also stops its Ceph processes"},
		{DoctorStatus, until6b93e6c, "doctor lists the failed resources of accounts as notes"},
		{DrainStatus, until6b93e6c, "node drain waits two minutes, and succeeds if the leases have moved"},
		{EarlierResponses, []string{Release6b93e6c, Release8aa7bf09},
			"batches fail entry by entry, and some responses keep members and spellings that AWS lacks"},
		{FirstZone, only6b93e6c, "an instance without a zone or subnet is launched in the first zone"},
		{HostSuite, only6b93e6c, "new appliances are built from their host's Debian release"},
		{ImageListings, only6b93e6c, "listing the images of the owner amazon returns no aliases"},
		{LambdaLoops, []string{Release8aa7bf09}, "new functions allow recursive loops"},
		{LenientInputs, only6b93e6c, "S3, SSM, Secrets Manager and EKS accept some inputs that AWS rejects"},
		{LenientStacks, []string{Release8aa7bf09}, "CloudFormation accepts some templates and inputs that AWS rejects"},
		{LoopbackHTTP, until6b93e6c, "plain HTTP over loopback does not satisfy aws:SecureTransport"},
		{ParameterARNs, only6b93e6c, "policies name EKS's public version parameters with the caller's account"},
		{PolicyV1, all, "version v1 of an AWS managed policy is its default version"},
		{PolicyValues, all, "policies still match the earlier values of some condition keys and ARNs"},
		{PrivateEndpoints, until6b93e6c, "accounts reach the private registries, issuers and name servers they had"},
		{ProfileRegion, all, "spinifex env and up set neither AWS_REGION nor AWS_DEFAULT_REGION"},
		{ReportStatus, []string{ReleaseE1e116e}, "a degraded cluster status and a denied network trace exit 0"},
		{SharedURLs, []string{Release8aa7bf09}, "queue URLs and SNS's links have the host name that all APIs share"},
		{TokenAudience, all, "a web identity token's only audience takes precedence over azp"},
	}
}
