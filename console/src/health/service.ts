// Judges an ECS service by its record, its tasks and its targets. Times are in milliseconds.
import type { Data } from '../data'
import { plural } from '../format'
import { fromStatus, type Health, health, needsAttention } from './health'
import { targetsHealth, taskHealth } from './rules'

const crashLoop = { tasks: 3, withinMs: 15 * 60_000 }
/** After a rollback the service is steady again, but it does not run what was deployed. */
const rollbackShownMs = 24 * 3_600_000

const isSteady = ({ runningCount, desiredCount, deployments = [] }: Data): boolean =>
  runningCount >= desiredCount && deployments.every((d: Data) => (d.rolloutState ?? 'COMPLETED') === 'COMPLETED')

const deployedAt = ({ deployments = [] }: Data): number =>
  Date.parse(deployments.find((deployment: Data) => deployment.status === 'PRIMARY')?.createdAt) || 0

/** The matching events of the primary deployment's time, newest first. */
function eventsOf(service: Data, pattern: RegExp, since = 0): Data[] {
  const start = Math.max(since, deployedAt(service))
  return (service.events ?? []).filter(
    (event: Data) => Date.parse(event.createdAt) >= start && pattern.test(event.message),
  )
}

/** A task that is still draining has its reason, but no time yet. */
const stoppedAt = (task: Data): number => Date.parse(task.stoppedAt ?? task.stoppingAt) || Number.MAX_SAFE_INTEGER

/** The tasks that have failed in the primary deployment's time, newest first. */
const failedTasks = (service: Data, tasks: Data[], since = 0): Data[] =>
  tasks
    .filter(task => task.stopCode === 'EssentialContainerExited' || /fail/i.test(task.stopCode + task.stoppedReason))
    .filter(task => stoppedAt(task) >= Math.max(since, deployedAt(service)))
    .sort((a, b) => stoppedAt(b) - stoppedAt(a))

const reasonsOf = ([task]: Data[]): string[] => (task ? taskHealth({ ...task, lastStatus: 'STOPPED' }).reasons : [])

const remedyFor = ([reason]: string[]): string | undefined =>
  reason.includes('ELB health checks')
    ? "Check the container port, the health check path and the tasks' security group."
    : undefined

const rollbackOf = (service: Data, now: number): Data =>
  eventsOf(service, /deployment failed/, now - rollbackShownMs)[0]

/** Whether the record suggests a problem that the service's tasks could explain. */
export const isTroubled = (service: Data, now: number): boolean =>
  !isSteady(service) ||
  rollbackOf(service, now) !== undefined ||
  eventsOf(service, /has started/, now - crashLoop.withinMs).length >= crashLoop.tasks

/** Why tasks have failed since the service was last steady. */
function currentFailures(service: Data, tasks: Data[]): string[] {
  const since = Date.parse(eventsOf(service, /steady state/)[0]?.createdAt) || 0
  const failed = failedTasks(service, tasks, since)
  return failed.length
    ? reasonsOf(failed)
    : eventsOf(service, /unable/, since)
        .slice(0, 1)
        .map(event => event.message)
}

export function serviceHealth(service: Data, tasks: Data[], targets: Data[], now: number): Health {
  const { status, runningCount, desiredCount, taskDefinition, deployments = [] } = service
  if (status !== 'ACTIVE') return fromStatus(status)
  if (!desiredCount && !runningCount) return health('stopped', 'Scaled to zero')
  const running = `${runningCount} of ${plural(desiredCount, 'task')} running`
  const failed = deployments.find((deployment: Data) => deployment.rolloutState === 'FAILED')
  const deploying = deployments.some((deployment: Data) => deployment.rolloutState === 'IN_PROGRESS')
  const failures = isSteady(service) ? [] : currentFailures(service, tasks)
  const level = runningCount ? 'warning' : 'error'
  if (failed) return health(level, `Deployment failed, ${running}`, [...failures, failed.rolloutStateReason])
  if (failures.length)
    return health(level, deploying ? `Deployment failing, ${running}` : running, failures, remedyFor(failures))
  const behindBalancer = targetsHealth(targets)
  if (needsAttention(behindBalancer)) return behindBalancer
  const current = tasks.filter(task => task.taskDefinitionArn === taskDefinition)
  const crashes = failedTasks(service, current, now - crashLoop.withinMs)
  if (crashes.length >= crashLoop.tasks)
    return health(level, `${crashes.length} tasks failed in the last 15 minutes, ${running}`, reasonsOf(crashes))
  const rollback = rollbackOf(service, now)
  if (rollback) {
    const cause = rollback.message.replace(/.*deployment failed/, 'The deployment failed')
    return health(level, `Deployment rolled back, ${running}`, [cause, ...reasonsOf(failedTasks(service, tasks))])
  }
  return health(isSteady(service) ? 'success' : 'in-progress', deploying ? `Deploying, ${running}` : running)
}
