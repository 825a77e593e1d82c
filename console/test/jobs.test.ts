import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, onTestFinished, test, vi } from 'vitest'
import { mapScalars } from '../src/aws/model'
import { jobs } from '../src/jobs/all'
import { asScript, asTerraform } from '../src/jobs/code'
import { createFunction } from '../src/jobs/function'
import { type Job, withDefaults } from '../src/jobs/job'
import { securityGroup } from '../src/jobs/parts'
import { Runner } from '../src/jobs/run'
import { deployImage } from '../src/jobs/service'
import { ApiError } from '../src/session'
import { modelOf } from './models'

function planOf(job: Job, Routes = [{ GatewayId: 'igw-1' }], existing = {}) {
  const lists = {
    ...Object.fromEntries(job.needs.map(key => [key, []])),
    vpcs: [{ VpcId: 'vpc-1', CidrBlock: '10.0.0.0/16' }],
    subnets: ['a', 'b'].map(zone => ({ VpcId: 'vpc-1', SubnetId: `subnet-${zone}`, AvailabilityZone: zone })),
    'route-tables': [{ VpcId: 'vpc-1', Associations: [{ Main: true }], Routes }],
    ...existing,
  }
  const context = { region: 'us-east-1', lists }
  return job.plan(
    withDefaults(
      job,
      { name: 'shop', image: 'web', environment: 'A=b=c', ssh: '10.0.0.0/8', certificate: 'arn' },
      context,
    ),
    context,
  )
}

test.each(jobs)(
  '$key: the API and Terraform take every member',
  job => {
    const steps = planOf(job)
    for (const { service, op, input } of steps)
      expect(mapScalars(modelOf(service), modelOf(service).operations[op].input, input, value => value)).toEqual(input)
    expect(asTerraform(steps)).not.toMatch(/Not translated|undefined|\uFDD0/)
  },
  60_000,
)

test('a public service needs public subnets', () =>
  expect(() => planOf(deployImage, [])).toThrow('needs public subnets'))

test('a script passes results to later commands', () => {
  const steps = planOf(deployImage)
  const script = asScript(steps, Object.fromEntries(steps.map(({ service }) => [service, modelOf(service)])))
  const calls = execFileSync('sh', ['-euc', `exec 3>&1; aws() { echo "$@" >&3; echo "<$2>"; }\n${script}`]).toString()
  expect(calls).toContain('--task-definition <register-task-definition>')
  expect(calls).toContain('"targetGroupArn":"<create-target-group>"')
})

test.each(jobs)(
  '$key: every step but the last can be undone',
  job => {
    for (const { service, input, undo } of planOf(job).slice(0, -1)) {
      const { operations, shapes } = modelOf(service)
      const { required = [] } = shapes[operations[undo!.op].input!.shape]
      expect(Object.keys(undo!.input ?? input)).toEqual(expect.arrayContaining(required))
    }
  },
  60_000,
)

const apiError = (code: string, status = 400) => Object.assign(new ApiError(code, code), { status })

/** A runner whose calls succeed, except that an operation first fails with each of its given errors. */
function runnerWith(errors: Record<string, Error[]>, output = {}) {
  const call = vi.fn(async (...[, op]: [string, string, Record<string, unknown>]) => {
    if (errors[op]?.length) throw errors[op].shift()
    return { GroupId: 'sg-1', ...output }
  })
  return { runner: new Runner(call), call, ops: () => call.mock.calls.map(([, op]) => op).join(' ') }
}

test('a rejected step undoes the earlier ones, last first', async () => {
  const { runner, ops } = runnerWith({ CreateFunction: [apiError('Invalid')] })
  await expect(runner.run(planOf(createFunction))).rejects.toThrow('Invalid')
  expect(ops()).toBe('CreateRole AttachRolePolicy CreateFunction DetachRolePolicy DeleteRole')
  expect(runner.created()).toEqual([])
})

test.each([new TypeError('Failed to fetch'), apiError('Unavailable', 503)])(
  'after %s, nothing is undone and the step is retried',
  async error => {
    const { runner, call, ops } = runnerWith({ CreateFunction: [error, apiError('Conflict', 409)] })
    await expect(runner.run(planOf(createFunction))).rejects.toBe(error)
    await expect(runner.run(planOf(createFunction))).rejects.toThrow('Conflict')
    expect(ops()).toBe('CreateRole AttachRolePolicy CreateFunction CreateFunction')
    expect(call.mock.calls[3][2].ClientToken).toBe(call.mock.calls[2][2].ClientToken)
  },
)

test.each([0, 2])('after a lost response, changing step %i deletes nothing', async index => {
  const { runner, ops } = runnerWith({ CreateFunction: [new TypeError('lost'), apiError('Conflict', 409)] })
  await expect(runner.run(planOf(createFunction))).rejects.toThrow('lost')
  const changed = planOf(createFunction)
  changed[index].input.Description = 'changed'
  await expect(runner.run(changed)).rejects.toThrow('Function shop may exist')
  expect(ops()).toBe('CreateRole AttachRolePolicy CreateFunction')
})

test('a step that may have been undone is not skipped', async () => {
  const { runner, ops } = runnerWith({
    CreateFunction: [apiError('Invalid')],
    DetachRolePolicy: [new TypeError('lost')],
  })
  await expect(runner.run(planOf(createFunction))).rejects.toThrow('Invalid')
  await runner.run(planOf(createFunction))
  expect(ops()).toMatch(/DetachRolePolicy AttachRolePolicy CreateFunction$/)
})

test('what a rollback cannot delete is reported and reused', async () => {
  const { runner, ops } = runnerWith({ CreateFunction: [apiError('Invalid')], DeleteRole: [apiError('Denied')] })
  await expect(runner.run(planOf(createFunction))).rejects.toThrow('Invalid')
  expect(runner.created()).toEqual(['Role shop-function'])
  await runner.run(planOf(createFunction))
  expect(ops()).toMatch(/DeleteRole AttachRolePolicy CreateFunction$/)
})

test('a rollback waits for a security group that is still in use', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { runner } = runnerWith({
    CreateService: [apiError('Invalid')],
    DeleteSecurityGroup: [apiError('DependencyViolation')],
  })
  await Promise.all([expect(runner.run(planOf(deployImage))).rejects.toThrow('Invalid'), vi.runAllTimersAsync()])
  expect(runner.created()).toEqual([])
})

test.each([
  ['TargetGroup', { TargetGroups: [{}] }],
  ['Cluster', { clusters: [{ status: 'ACTIVE' }] }],
])('a %s that appears after the form has opened is neither used nor deleted', async (type, existing) => {
  const { runner, ops } = runnerWith({}, existing)
  await expect(runner.run(planOf(deployImage))).rejects.toThrow('already exists')
  expect(ops()).not.toMatch(new RegExp(`(Create|Delete)${type}`))
  expect(runner.created()).toEqual([])
})

test('a rule that changes between runs replaces the earlier one', async () => {
  const call = vi.fn().mockResolvedValue({ GroupId: 'sg-1' })
  const runner = new Runner(call)
  for (const from of ['0.0.0.0/0', '10.0.0.0/8', '10.0.0.0/8'])
    await runner.run(securityGroup('web', { name: 'shop' }, { port: 22, from }))
  expect(call.mock.calls.slice(1).map(([, op, input]) => `${op} ${input.IpPermissions[0].IpRanges[0].CidrIp}`)).toEqual(
    [
      'AuthorizeSecurityGroupIngress 0.0.0.0/0',
      'RevokeSecurityGroupIngress 0.0.0.0/0',
      'AuthorizeSecurityGroupIngress 10.0.0.0/8',
    ],
  )
})

test.each([
  { balancers: [{ LoadBalancerName: 'shop' }] },
  { 'target-groups': [{ TargetGroupName: 'Shop' }] },
  { clusters: [{ clusterName: 'shop' }] },
])('a service does not adopt %j', existing =>
  expect(() => planOf(deployImage, undefined, existing)).toThrow('already named shop'),
)

test('a script stops at its first failure, and the shell goes on', () => {
  const script = asScript(planOf(createFunction).slice(0, 2), { iam: modelOf('iam') })
  const output = execFileSync('sh', ['-c', `aws() { echo "$2"; false; }\n${script}\necho $?`])
  expect(output.toString()).toBe('create-role\n1\n')
}, 60_000)

test("packing a function leaves the user's source file alone", () => {
  const cwd = mkdtempSync(`${tmpdir()}/function-`)
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const { command } = planOf(createFunction).at(-1)!.prepare!
  const script = `export TMPDIR=.; echo mine >index.py\n${command}\ncat index.py; python3 -m zipfile -l shop-*.zip`
  expect(execFileSync('sh', ['-ec', script], { cwd }).toString()).toMatch(/^mine\n.*\nindex\.py /)
}, 60_000)
