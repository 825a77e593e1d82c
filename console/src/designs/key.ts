import { call } from '../aws/client'
import { optional } from '../aws/several'
import { plural, sentence } from '../format'
import { AuditEvents } from '../panels/AuditEvents'
import type { Design } from './design'

export const encryptionKey: Design = {
  async overview({ item, scope }) {
    const rotates = item.KeySpec === 'SYMMETRIC_DEFAULT' && item.Origin === 'AWS_KMS'
    const rotation = rotates ? await optional(call('kms', 'GetKeyRotationStatus', scope)) : undefined
    return {
      connect: { Alias: item.Alias, ARN: item.Arn },
      facts: {
        Key: {
          Description: item.Description,
          Type: item.KeySpec,
          Usage: sentence(item.KeyUsage.replace(/_(?=DECRYPT|VERIFY)/, '_AND_')),
          'Managed by': item.KeyManager === 'AWS' ? 'A service' : 'You',
          Created: item.CreationDate,
        },
        Rotation: {
          Automatic:
            rotation && (rotation.KeyRotationEnabled ? `Every ${plural(rotation.RotationPeriodInDays, 'day')}` : 'Off'),
          Next: rotation?.NextRotationDate,
        },
      },
    }
  },
  tabs: { Events: AuditEvents },
}
