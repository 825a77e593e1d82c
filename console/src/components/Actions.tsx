import ButtonDropdown from '@cloudscape-design/components/button-dropdown'
import { importBlock } from '../code/terraform'
import { idOf, type Kind, labelOf, type Resource } from '../kinds/kind'
import { useAction } from './ActionDialog'

export const importOf = ({ kind, item, scope }: Resource) =>
  kind.terraform && importBlock(kind.terraform.type, kind.terraform.id?.(item, scope) ?? idOf(kind, item))

/** The menu of what can be done with a resource. */
export function Actions({ kind, resource, onRemoved }: { kind: Kind; resource?: Resource; onRemoved?(): void }) {
  const [dialog, open] = useAction()
  const actions = [...(kind.actions ?? []), ...(kind.remove ? [kind.remove] : [])]
  function start(index: number) {
    const action = actions[index]
    const removes = action === kind.remove
    open({
      service: kind.service,
      action,
      on: resource,
      terraform: kind.terraform && (() => importOf(resource!)!),
      warning: action.warning?.(resource!.item) ?? (removes ? 'Anything that uses it will stop working.' : undefined),
      onDone: removes || action.consumes ? onRemoved : undefined,
    })
  }
  return (
    actions.length > 0 && (
      <>
        <ButtonDropdown
          expandToViewport
          disabled={!resource}
          items={actions.map((action, i) => ({
            id: String(i),
            text: labelOf(action),
            disabled: resource && action.when?.(resource.item) === false,
          }))}
          onItemClick={({ detail }) => start(+detail.id)}
        >
          Actions
        </ButtonDropdown>
        {dialog}
      </>
    )
  )
}
