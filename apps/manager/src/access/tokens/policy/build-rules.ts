/**
 * Decides which builds a deployer may run. Only the classic builder is allowed, because all its options are in the
 * query. Pure.
 */
import { confinedBuildParameter, type BuildConfinement, type ClusterView } from '#libs/model';
import { authorOf, forbidden, loginMark, type Access } from '../../../api/routing/index.js';
import { Ownership } from './ownership.js';

const harmless = (
  't dockerfile q nocache pull rm forcerm buildargs labels target platform extrahosts ' +
  'memory memswap cpushares cpuperiod cpuquota cpusetcpus cpusetmems shmsize'
).split(' ');
const allowedValues: Readonly<Record<string, readonly string[]>> = {
  version: ['1'],
  rules: ['buildkit'],
  networkmode: ['default', 'none'],
};
/** The values that clients send for an option that is not set. */
const unset = ['', '0', 'false', 'null', '[]', '{}'];

/** Returns the query to send to the agent. Throws `forbidden`. */
export function confinedBuildQuery(
  view: ClusterView,
  access: Access,
  sent: URLSearchParams,
): URLSearchParams {
  const query = new URLSearchParams();
  for (const [name, value] of sent) {
    if (
      harmless.includes(name) ||
      (Object.hasOwn(allowedValues, name) && allowedValues[name]?.includes(value))
    )
      query.append(name, value);
    else if (name === 'version' && value === '2')
      throw forbidden(
        access,
        'may not use BuildKit, which needs the admin role. Build with DOCKER_BUILDKIT=0',
      );
    else if (!unset.includes(value))
      throw forbidden(
        access,
        `may not set the build option "${name}" to the requested value: that needs the admin role`,
      );
  }
  const tags = query.getAll('t').filter((tag) => tag !== '');
  if (tags.length > 0) access.audit.object = `image ${tags.join(', ')}`;
  const ownership = new Ownership(view, access);
  for (const tag of tags) ownership.requireOwnImage(tag);
  // Drop the random ending of a login's token, so that the jobs of a pipeline share their cached layers.
  const name = access.token?.name ?? '';
  const confinement: BuildConfinement = {
    token: name.includes(loginMark) ? authorOf(access) + loginMark : name,
    scope: ownership.scope,
  };
  query.set(confinedBuildParameter, JSON.stringify(confinement));
  return query;
}
