package scale

import (
	"encoding/base64"
	"net/http"
	"net/url"
)

// request is an API call. In its path and body, {name} stands for a new name, {id} for the ID of an existing resource,
// and {vpc} and {subnet} for the network of the benchmark.
type request struct {
	service, method, path, body string
	// target is the header X-Amz-Target of a JSON call.
	target string
}

// kind is one kind of resource.
type kind struct {
	name             string
	create, describe request
	// id is a regular expression that finds the ID in the response to create. Without it, the name is the ID.
	id string
	// limit is the most that an account can have, if that is below 10,000.
	limit int
}

func query(service, version, action string) request {
	body := "Version=" + version + "&Action=" + action
	return request{service: service, method: http.MethodPost, path: "/", body: body}
}

func ec2(action string) request { return query("ec2", "2016-11-15", action) }

func rpc(service, target, body string) request {
	return request{service: service, method: http.MethodPost, path: "/", target: target, body: body}
}

func kinds() []kind { return append(queryKinds(), jsonAndRESTKinds()...) }

func queryKinds() []kind {
	const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB"
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",` +
		`"Principal":{"Service":"ec2.amazonaws.com"}}]}`
	material := url.QueryEscape(base64.StdEncoding.EncodeToString([]byte(publicKey)))
	elb := func(action string) request { return query("elasticloadbalancing", "2015-12-01", action) }
	iam := func(action string) request { return query("iam", "2010-05-08", action) }
	rds := func(action string) request { return query("rds", "2014-10-31", action) }
	return []kind{{
		name:     "security-group",
		create:   ec2("CreateSecurityGroup&GroupName={name}&GroupDescription=bench&VpcId={vpc}"),
		describe: ec2("DescribeSecurityGroups&GroupId.1={id}"),
		id:       `<groupId>(.*?)<`,
	}, {
		name:     "network-interface",
		create:   ec2("CreateNetworkInterface&SubnetId={subnet}&ClientToken={name}"),
		describe: ec2("DescribeNetworkInterfaces&NetworkInterfaceId.1={id}"),
		id:       `<networkInterfaceId>(.*?)<`,
	}, {
		name:     "volume",
		create:   ec2("CreateVolume&AvailabilityZone=us-east-1a&Size=1&ClientToken={name}"),
		describe: ec2("DescribeVolumes&VolumeId.1={id}"),
		id:       `<volumeId>(.*?)<`,
	}, {
		name:     "key-pair",
		create:   ec2("ImportKeyPair&KeyName={name}&PublicKeyMaterial=" + material),
		describe: ec2("DescribeKeyPairs&KeyName.1={id}"),
	}, {
		name:     "launch-template",
		create:   ec2("CreateLaunchTemplate&LaunchTemplateName={name}&LaunchTemplateData.InstanceType=t3.micro"),
		describe: ec2("DescribeLaunchTemplates&LaunchTemplateId.1={id}"),
		id:       `<launchTemplateId>(.*?)<`,
	}, {
		name:     "target-group",
		create:   elb("CreateTargetGroup&Name={name}&Protocol=HTTP&Port=80&TargetType=ip&VpcId={vpc}"),
		describe: elb("DescribeTargetGroups&TargetGroupArns.member.1={id}"),
		id:       `<TargetGroupArn>(.*?)<`,
	}, {
		name: "db-parameter-group",
		create: rds("CreateDBParameterGroup&DBParameterGroupName={name}&Description=bench" +
			"&DBParameterGroupFamily=postgres15"),
		describe: rds("DescribeDBParameterGroups&DBParameterGroupName={id}"),
	}, {
		name:     "iam-role",
		create:   iam("CreateRole&RoleName={name}&AssumeRolePolicyDocument=" + url.QueryEscape(trust)),
		describe: iam("GetRole&RoleName={id}"),
		limit:    1000,
	}}
}

func jsonAndRESTKinds() []kind {
	const ecr, ecs = "AmazonEC2ContainerRegistry_V20150921.", "AmazonEC2ContainerServiceV20141113."
	const zone = `<CreateHostedZoneRequest xmlns="https://route53.amazonaws.com/doc/2013-04-01/">` +
		`<Name>{name}.example.</Name><CallerReference>{name}</CallerReference></CreateHostedZoneRequest>`
	return []kind{{
		name:     "parameter",
		create:   rpc("ssm", "AmazonSSM.PutParameter", `{"Name":"{name}","Type":"String","Value":"bench"}`),
		describe: rpc("ssm", "AmazonSSM.GetParameter", `{"Name":"{id}"}`),
	}, {
		name: "secret",
		create: rpc("secretsmanager", "secretsmanager.CreateSecret",
			`{"Name":"{name}","SecretString":"bench","ClientRequestToken":"{name}-0123456789abcdef0123456789"}`),
		describe: rpc("secretsmanager", "secretsmanager.DescribeSecret", `{"SecretId":"{id}"}`),
	}, {
		name:     "kms-key",
		create:   rpc("kms", "TrentService.CreateKey", `{}`),
		describe: rpc("kms", "TrentService.DescribeKey", `{"KeyId":"{id}"}`),
		id:       `"KeyId":"(.*?)"`,
	}, {
		name: "task-definition",
		create: rpc("ecs", ecs+"RegisterTaskDefinition",
			`{"family":"{name}","containerDefinitions":[{"name":"app","image":"app","memory":64}]}`),
		describe: rpc("ecs", ecs+"DescribeTaskDefinition", `{"taskDefinition":"{id}"}`),
	}, {
		name:     "log-group",
		create:   rpc("logs", "Logs_20140328.CreateLogGroup", `{"logGroupName":"{name}"}`),
		describe: rpc("logs", "Logs_20140328.DescribeLogGroups", `{"logGroupIdentifiers":["{id}"]}`),
	}, {
		name:     "repository",
		create:   rpc("ecr", ecr+"CreateRepository", `{"repositoryName":"{name}"}`),
		describe: rpc("ecr", ecr+"DescribeRepositories", `{"repositoryNames":["{id}"]}`),
	}, {
		name:     "bucket",
		create:   request{service: "s3", method: http.MethodPut, path: "/{name}"},
		describe: request{service: "s3", method: http.MethodGet, path: "/{id}?location"},
	}, {
		name:     "hosted-zone",
		create:   request{service: "route53", method: http.MethodPost, path: "/2013-04-01/hostedzone", body: zone},
		describe: request{service: "route53", method: http.MethodGet, path: "/2013-04-01/hostedzone/{id}"},
		id:       `<Id>/hostedzone/(.*?)<`,
	}}
}
