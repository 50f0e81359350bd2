import { EnxameError, keptCopySuffix, type ClusterView } from '#libs/model';
import type { Access } from '../../api/routing/index.js';
import { Ownership } from '../../access/tokens/policy/ownership.js';

/** The copies that Enxame keeps have longer names than users can choose. */
const validName = new RegExp(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,199}(${keptCopySuffix('\\d{1,17}')})?$`);

export function checkName(volume: string): string {
  if (validName.test(volume)) return volume;
  throw new EnxameError('invalid-argument', `${JSON.stringify(volume)} is not a valid volume name`);
}

/** A token may read and replace the data of exactly those volumes that it could mount in a service. */
export function requireVolumeAccess(view: ClusterView, access: Access, volume: string): void {
  checkName(volume);
  access.audit.object ??= `volume ${volume}`;
  if (access.role !== 'admin') new Ownership(view, access).requireVolumeUse(volume, '');
}
