import { isNotFound } from '../aws/several'
import { type Data, get } from '../data'
import { ApiError } from '../session'
import { replaceResults, type Step, type Values } from './job'

type Call = (service: string, op: string, input: Data) => Promise<Data>

/** A deleted load balancer takes a while to release its security group. */
const inUse = { code: /DependencyViolation|ResourceInUse/, pauseMs: 2000, attempts: 30 }

/** After any other error, such as a lost response, the call may have taken effect. */
const isRejection = (error: unknown) => error instanceof ApiError && error.status >= 400 && error.status < 500

/**
 * Runs plans. If a step is rejected, it undoes the earlier ones. If a step's outcome is unknown, it keeps them,
 * because the step's resource may exist and need them. The next run then continues from there.
 */
export class Runner {
  private readonly finished: { step: Step; request?: string; result: string }[] = []
  /** The request that may have taken effect. With the same token, a retry creates nothing twice. */
  private unconfirmed?: { title: string; request: string; token: string }

  constructor(
    private readonly call: Call,
    private readonly onProgress: (results: Values) => void = () => {},
  ) {}

  /** The titles of the steps that have succeeded and have not been undone. */
  created = (): string[] => this.finished.map(({ step }) => step.title)

  /** The title of the step whose outcome is unknown. */
  uncertain = (): string | undefined => this.unconfirmed?.title

  /** Returns the steps' results. */
  async run(steps: Step[]): Promise<Values> {
    this.onProgress(this.results())
    for (const [i, step] of steps.entries()) {
      const request = step.op + JSON.stringify(this.resolve(step.input))
      if (this.finished[i]?.request === request) continue
      if (this.unconfirmed && this.unconfirmed.request !== request)
        throw new Error(`${this.unconfirmed.title} may exist with the earlier settings. Restore those to continue.`)
      // If the user has changed the plan, the rest of the old plan must not stay beside the new one.
      await this.undoAfter(i)
      try {
        await this.create(step, request)
      } catch (error) {
        // The step's error matters more than the rollback's. created() reports what is left.
        if (!this.unconfirmed) await this.rollBack().catch(() => {})
        throw error
      }
    }
    return this.results()
  }

  /** Undoes all finished steps. If a step's outcome is unknown, only the user can decide to do that. */
  rollBack(): Promise<void> {
    this.unconfirmed = undefined
    return this.undoAfter(0)
  }

  private async undoAfter(keep: number) {
    while (this.finished.length > keep) {
      const last = this.finished.at(-1)!
      await this.undo(last.step).catch(error => {
        if (!isRejection(error)) last.request = undefined // it may be gone, so the next run must not skip it
        throw error
      })
      this.finished.pop()
      this.onProgress(this.results())
    }
  }

  private results = (): Values => Object.fromEntries(this.finished.map(({ step, result }) => [step.id, result]))

  private resolve = (input: Data): Data => JSON.parse(replaceResults(JSON.stringify(input), id => this.results()[id]))

  private async create(step: Step, request: string) {
    const { service, op, input, wire, result } = step
    const earlierToken = this.unconfirmed?.token
    if (!earlierToken && (await this.exists(step)))
      throw new Error(`${step.title} already exists. Choose another name.`)
    const token = earlierToken ?? crypto.randomUUID()
    const members = { ...this.resolve(input), ...wire, ClientToken: token, clientToken: token }
    const output = await this.call(service, op, members).catch(error => {
      if (earlierToken && /Duplicate|AlreadyExists|Conflict/.test(error.code))
        error.message += ' The attempt without a response probably created it.'
      if (!isRejection(error)) this.unconfirmed = { title: step.title, request, token }
      throw error
    })
    this.unconfirmed = undefined
    this.finished.push({ step, request, result: result ? get(output, result[0]) : '' })
    this.onProgress(this.results())
  }

  private async exists({ service, lookup }: Step): Promise<boolean> {
    if (!lookup) return false
    return this.call(service, lookup.op, lookup.input).then(lookup.found, error =>
      isNotFound(error) ? false : Promise.reject(error),
    )
  }

  private async undo({ service, input, undo }: Step) {
    if (!undo) throw new Error('A finished plan cannot be undone.')
    for (let attempt = 1; ; attempt++) {
      try {
        await this.call(service, undo.op, this.resolve(undo.input ?? input))
        return
      } catch (error) {
        if (isNotFound(error)) return
        if (attempt === inUse.attempts || !inUse.code.test((error as ApiError).code)) throw error
      }
      await new Promise(resolve => setTimeout(resolve, inUse.pauseMs))
    }
  }
}
