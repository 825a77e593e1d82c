package rules

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/domains/ec2/imageapi"
	"github.com/mulgadc/spinifex/domains/ec2/instance"
)

const nodeArchitecture = "x86_64"

var (
	scriptComment = regexp.MustCompile(`(?m)^\s*#.*$`)
	// notDebian matches what a script needs of Amazon Linux, Red Hat, SUSE or Windows.
	notDebian = regexp.MustCompile(`\bzypper |\brpm +-|\.rpm\b|\bec2-user\b|/etc/(httpd|yum)\b|<powershell>|` +
		`\b(amazon-(linux-extras|cloudwatch-agent|efs-utils)|ecs-init)\b|\b(install|start|enable) [-\w ]*awslogs`)
	yumCommand = regexp.MustCompile(`\b(yum|dnf) `)
	// amazonFamily matches the families of images whose stand-in has a yum that uses apt.
	amazonFamily = regexp.MustCompile(`^(al\d|ecs-|eks-)`)
	s3URL        = regexp.MustCompile(`https?://([a-z0-9.-]+\.)?s3[a-z0-9.-]*\.amazonaws\.com/[\w.-]+`)
)

// knowsArchitecture is false in a build for another architecture, which may be a client of any kind of cloud.
func knowsArchitecture() bool { return runtime.GOARCH == "amd64" }

func checkInstance(r *resource) { checkLaunch(r, "") }

func checkLaunchTemplate(r *resource) {
	const path = "LaunchTemplateData.InstanceRequirements"
	if len(mapping.Object(mapping.Get(r.Properties["LaunchTemplateData"], "InstanceRequirements"))) > 0 {
		r.warn(path, "Instances cannot launch: InstanceRequirements is not supported. Name an InstanceType.")
	}
	checkLaunch(r, "LaunchTemplateData.")
}

func checkLaunch(r *resource, prefix string) {
	image := r.text(prefix + "ImageId")
	alias, isAlias := imageapi.Find(image)
	if strings.HasPrefix(image, "ami-") && known(image) && !isAlias {
		r.warn(prefix+"ImageId", "The launch fails unless %s is an image of this cloud: AWS's IDs do not exist here. "+
			"Use a public SSM parameter.", image)
	}
	checkInstanceType(r, prefix+"InstanceType", r.text(prefix+"InstanceType"))
	if alias.Architecture != "" {
		checkArchitecture(r, prefix+"ImageId", alias.Architecture)
	}
	path := prefix + "BlockDeviceMappings.VirtualName"
	if strings.Contains(strings.Join(r.texts(path), ""), "ephemeral") {
		r.warn(path, "The launch fails, because no instance type has an instance store. Use an EBS volume.")
	}
	userData, _ := base64.StdEncoding.DecodeString(r.text(prefix + "UserData"))
	checkScript(r, prefix+"UserData", string(userData))
	usesYum := yumCommand.Match(scriptComment.ReplaceAll(userData, nil))
	if usesYum && isAlias && !amazonFamily.MatchString(alias.Family) {
		warnNotDebian(r, prefix+"UserData", "yum")
	}
	checkInit(r)
}

// checkInstanceType only warns about a launch template, which is not validated until it is used.
func checkInstanceType(r *resource, path, name string) {
	if name == "" || !known(name) {
		return
	}
	switch architecture, err := instance.TypeArchitecture(name); {
	case err == nil:
		checkArchitecture(r, path, architecture)
	case r.Type == "AWS::EC2::Instance":
		r.failOn(path, err)
	default:
		r.warn(path, "Instances cannot launch: %s", messageOf(err))
	}
}

func checkArchitecture(r *resource, path, architecture string) {
	if knowsArchitecture() && known(architecture) && !strings.EqualFold(architecture, nodeArchitecture) {
		r.warn(path, "This resource runs only if the cloud has a node with the architecture %s.", architecture)
	}
}

func checkScalingGroup(r *resource) {
	const overrides = "MixedInstancesPolicy.LaunchTemplate.Overrides"
	for i, override := range valuesAt(r.Properties, overrides) {
		if len(mapping.Object(mapping.Get(override, "InstanceRequirements"))) > 0 {
			r.fail(overrides, "Property %s.InstanceRequirements is not supported. Name an InstanceType.", overrides)
		}
		weight := strings.Join(textsAt(override, "WeightedCapacity"), "")
		if i == 0 && known(weight) && weight != "" && weight != "1" {
			r.fail(overrides, "Property %s.WeightedCapacity must be 1 in the first override.", overrides)
		}
	}
	const path = overrides + ".InstanceType"
	if types := r.texts(path); len(types) > 0 {
		checkInstanceType(r, path, types[0]) // the others have no effect
	}
	checkInit(r)
}

func checkScript(r *resource, path, script string) {
	script = scriptComment.ReplaceAllString(script, "")
	if use := notDebian.FindString(script); use != "" {
		warnNotDebian(r, path, strings.Trim(use, " -"))
	}
	if strings.Contains(script, ":51678/") {
		r.warn(path, "The instance's setup queries the ECS agent, but tasks run on the cloud's nodes and instances "+
			"have no agent.")
	}
	if url := s3URL.FindString(script); url != "" {
		r.warn(path, "The instance downloads from %s, but guests reach only this cloud's S3. Mirror the file.", url)
	}
}

func warnNotDebian(r *resource, path, use string) {
	r.warn(path, "The instance's setup uses %q, but images are Debian unless the operator has imported another "+
		"system.", use)
}

// checkInit checks the instructions for cfn-init.
func checkInit(r *resource) {
	configs := mapping.Object(r.Metadata["AWS::CloudFormation::Init"])
	for _, name := range sortedKeys(configs) {
		packages := mapping.Object(mapping.Get(configs[name], "packages.yum"))
		for _, yum := range sortedKeys(packages) {
			checkScript(r, "", "install "+yum)
			if strings.Join(textsAt(packages[yum], ""), "") != "" {
				r.warn("", "On Debian, cfn-init cannot install a given version of the yum package %s.", yum)
			}
		}
		checkScript(r, "", strings.Join(sortedKeys(mapping.Object(mapping.Get(configs[name], "files"))), " "))
		for _, manager := range []string{"rpm", "zypper", "msi"} {
			if mapping.Get(configs[name], "packages."+manager) != nil {
				warnNotDebian(r, "", manager)
			}
		}
	}
	eachText("", configs, func(name, text string) {
		if name != "content" {
			checkScript(r, "", text)
		}
	})
}

func checkEndpoint(r *resource) {
	region := r.cfg.AWS.Region
	services := ec2api.EndpointServices(region, r.services)
	r.validate("ServiceName", func(name string) error {
		if slices.ContainsFunc(services, func(s ec2api.EndpointService) bool { return s.Name == name }) {
			return nil
		}
		return fmt.Errorf("the endpoint service %s does not exist in this cloud", name)
	})
}

// checkSubnetBlock reads the expression, because a VPC's IPv6 blocks are not known before it exists.
func checkSubnetBlock(r *resource) {
	const path = "Ipv6CidrBlock"
	selection := valuesAt(r.template.Document, "Resources."+r.id+".Properties."+path+".Fn::Select")
	if len(selection) != 2 {
		return
	}
	cidr := textsAt(selection[1], "Fn::Cidr")
	if len(cidr) == 3 && !slices.Contains([]string{"64", "68", "72"}, cidr[2]) && !strings.HasPrefix(cidr[2], "{") {
		r.fail(path, "Property %s supports only a /64, /60 or /56. Use Fn::Cidr with 64, 68 or 72 bits.", path)
	}
}
