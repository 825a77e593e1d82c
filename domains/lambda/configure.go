package lambda

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mulgadc/spinifex/domains/kms/kmsapi"
	"github.com/mulgadc/spinifex/domains/lambda/lambdaapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/lambda"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/formats"
	"github.com/mulgadc/spinifex/providers/runtimes"
)

const (
	maxMemoryMiB = 10240
	maxTimeout   = 900 * time.Second
	maxLayers    = 5
	// maxImageConfig bounds the text of an ImageConfig.
	maxImageConfig = 16 << 10

	packageZip   = "Zip"
	packageImage = "Image"
	formatText   = "Text"
	formatJSON   = "JSON"
)

// changes is a request to change a function's configuration. CreateFunction applies one to the defaults.
type changes = api.UpdateFunctionConfigurationRequest

func defaultConfig(name lambdaapi.Name) config {
	return config{
		Architecture: hostArchitecture(),
		Spec: lambdaapi.Version{
			VersionRef: lambdaapi.VersionRef{Account: name.Account, Function: name.Function, Version: lambdaapi.Latest},
			ARN:        name.ARN(),
			MemoryMiB:  128,
			StorageMiB: 512,
			Timeout:    3 * time.Second,
			Logging:    lambdaapi.Logging{Group: defaultLogGroup(name.Function), Format: formatText},
		},
	}
}

func defaultLogGroup(function string) string { return "/aws/lambda/" + function }

// revise marks a change, which replaces the version's sandboxes.
func (c *config) revise() {
	c.Spec.Revision = resource.NewUUID()
	c.Modified = time.Now().UTC()
}

// configure applies changes to c, whose slices and pointers it replaces and never modifies. It returns the grant that a
// new KMS key needs, or nil.
func (s *Service) configure(ctx context.Context, call *aws.Call, c *config, in *changes) (*kmsapi.Grant, error) {
	if call.Account != c.Spec.Account && (in.Role != nil || in.VpcConfig != nil || in.KMSKeyArn != nil) {
		return nil, invalid("Only the function's own account can change its Role, VpcConfig or KMSKeyArn.")
	}
	steps := []func(*config, *changes) error{checkFeatures, setLimits, s.setRuntime, setImageConfig, setLogging}
	for _, step := range steps {
		if err := step(c, in); err != nil {
			return nil, err
		}
	}
	if in.Description != nil {
		c.Description = *in.Description
	}
	if in.TracingConfig != nil {
		c.ActiveTracing = resource.Value(in.TracingConfig.Mode) == "Active"
	}
	if err := s.setLayers(ctx, c, in.Layers); err != nil {
		return nil, err
	}
	if err := s.setVPC(ctx, call, c, in.VpcConfig); err != nil {
		return nil, err
	}
	if err := s.setRole(ctx, c, in); err != nil {
		return nil, err
	}
	return s.setEnvironment(ctx, call, c, in.Environment, in.KMSKeyArn)
}

func checkFeatures(_ *config, in *changes) error {
	switch {
	case len(in.FileSystemConfigs) > 0:
		return unsupported("FileSystemConfigs", "EFS")
	case cmp.Or(resource.Value(resource.Value(in.SnapStart).ApplyOn), "None") != "None":
		return unsupported("SnapStart", "snapshots of functions")
	case in.DurableConfig != nil:
		return unsupported("DurableConfig", "durable functions")
	case in.CapacityProviderConfig != nil:
		return unsupported("CapacityProviderConfig", "Lambda Managed Instances")
	case resource.Value(resource.Value(in.VpcConfig).Ipv6AllowedForDualStack):
		return unsupported("Ipv6AllowedForDualStack", "IPv6 for functions")
	}
	return nil
}

func setLimits(c *config, in *changes) error {
	if in.MemorySize != nil {
		c.Spec.MemoryMiB = int64(*in.MemorySize)
	}
	if in.Timeout != nil {
		c.Spec.Timeout = time.Duration(*in.Timeout) * time.Second
	}
	if in.EphemeralStorage != nil {
		c.Spec.StorageMiB = int64(*in.EphemeralStorage.Size)
	}
	const tooHigh = "'%s' value failed to satisfy constraint: Member must have value less than or equal to %d"
	if c.Spec.MemoryMiB > maxMemoryMiB {
		return invalid(tooHigh, "MemorySize", maxMemoryMiB)
	}
	if c.Spec.Timeout > maxTimeout {
		return invalid(tooHigh, "Timeout", maxTimeout/time.Second)
	}
	return nil
}

// allNodesHaveRuntime reports whether a built-in runtime is part of every node's release.
func (s *Service) allNodesHaveRuntime(name string) bool {
	switch name {
	case "nodejs22.x", "nodejs24.x", runtimes.Provided, "python3.12", "python3.13", "python3.14":
		return true
	case api.RuntimePython311:
		return s.host.FormatEnabled(formats.Stacks)
	}
	return s.host.FormatEnabled(formats.APIAdditions)
}

// runtimeNames returns the sorted names of the runtimes that this node serves.
func (s *Service) runtimeNames() []string {
	names := slices.AppendSeq(slices.Clone(runtimes.Names()), maps.Keys(s.host.Config.Lambda.RuntimeImages))
	slices.Sort(names)
	return slices.Compact(names)
}

func (s *Service) setRuntime(c *config, in *changes) error {
	if c.Spec.Image != nil {
		if resource.Value(in.Runtime) != "" || resource.Value(in.Handler) != "" || len(in.Layers) > 0 {
			return invalid("Please don't provide Handler or Runtime or Layer when the intended function " +
				"PackageType is Image.")
		}
		return nil
	}
	if in.Handler != nil {
		c.Spec.Handler = *in.Handler
	}
	if in.Runtime != nil {
		served := s.runtimeNames()
		if !slices.Contains(served, *in.Runtime) {
			return invalid("The runtime parameter of %s is not supported. The supported runtimes are %s.",
				resource.Clip(*in.Runtime), strings.Join(served, ", "))
		}
		_, configured := s.host.Config.Lambda.RuntimeImages[*in.Runtime]
		if !configured && !s.allNodesHaveRuntime(*in.Runtime) {
			return invalid(formats.NotEnabled, "The runtime "+*in.Runtime)
		}
		if err := s.checkArchitecture(c.Architecture, *in.Runtime); err != nil {
			return err
		}
		c.Spec.Runtime = *in.Runtime
		c.Spec.Emulator = emulatorFor(c.Architecture, *in.Runtime)
		// A stack changes the runtime before the code, so an unused bootstrap must not stop it.
		if c.Spec.Emulator == "" && c.Emulated.Foreign != "" && c.Emulated.Foreign != bootstrapFile {
			return invalid("The file %q cannot run with %s, which this cloud runs on %s. Update the code first.",
				resource.Clip(c.Emulated.Foreign), *in.Runtime, hostArchitecture())
		}
	}
	if c.Spec.Runtime == "" || c.Spec.Handler == "" {
		return invalid("Runtime and Handler are mandatory parameters for functions created with deployment packages.")
	}
	return nil
}

func setImageConfig(c *config, in *changes) error {
	if in.ImageConfig == nil {
		return nil
	}
	image := lambdaapi.Image{
		EntryPoint:       in.ImageConfig.EntryPoint,
		Command:          in.ImageConfig.Command,
		WorkingDirectory: resource.Value(in.ImageConfig.WorkingDirectory),
	}
	text := strings.Join(slices.Concat(image.EntryPoint, image.Command), " ") + image.WorkingDirectory
	switch {
	case c.Spec.Image == nil && text == "":
		return nil
	case c.Spec.Image == nil:
		return invalid("Please don't provide ImageConfig when the intended function PackageType is Zip.")
	case len(text) > maxImageConfig || strings.ContainsRune(text, 0):
		return invalid("ImageConfig can have at most %d bytes, and no NUL character.", maxImageConfig)
	}
	image.URI = c.Spec.Image.URI
	c.Spec.Image = &image
	return nil
}

func setLogging(c *config, in *changes) error {
	if in.LoggingConfig == nil {
		return nil
	}
	logging := lambdaapi.Logging{
		Group:            cmp.Or(resource.Value(in.LoggingConfig.LogGroup), defaultLogGroup(c.Spec.Function)),
		Format:           cmp.Or(resource.Value(in.LoggingConfig.LogFormat), formatText),
		ApplicationLevel: resource.Value(in.LoggingConfig.ApplicationLogLevel),
		SystemLevel:      resource.Value(in.LoggingConfig.SystemLogLevel),
	}
	if logging.Format == formatJSON {
		logging.ApplicationLevel = cmp.Or(logging.ApplicationLevel, "INFO")
		logging.SystemLevel = cmp.Or(logging.SystemLevel, "INFO")
	} else if logging.ApplicationLevel != "" || logging.SystemLevel != "" {
		return invalid("LogLevel is not supported when LogFormat is set to 'Text'. Remove LogLevel from your " +
			"request or change the LogFormat to 'JSON' and try again.")
	}
	c.Spec.Logging = logging
	return nil
}

// setLayers replaces the layers unless arns is nil. The gateway has checked lambda:GetLayerVersion on each.
func (s *Service) setLayers(ctx context.Context, c *config, arns []string) error {
	if arns == nil {
		return nil
	}
	if len(arns) > maxLayers {
		return invalid("Cannot reference more than %d layers.", maxLayers)
	}
	var attached []attachedLayer
	var codes []lambdaapi.Code
	seen := map[string]bool{}
	for _, arn := range arns {
		name, ok := parseLayerVersion(s.host.Region, arn)
		if !ok {
			return invalid("Layer version %s does not exist in this region.", arn)
		}
		if seen[name.arn()] {
			return invalid("Two different versions of the same layer are not allowed to be referenced in the same "+
				"function. %s is referenced more than once.", name.arn())
		}
		seen[name.arn()] = true
		l, err := s.findLayer(ctx, name)
		if isNotFound(err) {
			return invalid("Layer version %s does not exist.", arn)
		}
		if err != nil {
			return err
		}
		attached = append(attached, attachedLayer{ARN: arn, Unzipped: l.Unzipped})
		codes = append(codes, l.Code)
	}
	c.Layers = attached
	c.Spec.Layers = codes
	return c.checkSize()
}

func (c *config) checkSize() error {
	total := c.Unzipped
	for _, l := range c.Layers {
		total += l.Unzipped
	}
	if total > maxUnzipped {
		return invalid("Function code combined with layers exceeds the maximum allowed size of %d bytes. "+
			"The actual size is %d bytes.", maxUnzipped, total)
	}
	return nil
}
