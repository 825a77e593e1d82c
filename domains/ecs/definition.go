package ecs

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ecs"
	"github.com/mulgadc/spinifex/foundation/state/formats"
)

const (
	maxContainers      = 10
	maxDefinitionBytes = 64 << 10
	maxOverrideBytes   = 8192

	awsvpc = string(machinesapi.NetworkVPC)
	bridge = string(machinesapi.NetworkBridge)
)

func networkMode(d *api.TaskDefinition) string { return cmp.Or(value(d.NetworkMode), bridge) }

func containerOf(d *api.TaskDefinition, name *string) *api.ContainerDefinition {
	for i := range d.ContainerDefinitions {
		if c := &d.ContainerDefinitions[i]; value(c.Name) == value(name) {
			return c
		}
	}
	return nil
}

// newDefinition checks a request and fills in ECS's defaults.
func newDefinition(call *aws.Call, in *api.RegisterTaskDefinitionRequest) (*api.TaskDefinition, error) {
	text, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	if len(text) > maxDefinitionBytes {
		return nil, clientError("Actual length: '%d'. Max allowed length is '%d' bytes.", len(text), maxDefinitionBytes)
	}
	// The request's members are the definition's. One that got lost would make Terraform replace it on every apply.
	d := &api.TaskDefinition{Status: new(active), RegisteredBy: &call.Principal}
	if err := json.Unmarshal(text, d); err != nil {
		return nil, err
	}
	d.TaskRoleArn = optional(roleARN(call, value(d.TaskRoleArn)))
	d.ExecutionRoleArn = optional(roleARN(call, value(d.ExecutionRoleArn)))
	d.Volumes, d.PlacementConstraints = present(d.Volumes), present(d.PlacementConstraints)
	for i := range d.ContainerDefinitions {
		setContainerDefaults(&d.ContainerDefinitions[i], networkMode(d))
	}
	if err := checkDefinition(call, d); err != nil {
		return nil, err
	}
	d.Cpu, d.Memory = positive(limits(d).CPU), positive(limits(d).Memory)
	d.Compatibilities = []string{"EXTERNAL", "EC2"}
	if networkMode(d) == awsvpc {
		d.Compatibilities = []string{"EC2"}
	}
	if err := checkFargate(d); err == nil {
		d.Compatibilities = append(d.Compatibilities, api.LaunchTypeFargate)
	} else if slices.Contains(d.RequiresCompatibilities, api.LaunchTypeFargate) {
		return nil, err
	}
	return d, nil
}

// positive formats an amount that is left out when it is 0.
func positive[T int32 | int64](n T) *string {
	if n == 0 {
		return nil
	}
	return new(decimal(n))
}

func setContainerDefaults(c *api.ContainerDefinition, mode string) {
	c.Cpu, c.Essential = new(value(c.Cpu)), cmp.Or(c.Essential, new(true))
	c.Environment, c.MountPoints, c.VolumesFrom = present(c.Environment), present(c.MountPoints), present(c.VolumesFrom)
	c.PortMappings, c.SystemControls = present(c.PortMappings), present(c.SystemControls)
	for i := range c.PortMappings {
		p := &c.PortMappings[i]
		p.Protocol, p.HostPort = cmp.Or(p.Protocol, new("tcp")), new(value(p.HostPort))
		if mode != bridge && *p.HostPort == 0 {
			p.HostPort = p.ContainerPort
		}
	}
	if h := c.HealthCheck; h != nil {
		h.Interval, h.Timeout = cmp.Or(h.Interval, new(int32(30))), cmp.Or(h.Timeout, new(int32(5)))
		h.Retries = cmp.Or(h.Retries, new(int32(3)))
	}
}

func checkDefinition(call *aws.Call, d *api.TaskDefinition) error {
	switch {
	case !validName.MatchString(*d.Family):
		return clientError("Family contains invalid characters. Use up to 255 letters, digits, hyphens and underscores.")
	case len(d.ContainerDefinitions) == 0:
		return clientError("Container list cannot be empty.")
	case len(d.ContainerDefinitions) > maxContainers:
		return clientError("Too many containers. A task definition can have at most %d.", maxContainers)
	case !slices.ContainsFunc(d.ContainerDefinitions, func(c api.ContainerDefinition) bool { return *c.Essential }):
		return clientError("Task definition doesn't have any essential container.")
	}
	for _, role := range []*string{d.TaskRoleArn, d.ExecutionRoleArn} {
		if role != nil && !strings.HasPrefix(*role, aws.IAMARN(call.Account, "role/")) {
			return clientError("Role is not valid. Specify the name or ARN of a role of this account.")
		}
	}
	for i := range d.ContainerDefinitions {
		if err := checkContainer(call, d, &d.ContainerDefinitions[i]); err != nil {
			return err
		}
	}
	_, err := newRequest(d, options{})
	return cmp.Or(err, checkSize(d), checkPorts(d), checkVolumes(d), checkDependencies(d), unsupported(map[string]bool{
		"pidMode":               d.PidMode != nil,
		"the ipcMode host":      value(d.IpcMode) == "host",
		"proxyConfiguration":    d.ProxyConfiguration != nil,
		"inferenceAccelerators": len(d.InferenceAccelerators) > 0,
		"fault injection":       value(d.EnableFaultInjection),
		"Windows":               !matches(value(d.RuntimePlatform).OperatingSystemFamily, "LINUX"),
	}))
}

func checkPorts(d *api.TaskDefinition) error {
	mode, taken := networkMode(d), map[string]bool{}
	for _, c := range d.ContainerDefinitions {
		for _, p := range c.PortMappings {
			port := strings.ToUpper(*p.Protocol) + " host port '" + decimal(value(p.HostPort)) + "'"
			switch {
			case mode == string(machinesapi.NetworkNone):
				return clientError("Port mappings are not valid when networkMode=none.")
			case p.ContainerPortRange != nil:
				return unsupported(map[string]bool{"containerPortRange": true})
			case p.ContainerPort == nil, outside(p.ContainerPort, 1, 65535), outside(p.HostPort, 0, 65535):
				return clientError("Invalid 'containerPort' or 'hostPort' setting for container '%s'. Ports are "+
					"between 1 and 65535.", *c.Name)
			case mode != bridge && *p.HostPort != *p.ContainerPort:
				return clientError("When networkMode=%s, the host ports and container ports in port mappings must match.", mode)
			case taken[port]:
				return clientError("%s is mapped multiple times in task.", port)
			}
			taken[port] = *p.HostPort != 0
		}
	}
	return nil
}

func checkVolumes(d *api.TaskDefinition) error {
	known := map[string]bool{}
	for _, v := range d.Volumes {
		if !validName.MatchString(value(v.Name)) || known[*v.Name] {
			return clientError("Volume names must be unique, of up to 255 letters, digits, hyphens and underscores.")
		}
		known[*v.Name] = true
		docker := value(v.DockerVolumeConfiguration)
		if err := unsupported(map[string]bool{
			"EFS volumes":                  v.EfsVolumeConfiguration != nil,
			"FSx volumes":                  v.FsxWindowsFileServerVolumeConfiguration != nil,
			"S3 Files volumes":             v.S3filesVolumeConfiguration != nil,
			"volumes configured at launch": value(v.ConfiguredAtLaunch),
			"volume drivers and options":   !matches(docker.Driver, "local") || len(docker.DriverOpts) > 0,
		}); err != nil {
			return err
		}
	}
	for _, c := range d.ContainerDefinitions {
		for _, m := range c.MountPoints {
			if !known[value(m.SourceVolume)] {
				return clientError("Unknown volume '%.255s'.", value(m.SourceVolume))
			}
			if !path.IsAbs(value(m.ContainerPath)) {
				return clientError("The containerPath of volume '%s' must be absolute.", *m.SourceVolume)
			}
		}
	}
	return nil
}

// checkVolumeSources refuses a volumesFrom that would share nothing while the VOLUMEs of images cannot be shared.
func (s *Service) checkVolumeSources(d *api.TaskDefinition) error {
	for _, c := range d.ContainerDefinitions {
		for _, from := range c.VolumesFrom {
			source := containerOf(d, from.SourceContainer)
			if len(source.MountPoints)+len(source.VolumesFrom) == 0 && !s.deps.ImageVolumesEnabled() {
				return invalid(formats.NotEnabled+" Until then, set mountPoints on container '%s'.",
					"Shared image VOLUMEs", *source.Name)
			}
		}
	}
	return nil
}

// checkDependencies refuses what containers could wait for in vain.
func checkDependencies(d *api.TaskDefinition) error {
	waits := map[string][]string{}
	for _, c := range d.ContainerDefinitions {
		for _, from := range c.VolumesFrom {
			if containerOf(d, from.SourceContainer) == nil {
				return clientError("Invalid 'volumesFrom' setting. Unknown container: '%.255s'.", value(from.SourceContainer))
			}
			waits[*c.Name] = append(waits[*c.Name], *from.SourceContainer)
		}
		for _, on := range c.DependsOn {
			switch other, condition := containerOf(d, on.ContainerName), *on.Condition; {
			case other == nil:
				return clientError("Cannot depend on container '%.255s' because it does not exist.", *on.ContainerName)
			case condition == machinesapi.OnHealthy && other.HealthCheck == nil:
				return clientError("A dependency container with HEALTHY condition must have health check configured.")
			case *other.Essential && (condition == machinesapi.OnSuccess || condition == machinesapi.OnComplete):
				return clientError("A dependency container with SUCCESS or COMPLETE condition cannot be an essential container.")
			}
			waits[*c.Name] = append(waits[*c.Name], *on.ContainerName)
		}
	}
	for range d.ContainerDefinitions { // each round starts the containers that wait for nothing
		maps.DeleteFunc(waits, func(_ string, others []string) bool {
			return !slices.ContainsFunc(others, func(other string) bool { return waits[other] != nil })
		})
	}
	if len(waits) > 0 {
		return clientError("Container dependencies cannot contain a cycle.")
	}
	return nil
}

func checkFargate(d *api.TaskDefinition) error {
	onHost := func(v api.Volume) bool {
		return value(value(v.Host).SourcePath) != "" || v.DockerVolumeConfiguration != nil
	}
	switch limit := limits(d); {
	case networkMode(d) != awsvpc:
		return clientError("Fargate only supports network mode 'awsvpc'.")
	case limit.CPU == 0:
		return clientError("Fargate requires that 'cpu' be defined at the task level.")
	case limit.Memory == 0:
		return clientError("Fargate requires that 'memory' be defined at the task level.")
	case !limit.existsOnFargate():
		return clientError("No Fargate configuration exists for given values: %d CPU, %d memory. The smallest is 256 "+
			"CPU, 512 memory; the EC2 launch type accepts any size.", limit.CPU, limit.Memory)
	case len(d.PlacementConstraints) > 0:
		return clientError("Fargate compatible task definitions do not support constraints.")
	case slices.ContainsFunc(d.Volumes, onHost):
		return clientError("Fargate compatible task definitions do not support sourcePath or dockerVolumeConfiguration.")
	}
	for _, c := range d.ContainerDefinitions {
		switch {
		case value(c.Privileged):
			return clientError("Fargate requires that the 'privileged' setting be 'false' at the container level.")
		case len(value(c.LinuxParameters).Devices) > 0:
			return clientError("Fargate compatible task definitions do not support devices.")
		case usesAWSLogs(&c) && d.ExecutionRoleArn == nil:
			return clientError("Fargate requires task definition to have execution role ARN to support log driver awslogs.")
		case usesAWSLogs(&c) && c.LogConfiguration.Options["awslogs-stream-prefix"] == "":
			return clientError("Fargate requires log configuration options to include awslogs-stream-prefix to " +
				"support log driver awslogs.")
		}
	}
	return nil
}

// with returns the definition as a task's overrides change it. The result must not be changed.
func (d *definition) with(o *api.TaskOverride) *api.TaskDefinition {
	if o == nil {
		return &d.TaskDefinition
	}
	out, owner := d.TaskDefinition, &aws.Call{Account: d.Account}
	out.Cpu, out.Memory = cmp.Or(o.Cpu, d.Cpu), cmp.Or(o.Memory, d.Memory)
	out.EphemeralStorage = cmp.Or(o.EphemeralStorage, d.EphemeralStorage)
	out.TaskRoleArn = cmp.Or(optional(roleARN(owner, value(o.TaskRoleArn))), d.TaskRoleArn)
	out.ExecutionRoleArn = cmp.Or(optional(roleARN(owner, value(o.ExecutionRoleArn))), d.ExecutionRoleArn)
	out.ContainerDefinitions = slices.Clone(d.ContainerDefinitions)
	for _, over := range o.ContainerOverrides {
		c := containerOf(&out, over.Name)
		c.Cpu, c.Memory = cmp.Or(over.Cpu, c.Cpu), cmp.Or(over.Memory, c.Memory)
		c.MemoryReservation = cmp.Or(over.MemoryReservation, c.MemoryReservation)
		c.Environment = slices.Concat(c.Environment, over.Environment)
		if len(over.Command) > 0 {
			c.Command = over.Command
		}
		if len(over.EnvironmentFiles) > 0 {
			c.EnvironmentFiles = over.EnvironmentFiles
		}
		if len(over.ResourceRequirements) > 0 {
			c.ResourceRequirements = over.ResourceRequirements
		}
	}
	return &out
}

func (d *definition) checkOverrides(call *aws.Call, o *api.TaskOverride) error {
	if o == nil {
		return nil
	}
	if text, err := json.Marshal(o); err != nil || len(text) > maxOverrideBytes {
		return invalid("Container Overrides length must be at most %d", maxOverrideBytes)
	}
	for _, over := range o.ContainerOverrides {
		if containerOf(&d.TaskDefinition, over.Name) == nil {
			return invalid("Override for container named %.255s is not a container in the TaskDefinition.", value(over.Name))
		}
	}
	return cmp.Or(checkDefinition(call, d.with(o)),
		unsupported(map[string]bool{"inferenceAccelerators": len(o.InferenceAcceleratorOverrides) > 0}))
}
