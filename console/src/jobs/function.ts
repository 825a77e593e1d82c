import { quote } from '../code/cli'
import { checksumOf, zip } from '../zip'
import { type Job, resultOf, type Values } from './job'
import {
  applicationQuestion,
  between,
  choices,
  environmentQuestion,
  nameQuestion,
  serviceRole,
  tagMap,
  variablesIn,
} from './parts'

const python = {
  file: 'index.py',
  code: 'def handler(event, context):\n    print(event)\n    return {"hello": "world"}\n',
}
const node = {
  file: 'index.mjs',
  code: "export async function handler(event) {\n  console.log(event)\n  return { hello: 'world' }\n}\n",
}
const languageOf = ({ runtime }: Values) => (runtime.startsWith('python') ? python : node)

function checkVariableNames(text: string) {
  const invalid = variablesIn(text).find(({ name }) => !/^[a-z]\w+$/i.test(name))
  return invalid && `${invalid.name}: a name starts with a letter and has at least two characters.`
}

export const createFunction: Job = {
  key: 'function',
  title: 'Create a function',
  description: 'Python or Node.js code that runs on demand.',
  kind: 'functions',
  needs: [],
  questions: [
    nameQuestion,
    {
      name: 'runtime',
      label: 'Runtime',
      options: choices({
        'python3.13': 'Python 3.13',
        'python3.14': 'Python 3.14',
        'python3.15': 'Python 3.15',
        'nodejs22.x': 'Node.js 22',
        'nodejs24.x': 'Node.js 24',
        'nodejs26.x': 'Node.js 26',
      }),
    },
    {
      name: 'code',
      label: 'Code',
      type: 'lines',
      initial: values => languageOf(values).code,
      help: 'Lambda calls "handler".',
    },
    { name: 'memory', label: 'Memory in MiB', type: 'number', initial: '128', check: between(128, 10_240) },
    { name: 'timeout', label: 'Timeout in seconds', type: 'number', initial: '30', check: between(1, 900) },
    { ...environmentQuestion, check: text => environmentQuestion.check!(text) ?? checkVariableNames(text) },
    applicationQuestion,
  ],
  plan(values) {
    const { name, code } = values
    const { file } = languageOf(values)
    const ZipFile = zip(file, code)
    // The checksum keeps the script from overwriting another archive, and tells Terraform when the code changes.
    const archive = `${name}-${checksumOf(ZipFile)}.zip`
    const variables = variablesIn(values.environment).map(({ name, value }) => [name, value])
    return [
      ...serviceRole(`${name}-function`, 'lambda', 'AWSLambdaBasicExecutionRole', values),
      {
        id: 'lambda',
        title: `Function ${name}`,
        service: 'lambda',
        op: 'CreateFunction',
        input: {
          FunctionName: name,
          Runtime: values.runtime,
          Handler: 'index.handler',
          Role: resultOf('role'),
          MemorySize: +values.memory,
          Timeout: +values.timeout,
          Environment: variables.length ? { Variables: Object.fromEntries(variables) } : undefined,
          Tags: tagMap(values),
        },
        wire: { Code: { ZipFile } },
        prepare: {
          command: [
            'code=$(mktemp -d)', // the current directory may have the user's own file of this name
            `printf %s ${quote(code)} > "$code/${file}"`,
            `python3 -m zipfile -c ${archive} "$code/${file}"`,
          ].join('\n'),
          flag: `--zip-file fileb://${archive}`,
        },
        result: ['FunctionArn', 'arn'],
        terraform: {
          type: 'aws_lambda_function',
          args: 'FunctionName Runtime Handler Role MemorySize Timeout environment.variables=Environment.Variables',
          extra: { filename: `"${archive}"` },
        },
      },
    ]
  },
  opens: 'lambda',
}
