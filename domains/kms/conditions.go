package kms

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/kms"
)

// Types of aws.Ref.
const (
	refKey        = kindKey
	refKeyOrAlias = "key-or-alias"
	// These stand for an input from which no key can be read.
	refBadCiphertext = "bad-ciphertext"
	refBadGrant      = "bad-grant"
)

// Condition keys that the resolver reads too.
const (
	condContextPrefix   = "kms:EncryptionContext:"
	condGrantOperations = "kms:GrantOperations"
	condConstraintType  = "kms:GrantConstraintType"
	condGrantID         = "kms:GrantId"
	// condSameKey carries the other key's name to the resolver, which replaces it by "true" or "false".
	condSameKey = "kms:ReEncryptOnSameKey"

	constraintEquals = "EncryptionContextEquals"
	constraintSubset = "EncryptionContextSubset"
)

// conditions are IAM condition keys with their values.
type conditions map[string][]string

func action(operation string) string { return api.Service + ":" + operation }

// with sets a key, unless the value is empty, and returns c.
func (c conditions) with(name, value string) conditions {
	if value != "" {
		c[name] = []string{value}
	}
	return c
}

func condition(name, value string) conditions { return conditions{}.with(name, value) }

func contextConditions(context map[string]string) conditions {
	c := conditions{}
	for name, value := range context {
		c[condContextPrefix+name] = []string{value}
	}
	if len(context) > 0 {
		c["kms:EncryptionContextKeys"] = slices.Sorted(maps.Keys(context))
	}
	return c
}

func encryptionConditions(context map[string]string, algorithm *string) conditions {
	name := valueOr(algorithm, api.EncryptionAlgorithmSpecSymmetricDefault)
	return contextConditions(context).with("kms:EncryptionAlgorithm", name)
}

// contextOf is the reverse of contextConditions.
func contextOf(request conditions) map[string]string {
	context := map[string]string{}
	for key, values := range request {
		if name, ok := strings.CutPrefix(key, condContextPrefix); ok && len(values) == 1 {
			context[name] = values[0]
		}
	}
	return context
}

// mergeContextConditions gives context names that differ only in case the values of all of them. IAM ignores the case
// of condition keys, so one value would otherwise hide the others from a Deny statement.
func mergeContextConditions(into, request conditions) {
	context := contextOf(request)
	merged := conditions{}
	for name, value := range context {
		folded := strings.ToLower(name)
		merged[folded] = append(merged[folded], value)
	}
	for name := range context {
		if values := merged[strings.ToLower(name)]; len(values) > 1 {
			into[condContextPrefix+name] = values
		}
	}
}

// viaService returns the value of kms:ViaService. Some service principals, such as Logs, include the region.
func viaService(call *aws.Call) string {
	if strings.HasSuffix(call.InvokedBy(), "."+call.Region+".amazonaws.com") {
		return call.InvokedBy()
	}
	return call.ViaService()
}

// keyConditions returns the condition keys that depend only on the caller and the key.
func keyConditions(call *aws.Call, k *key, aliases []*alias) conditions {
	c := conditions{
		"kms:CallerAccount":          {call.Account},
		"kms:KeySpec":                {k.Spec},
		"kms:CustomerMasterKeySpec":  {k.Spec},
		"kms:KeyUsage":               {k.Usage},
		"kms:CustomerMasterKeyUsage": {k.Usage},
		"kms:KeyOrigin":              {k.origin()},
		"kms:MultiRegion":            {strconv.FormatBool(k.MultiRegion)},
	}
	if call.NeedsPolicy { // the service is not a principal of the account, so AWS managed keys refuse it
		delete(c, "kms:CallerAccount")
	}
	if k.MultiRegion {
		c["kms:MultiRegionKeyType"] = []string{api.MultiRegionKeyTypePrimary}
	}
	for _, a := range aliases {
		c["kms:ResourceAliases"] = append(c["kms:ResourceAliases"], a.Name)
	}
	return c.with("kms:ViaService", viaService(call))
}

func grantCallConditions(call *aws.Call) conditions {
	return condition("kms:GrantIsForAWSResource", strconv.FormatBool(len(call.Via) > 0))
}

func createGrantConditions(call *aws.Call, in *api.CreateGrantRequest) conditions {
	c := grantCallConditions(call).
		with("kms:GranteePrincipal", principalName(valueOr(in.GranteePrincipal, ""))).
		with("kms:RetiringPrincipal", principalName(valueOr(in.RetiringPrincipal, "")))
	c[condGrantOperations] = in.Operations
	constraints := valueOr(in.Constraints, api.GrantConstraints{})
	maps.Copy(c, constraintConditions(constraints.EncryptionContextEquals, constraints.EncryptionContextSubset))
	return c
}

func constraintConditions(equals, subset map[string]string) conditions {
	switch {
	case len(equals) > 0:
		return contextConditions(equals).with(condConstraintType, constraintEquals)
	case len(subset) > 0:
		return contextConditions(subset).with(condConstraintType, constraintSubset)
	}
	return nil
}

func bypassConditions(bypass *bool) conditions {
	return condition("kms:BypassPolicyLockoutSafetyCheck", strconv.FormatBool(valueOr(bypass, false)))
}

// keyRef refers to a key that an input field names by its ID or ARN. The field is replaced by the key's ARN.
func keyRef(field **string, c conditions) aws.Ref {
	return aws.Ref{Type: refKey, Name: valueOr(*field, ""), Pin: field, Conditions: c}
}

// keyOrAliasRef is keyRef for an operation that also accepts aliases.
func keyOrAliasRef(field **string, c conditions) aws.Ref {
	ref := keyRef(field, c)
	ref.Type = refKeyOrAlias
	ref.Conditions = c.with("kms:RequestAlias", aliasName(ref.Name))
	return ref
}

// sourceRef refers to the key that decrypts a ciphertext: the one in field if that is set, otherwise the one that the
// ciphertext names.
func sourceRef(call *aws.Call, field **string, ciphertext []byte, c conditions) aws.Ref {
	if *field != nil {
		return keyOrAliasRef(field, c)
	}
	parsed, ok := parseCiphertext(ciphertext)
	if !ok {
		return aws.Ref{Type: refBadCiphertext}
	}
	arn := arnOf(call.Region, parsed.account, "key/"+parsed.keyID)
	return aws.Ref{Type: refKey, Name: arn, Pin: field, Conditions: c}
}
