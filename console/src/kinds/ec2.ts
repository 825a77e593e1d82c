import type { Data } from '../data'
import type { Action, Kind } from './kind'
import { keyed, tagging } from './tagging'

export const nameTag = (item: Data): string | undefined =>
  (item.Tags ?? item.TagSet)?.find((tag: Data) => tag.Key === 'Name')?.Value

export const filter = (Name: string, value: string) => ({ Filters: [{ Name, Values: [value] }] })

type Particulars = Partial<Kind> & Pick<Kind, 'key' | 'title' | 'columns'> & { id?: string }

/** Fills in what follows from EC2's name for a resource, such as "Vpc". */
export function ec2Kind(noun: string, { id = `${noun}Id`, ...kind }: Particulars): Kind {
  return {
    service: 'ec2',
    id,
    name: nameTag,
    list: { op: `Describe${noun}s`, items: `${noun}s` },
    suggest: [new RegExp(`^(Peer)?${id}s?$`, 'i')],
    remove: { op: `Delete${noun}` },
    tags: tagging({
      path: noun === 'NetworkInterface' ? 'TagSet' : 'Tags',
      add: 'CreateTags',
      remove: 'DeleteTags',
      removed: keyed,
    }),
    ...kind,
    // A phone has room for one column beside the name, which may be the ID already.
    columns: kind.columns.toSpliced(1, 0, `ID=${id}`),
    scope: item => ({ [id]: item[id], [`${id}s`]: [item[id]], Resources: [item[id]], ...kind.scope?.(item) }),
  }
}

/** An operation that creates a resource, with a field for its Name tag. */
export function named(op: string, ResourceType: string, fields: string[], initial?: object): Action {
  return {
    op,
    fields: ['Name=TagSpecifications.0.Tags.0.Value', ...fields],
    initial: { TagSpecifications: [{ ResourceType, Tags: [{ Key: 'Name' }] }], ...initial },
    finish(input) {
      const [first, ...others] = input.TagSpecifications ?? []
      const Tags = first?.Tags?.filter((tag: Data) => tag.Key !== 'Name' || tag.Value)
      return { ...input, TagSpecifications: Tags?.length ? [{ ...first, Tags }, ...others] : others }
    },
  }
}

/** The call replaces all groups, so the form starts with the current ones, which are in the given member. */
export const setSecurityGroups = (op: string, member: string): Action => ({
  op,
  label: 'Set security groups',
  fields: ['Security groups=Groups'],
  initial: item => ({ Groups: item[member]?.map((group: Data) => group.GroupId) }),
})
