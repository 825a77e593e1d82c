import { base64, utf8 } from '../data'
import { mebibytes, plural } from '../format'
import { kindOf } from '../kinds/all'
import { nameTag } from '../kinds/ec2'
import { type Job, resultOf } from './job'
import { applicationQuestion, matching, nameQuestion, reachOf, securityGroup, tagList } from './parts'

export const launchInstance: Job = {
  key: 'instance',
  title: 'Launch an instance',
  description: 'A Linux machine that you manage yourself.',
  kind: 'instances',
  needs: ['images', 'instance-types', 'subnets', 'route-tables', 'key-pairs'],
  questions: [
    nameQuestion,
    {
      name: 'image',
      label: 'Image',
      ifNone: 'There are no images yet. An operator adds one with "spinifex images build debian".',
      options: ({ lists }) => lists.images.map(image => ({ value: image.ImageId, label: image.Name ?? image.ImageId })),
    },
    {
      name: 'type',
      label: 'Size',
      initial: 't3.micro',
      options: ({ lists }) =>
        lists['instance-types'].map(({ InstanceType, VCpuInfo, MemoryInfo }) => ({
          value: InstanceType,
          label: `${InstanceType} (${plural(VCpuInfo.DefaultVCpus, 'vCPU')}, ${mebibytes(MemoryInfo.SizeInMiB)})`,
        })),
    },
    {
      name: 'subnet',
      label: 'Subnet',
      options: context =>
        context.lists.subnets
          .toSorted((a, b) => b.DefaultForAz - a.DefaultForAz)
          .map(subnet => ({
            value: subnet.SubnetId,
            label: `${nameTag(subnet) ?? subnet.AvailabilityZone} (${subnet.CidrBlock}, ${reachOf(context, subnet) === 'public' ? 'public' : 'private'})`,
          })),
    },
    {
      name: 'key',
      label: 'Key pair',
      optional: true,
      options: ({ lists }) => [
        { value: '', label: 'None' },
        ...lists['key-pairs'].map(({ KeyName }) => ({ value: KeyName, label: KeyName })),
      ],
    },
    {
      name: 'ssh',
      label: 'Allow SSH from',
      optional: true,
      help: "An address range. Without one, the instance joins the VPC's default security group.",
      check: matching(/^(\d{1,3}\.){3}\d{1,3}\/\d\d?$/, 'Enter a range such as 192.0.2.0/24.'),
    },
    { name: 'script', label: 'User data', type: 'lines', optional: true, help: 'A script for the first boot.' },
    applicationQuestion,
  ],
  plan(values, { lists }) {
    const { name, script } = values
    const ssh = values.ssh.trim()
    const vpc = lists.subnets.find(subnet => subnet.SubnetId === values.subnet).VpcId
    return [
      ...(ssh ? securityGroup('instance', { ...values, vpc }, { port: 22, from: ssh }) : []),
      {
        id: 'instance',
        title: `Instance ${name}`,
        service: 'ec2',
        op: 'RunInstances',
        input: {
          ImageId: values.image,
          InstanceType: values.type,
          SubnetId: values.subnet,
          KeyName: values.key || undefined,
          SecurityGroupIds: ssh ? [resultOf('instance_group')] : undefined,
          UserData: script || undefined,
          TagSpecifications: [
            { ResourceType: 'instance', Tags: [{ Key: 'Name', Value: name }, ...(tagList(values) ?? [])] },
          ],
        },
        wire: { MinCount: 1, MaxCount: 1, UserData: script ? base64(utf8(script)) : undefined },
        result: ['Instances.0.InstanceId', 'id'],
        terraform: kindOf('instances').terraform!,
      },
    ]
  },
  opens: 'instance',
}
