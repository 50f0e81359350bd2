/** Checks that the cluster can still get the images that an undo returns to. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { forEachLimited } from '#libs/concurrency';
import { countCopies } from '../deploy/built-copies.js';
import { requestsAtOnce } from '../deploy/stack-client.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';

type Needed = NonNullable<Operations['planStackUndo']['response']['images']>;

/** Returns warnings. Throws if the undo would stop what serves for a version that cannot start. */
export async function checkImages(api: ApiClient, stack: string, needed: Needed = []): Promise<string[]> {
  const errors = new Map<string, string>();
  const warnings = new Set<string>();
  await forEachLimited([...new Set(needed.map(({ image }) => image))], requestsAtOnce, async (image) => {
    const { copies, isForbidden } = await retryDuringOutage(() => countCopies(api, image));
    // An operator may undo, but may not look at images.
    if (isForbidden) warnings.add('this token may not check that the earlier images still exist');
    if (isForbidden || copies > 0) return;
    try {
      await api.json('GET', `/distribution/${image}/json`);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      errors.set(image, error.message);
    }
  });
  const missing = needed.filter(({ image }) => errors.has(image));
  if (missing.length === 0) return [...warnings];
  const facts = missing.map(
    ({ service, image }) =>
      `service ${service} needs the image ${image}, which no connected node has and which cannot be pulled: ${errors.get(image)}`,
  );
  const advice = `Load or push the image again, or choose another deployment with --to (see "enxame stack history ${stack}")`;
  if (missing.some(({ stopsFirst }) => stopsFirst))
    throw new UserError([...facts, `Nothing was changed. ${advice}`].join('\n'));
  return [
    ...warnings,
    ...facts,
    `the undo will probably fail, and take back only the other services. ${advice}`,
  ];
}
