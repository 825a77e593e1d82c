import { call } from '../aws/client'
import type { Data } from '../data'
import type { Action, Kind } from './kind'

const template = ['Template=TemplateBody', 'Parameters', 'Capabilities']

/** DescribeStacks masks NoEcho parameters. They keep their values unless the user replaces the mask. */
const mask = '****'
const givenParameter = ({ ParameterKey, ParameterValue, UsePreviousValue }: Data) =>
  ParameterValue === mask || UsePreviousValue
    ? { ParameterKey, UsePreviousValue: true }
    : { ParameterKey, ParameterValue }

const update: Action = {
  op: 'UpdateStack',
  fields: template,
  from: ['GetTemplate'],
  initial: ({ Parameters, Capabilities }) => ({ Parameters, Capabilities }),
  finish: values => ({ ...values, Parameters: values.Parameters?.map(givenParameter) }),
}

const changeSets: Kind = {
  key: 'change-sets',
  title: 'Change sets',
  service: 'cloudformation',
  id: 'ChangeSetName',
  list: { op: 'ListChangeSets', items: 'Summaries' },
  columns: ['Status', 'Reason=StatusReason', 'Created=CreationTime'],
  create: { ...update, op: 'CreateChangeSet', fields: ['Name=ChangeSetName', ...template] },
  actions: [{ op: 'ExecuteChangeSet', consumes: true }],
  remove: { op: 'DeleteChangeSet' },
}

export const stacks: Kind = {
  key: 'stacks',
  title: 'Stacks',
  service: 'cloudformation',
  id: 'StackId',
  name: 'StackName',
  list: { op: 'DescribeStacks', items: 'Stacks' },
  find: async StackName => (await call('cloudformation', 'DescribeStacks', { StackName })).Stacks[0],
  columns: ['Status=StackStatus', ['Changed', stack => stack.LastUpdatedTime ?? stack.CreationTime], 'Description'],
  // An update from the processed template would lose the user's transforms.
  scope: ({ StackId }) => ({ StackName: StackId, TemplateStage: 'Original' }),
  create: { op: 'CreateStack', fields: ['Name=StackName', ...template] },
  actions: [
    update,
    { op: 'CancelUpdateStack', label: 'Cancel update' },
    { op: 'ContinueUpdateRollback', label: 'Continue rollback', fields: ['ResourcesToSkip'] },
    { op: 'DetectStackDrift', label: 'Detect drift' },
    { op: 'UpdateTerminationProtection', label: 'Set termination protection' },
  ],
  remove: {
    op: 'DeleteStack',
    warning: () => "This deletes the stack's resources and their data, unless the template retains them.",
  },
  children: [changeSets],
  views: { Template: 'GetTemplate' },
  terraform: {
    type: 'aws_cloudformation_stack',
    args: 'name=StackName TemplateBody Capabilities',
    id: stack => stack.StackName,
  },
}
