import FormField from '@cloudscape-design/components/form-field'
import Input from '@cloudscape-design/components/input'
import Textarea from '@cloudscape-design/components/textarea'
import { Choice } from '../components/Choice'
import type { Context, Question } from './job'

interface Props {
  question: Question
  context: Context
  value: string
  fault?: string
  onChange(value: string): void
}

function Control({ question: { options, type }, context, value, onChange }: Props) {
  if (options) {
    const labels = new Map(options(context).map(option => [option.value, option.label]))
    return (
      <Choice values={[...labels.keys()]} describe={option => labels.get(option)!} value={value} onChange={onChange} />
    )
  }
  if (type !== 'lines')
    return (
      <Input
        type={type}
        spellcheck={false}
        autoComplete={false}
        value={value}
        onChange={({ detail }) => onChange(detail.value)}
      />
    )
  return (
    <div className="source">
      <Textarea
        rows={Math.min(20, value.split('\n').length + 1)}
        spellcheck={false}
        value={value}
        onChange={({ detail }) => onChange(detail.value)}
      />
    </div>
  )
}

export function QuestionField(props: Props) {
  const { label, help, optional, options, ifNone, type } = props.question
  return (
    <div className={type === 'number' ? 'half' : undefined}>
      <FormField
        stretch
        label={label}
        errorText={ifNone && !options!(props.context).length ? ifNone : props.fault}
        constraintText={optional && !options ? `Optional. ${help ?? ''}` : help}
      >
        <Control {...props} />
      </FormField>
    </div>
  )
}
