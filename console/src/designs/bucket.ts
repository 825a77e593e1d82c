import { call } from '../aws/client'
import { optional } from '../aws/several'
import { notifiedBy } from '../kinds/related'
import { AuditEvents } from '../panels/AuditEvents'
import Objects from '../panels/Objects'
import type { Design } from './design'

export const bucket: Design = {
  async overview({ item, scope }) {
    const read = (op: string) => optional(call('s3', op, scope))
    const [versioning, access, notified] = await Promise.all([
      read('GetBucketVersioning'),
      read('GetPublicAccessBlock'),
      optional(notifiedBy(item)),
    ])
    const blocks = Object.values(access?.PublicAccessBlockConfiguration ?? {}).filter(Boolean)
    return {
      connect: { URI: `s3://${item.Name}`, Upload: `aws s3 cp FILE s3://${item.Name}/` },
      facts: {
        Settings: {
          Versioning: versioning && (versioning.Status ?? 'Off'),
          'Public access': blocks.length === 4 ? 'Blocked' : access && 'Not fully blocked',
          Notifies: notified,
          Created: item.CreationDate,
        },
      },
    }
  },
  parts: [Objects],
  tabs: { Events: AuditEvents },
}
