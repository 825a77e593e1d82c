package mapping

import (
	"context"
	"time"

	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
)

// Args maps names to values. A value is a template, a constant, a func(*Step) any, or Args or []any of those.
type Args = map[string]any

// Types maps type names to their declarations.
type Types map[string]Type

// MarkerTag is the key of the tag that Tags.Marker adds. Its value is "${token}".
const MarkerTag = "spinifex:cloudformation:token"

// Type declares how to manage a resource type. All fields are optional.
type Type struct {
	Name Name
	// ID is the template of the physical ID. The default is the name, or else the schema's primary identifier, which
	// is taken from Create's result or the properties.
	ID string
	// Attributes are needed for the schema's attributes that results do not have under the same name. Read is called
	// after a creation only if an attribute is missing, or if further calls may have changed one.
	Attributes Args
	// Private values are evaluated like Attributes, and stored as text for later calls.
	Private Args
	// Key identifies the resource. Every call except Create gets the entries for which its input has a member.
	Key Args
	// NotFound are the error codes of a missing resource. In all lists of codes, "Code: text" also requires the
	// message to contain text.
	NotFound []string

	// Create gets every property for which its input has a member.
	Create Call
	// Updates run in order, each if one of its properties has changed. During a creation, each runs if it consumes a
	// property that is set and that Create has not consumed.
	Updates []Call
	// Read describes the resource. A nil result means that it does not exist.
	Read Call
	// Find is Read for a resource whose ID is not known yet. The default is Read, if there is a Name or Unique is set.
	// ID must be computable from its result.
	Find Call
	// Import is Read for a resource to import, whose identifier is "${item}". The default is Find if the properties
	// identify the resource, and otherwise Read with the identifier as the ID. NoImport refuses imports.
	Import   Call
	NoImport bool
	// BeforeDelete and Delete tolerate NotFound.
	BeforeDelete []Call
	Delete       Call
	Tags         Tags

	// Part is set if the whole resource is a part. Parts are further ones that no Call.Part describes.
	Part  Part
	Parts Parts

	// Follows is the result of provider.Follower.
	Follows []string

	// Unique makes a creation fail if Find finds a resource that existed before.
	Unique bool
	// Repeatable states that calling Create twice is harmless.
	Repeatable bool
	// Valuable states that the resource holds data, or that clients use it by its name. The stack retains it if a
	// resumed step has adopted it without a marker. Never set it for a grant or a setting, which would stay in force.
	Valuable bool

	// Ready is a query on Read's result. The handler waits for it to be true after Create and each update call.
	Ready string
	// Failed ends that wait if it is true. Its text is the reason: "State=='failed' && (Reason || State)".
	Failed string
	// Gone is true for a deleted resource that is still listed. With Ready or Gone, a deletion is waited for.
	Gone string
	// Timeout limits the waits of a step. The default is 30 minutes.
	Timeout time.Duration

	// Rename maps a property's path to its member in the enclosing structure, such as "Rules.Prefix" to
	// "Filter.Prefix". It applies to all inputs and results that have that member.
	Rename map[string]string
	// Defaults are sent, by path, for a property that an update removes; nil omits the member. The default of a list
	// is empty. Any other removal fails unless the call has Put, Remove or Func.
	Defaults Args
	// Replace are the paths, besides the name and the schema's create-only properties, whose change needs a
	// replacement. "*" means all properties except the tags.
	Replace []string
	// Accept are the paths that need no call, because they have no effect here or because a function uses them.
	Accept []string
	// Fixed are the paths that are accepted with one value only.
	Fixed Args
	// Refuse are the paths that are not supported although an input has a member for them.
	Refuse []string

	// Drift reads the top-level properties that Read's result lacks. A Call that has only Result queries Read's
	// result, and an empty Call excludes the property. A tolerated error means that the property is not set.
	Drift map[string]Call

	// Normalize rewrites a copy of the properties before anything else uses them. Any value may be template.Unknown.
	// A property that it changes is checked for drift only through Drift, which must return the template's form.
	Normalize func(provider.Properties)
	// Check returns further findings about the properties as the template has them.
	Check func(provider.Properties) []string
	// Replaces returns further top-level properties whose change needs a replacement.
	Replaces func(previous, next provider.Properties) []string
	// Lookups stores the attributes that need calls of their own, after a creation, an update and an import.
	Lookups func(context.Context, *Step) error
	// After runs at the end of a creation and of an update.
	After func(context.Context, *Step) error
}

// Name declares the property that names a resource. If it is not set, it gets the value stack-logicalID-SUFFIX in
// every step. The schema need not have the property.
type Name struct {
	Property string
	// Max is the length limit of a generated name. The default is 255.
	Max   int
	Lower bool
	// OmitStack leaves the stack's name out of a generated name, unless the request has EarlierNames.
	OmitStack bool
	// Format changes a generated name. Max must leave room for what it adds.
	Format func(generated string, properties provider.Properties) string
	// Shared means that resources may have equal names, so that the name identifies nothing.
	Shared bool
}

// Tags declares how the resource's and the stack's tags are applied. Without Add, tags are an ordinary property.
type Tags struct {
	// Property and Member, which belongs to Create's input, both default to "Tags". If Create has no such member and
	// does not use "${tags}", Add runs after it.
	Property, Member string
	// Specification is the resource type for EC2's TagSpecifications, which then replaces Member.
	Specification string
	// Marker adds MarkerTag in Create, for Find.
	Marker bool
	// CreateMarks states that Create passes "${tags}" or "${marker}" in a way that its Args do not show.
	CreateMarks bool
	// SystemOnCreate states that Create accepts the stack's system tags. That saves a call, and lets a resource
	// pass them on from the start.
	SystemOnCreate bool
	// Optional omits the stack's tags if the stack may not tag. It is for types that earlier releases did not tag.
	Optional bool
	// Copied reports whether the service copies the tags to other resources immediately, which rules out a temporary
	// marker.
	Copied func(*Step) bool
	// Add gets "${tags}" in its member Tags, and Remove "${tagKeys}" in TagKeys or Tags. Other members need Args. If
	// Add has Put, Remove runs only when no tag remains.
	Add, Remove Call
	// Read returns the tags, like an entry of Type.Drift. The default is the member Tags of the type's Read.
	Read Call
}

// Call declares one API call. Its properties are Props, Each and those that Args refers to.
type Call struct {
	// In is a value of the input type, and may have members set. It determines the service and the operation.
	In any
	// Op names the operation if In's type is not that name followed by Request, Input, Message or Type.
	Op string
	// Props are the paths of the properties to copy, each to the member named like its last element. "*" means all for
	// which the input has a member. With Func or Edit, a listed property without a member counts as consumed.
	Props []string
	// Skip are the top-level properties that "*" and Create do not copy.
	Skip []string
	// Into is the member, a structure or a map, that receives Props.
	Into string
	// Args sets members by dotted names. The name "" copies an object's members into the input itself. A property
	// that Args passes as a whole is not also copied by name.
	Args Args
	// Result is a query that selects the resource in the output.
	Result string

	// Put means that the call resets what it omits, so that removed properties need no defaults.
	Put bool
	// OnlyChanged omits the Props that have not changed.
	OnlyChanged bool
	// OnCreate runs an update call during every creation.
	OnCreate bool
	// When skips the call if it returns false.
	When func(*Step) bool
	// Remove runs instead of an update call when all of its properties were removed. It sees the previous properties,
	// and tolerates NotFound.
	Remove *Call

	// Each is the path of a set. Remove runs for each removed item, and then the call for each new one, or for all if
	// another of its properties has changed. The members of an item that is an object are copied by name.
	Each string
	// By is the member that identifies an item, so that a changed item is overwritten without being removed.
	By string
	// Detach also runs Remove before the resource is deleted.
	Detach bool

	// Part is set if other resources can declare what the update call sets, or each of its items.
	Part Part

	// Tolerate are the error codes that count as success, with a nil result.
	Tolerate []string
	// Retry are the error codes, such as "in use", after which the call is repeated for RetryFor (default 2 minutes).
	Retry    []string
	RetryFor time.Duration

	// Edit changes the finished input, which is a pointer to In's type.
	Edit func(ctx context.Context, s *Step, in any) error
	// Func runs instead of the operation, and returns a generic value or an API structure. In is then optional, and
	// only tells Check which properties are consumed.
	Func func(context.Context, *Step) (any, error)
}

func (c Call) declared() bool { return c.In != nil || c.Func != nil }
