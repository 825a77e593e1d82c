package upgradecheck

import (
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/foundation/lazyregexp"
)

var (
	accountID = lazyregexp.New(`^\d{12}$`)
	// unchangedKey matches the global keys, and the most common of those that services have always set.
	unchangedKey = lazyregexp.New(`^(aws:|s3:(prefix|delimiter|x-amz-(acl|server-side|storage))|sts:externalid)`)
	// familyARN is a task definition without a revision.
	familyARN = lazyregexp.New(`:task-definition/[^:]*[^:*]$`)
)

// policyDetectors are for the statements whose meaning changes.
func policyDetectors() map[string]detector {
	all := map[string]detector{}
	for name, matches := range statementMatchers() {
		all[name] = detector{statement: matches}
	}
	all["managed-policies"] = detector{cloud: func(in *inspection) []string { return in.policyChanges }}
	return all
}

func statementMatchers() map[string]func(*statement) bool {
	return map[string]func(*statement) bool{
		"new-keys": testsNewKey,
		"deny-region": func(s *statement) bool {
			return s.Deny && s.isGeneral() && s.tests("aws:RequestedRegion") && s.reaches("iam", "route53")
		},
		"deny-kms": func(s *statement) bool {
			covers := s.covers("kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey")
			return s.Deny && s.isGeneral() && covers && !s.tests("aws:ViaAWSService")
		},
		"deny-address": func(s *statement) bool {
			return s.Deny && s.tests("aws:SourceIp") && s.tests("aws:ViaAWSService")
		},
		"deny-mfa": func(s *statement) bool { return s.Deny && s.tests("aws:MultiFactorAuthPresent") },
		"ec2-new-tags": func(s *statement) bool {
			return s.tests("aws:RequestTag/", "aws:TagKeys") && s.reaches("ec2")
		},
		"ec2-request-tags": func(s *statement) bool {
			return s.tests("aws:RequestTag/", "aws:TagKeys") && (s.reaches("ec2") || s.covers("iam:PassRole"))
		},
		"organization-keys": func(s *statement) bool {
			return s.tests("aws:PrincipalOrg", "aws:ResourceOrg", "aws:SourceOrg", "aws:VpceOrg")
		},
		"copy-source": func(s *statement) bool {
			return slices.ContainsFunc(s.tested("s3:x-amz-copy-source"), func(value string) bool {
				return strings.HasPrefix(value, "/") || strings.Contains(value, "%")
			})
		},
		"grant-principals": func(s *statement) bool {
			return slices.ContainsFunc(s.tested("kms:GranteePrincipal", "kms:RetiringPrincipal"), accountID.MatchString)
		},
		"associated-resource": func(s *statement) bool {
			return slices.ContainsFunc(s.tested("iam:AssociatedResourceArn"), familyARN.MatchString)
		},
		"tagging-by-id": func(s *statement) bool {
			byID := containsAny(s.resources(), ":key-pair/key-", ":placement-group/pg-")
			return !s.Deny && byID && s.covers("ec2:CreateTags", "ec2:DeleteTags")
		},
		"deny-route-targets": deniesUncheckedResource,
		"s3-untag": func(s *statement) bool {
			return s.tests("aws:RequestTag/") && s.covers("s3:UntagResource")
		},
		"spot-requests": func(s *statement) bool {
			return s.Deny && s.isGeneral() && s.covers("ec2:RunInstances") &&
				(!s.covers("ec2:RequestSpotInstances") || !slices.Contains(s.resources(), "*") || s.tests("ec2:"))
		},
		"bound-policies": func(s *statement) bool {
			named := containsAny(s.elements.texts("Principal.AWS"), ":user/", ":role/")
			return named && (s.source == buckets || s.source == repositories)
		},
		"session-documents": func(s *statement) bool { return s.tests("ssm:SessionDocumentAccessCheck") },
		"relay-address":     func(s *statement) bool { return containsAny(s.tested(""), "169.254.170.") },
	}
}

// testsNewKey selects denials on the global keys that earlier releases did not always set, and on services' keys.
func testsNewKey(s *statement) bool {
	for key := range s.conditions {
		if s.Deny && !unchangedKey.MatchString(key) {
			return true
		}
	}
	return s.Deny && s.tests("aws:ViaAWSService", "aws:CalledVia", "aws:Ec2InstanceSource", "aws:SourceVpcArn",
		"aws:VpceAccount", "aws:PrincipalServiceNamesList", "aws:MultiFactorAuthAge")
}

func deniesUncheckedResource(s *statement) bool {
	covers := s.covers("ec2:CreateRoute", "ec2:ReplaceRoute", "ec2:CreateVpcPeeringConnection",
		"ec2:RevokeSecurityGroupIngress", "ec2:RevokeSecurityGroupEgress")
	// Other conditions have the same result for the resources that are still checked.
	byResource := slices.Contains(s.resources(), "*") && s.tests("ec2:", "aws:Resource")
	broad := byResource || s.elements.has("NotResource") || containsAny(s.resources(), ":vpc/*")
	return s.Deny && s.isGeneral() && covers && broad
}
