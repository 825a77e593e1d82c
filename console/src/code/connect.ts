import type { Data } from '../data'
import { quote } from './cli'

/** How clients reach a database. The password is never part of it. */
export function databaseAccess({
  Endpoint,
  Engine,
  MasterUsername: user,
  DBName,
  MasterUserSecret,
}: Data): Record<string, string | undefined> {
  if (!Endpoint?.Address) return {}
  const { Address: host, Port: port } = Endpoint
  const postgres = Engine.includes('postgres')
  const name = DBName || (postgres ? 'postgres' : '')
  const address = `${user}@${host}:${port}/${name}`
  const secret = MasterUserSecret?.SecretArn
  return {
    Endpoint: `${host}:${port}`,
    'Connection string': postgres ? `postgresql://${address}?sslmode=require` : `mysql://${address}`,
    Client: postgres
      ? `psql ${quote(`postgresql://${address}?sslmode=verify-full&sslrootcert=ca.pem`)}`
      : `mariadb -h ${host} -P ${port} -u ${quote(user)} -p --ssl-ca=ca.pem --ssl-verify-server-cert ${name}`.trim(),
    Password:
      secret && `aws secretsmanager get-secret-value --secret-id ${quote(secret)} --query SecretString --output text`,
  }
}

/** A listener's label, and an address that meets a rule's host and path conditions. */
export function listenerAddress(name: string, { Protocol, Port }: Data, conditions: Data[] = []): [string, string] {
  const label = `${Protocol} ${Port}`
  if (!Protocol.startsWith('HTTP')) return [label, `${name}:${Port}`]
  function first(field: string, config: string): string | undefined {
    const condition = conditions.find(({ Field }) => Field === field)
    return (condition?.[config] ?? condition)?.Values?.[0]
  }
  const host = first('host-header', 'HostHeaderConfig') ?? name
  const port = ['HTTP 80', 'HTTPS 443'].includes(label) ? '' : `:${Port}`
  const path = first('path-pattern', 'PathPatternConfig')?.replace(/^\/|\*$/g, '') ?? ''
  return [label, `${Protocol.toLowerCase()}://${host}${port}/${path}`]
}
