// A Job turns a short form into a plan of calls. The same plan is run, and shown as a script and as Terraform.
import type { Terraform } from '../code/terraform'
import type { Data } from '../data'

export type Values = Record<string, string>

export interface Option {
  value: string
  label: string
}

/** What a plan needs to know of the account. */
export interface Context {
  region: string
  /** The records of the kinds that the job needs, by key. */
  lists: Record<string, Data[]>
}

export interface Question {
  name: string
  label: string
  help?: string
  optional?: boolean
  /** It is folded away under "More settings". */
  advanced?: boolean
  type?: 'number' | 'lines'
  /** The value until the user gives one. By default it is the first option. */
  initial?: string | ((values: Values) => string)
  options?: (context: Context) => Option[]
  /** What to do if there are no options. */
  ifNone?: string
  /** Returns what is wrong with a value. */
  check?: (value: string) => string | undefined
}

export interface Step {
  /** Names the step's result: in later inputs, as a shell variable, and in Terraform. */
  id: string
  title: string
  service: string
  op: string
  input: Data
  /** Reverses the step, by default with the step's input. Every step but the last needs one. */
  undo?: { op: string; input?: Data }
  /** Finds a resource of the same name, if op would return it or fail obscurely. A rollback must not delete it. */
  lookup?: { op: string; input: Data; found(output: Data): boolean }
  /** Where the result is in the output, and in Terraform's resource. */
  result?: [path: string, attribute: string]
  terraform: Terraform
  /** Members that only the console's own call has, because the CLI and Terraform take them in another way. */
  wire?: Data
  /** A shell command that the CLI and Terraform need first, and the flag by which the CLI uses its outcome. */
  prepare?: { command: string; flag: string }
}

export interface Job {
  key: string
  title: string
  description: string
  /** The key of the kind whose list offers the job. */
  kind: string
  needs: string[]
  questions: Question[]
  /** Throws an error that says what to change if the values do not fit the account. */
  plan(values: Values, context: Context): Step[]
  /** The step whose result has the page to open at the end. */
  opens: string
}

/** Stands for the result of an earlier step. The delimiter is no character of any text. */
export const resultOf = (id: string) => `\uFDD0${id}\uFDD0`

export const replaceResults = (text: string, replace: (id: string) => string) =>
  text.replace(/\uFDD0(\w+)\uFDD0/g, (_, id) => replace(id))

/** Fills in the values that the user has not given. */
export function withDefaults({ questions }: Job, given: Values, context: Context) {
  const values: Values = {}
  for (const { name, initial, options } of questions)
    values[name] =
      given[name] ?? (typeof initial === 'function' ? initial(values) : initial) ?? options?.(context)[0]?.value ?? ''
  return values
}

export function faultOf({ optional, check }: Question, value: string) {
  if (value.trim()) return check?.(value)
  return optional ? undefined : 'This is required.'
}
