/**
 * Suggests how to add a label to a service. In a stack the label must go into the Compose file, or the next deployment
 * removes it.
 */
import { shellWord, type Found } from './finding.js';

/** `when` describes the case in which to choose this fix over the others. */
export function addLabel(
  services: readonly { name: string; stack?: string | undefined }[],
  label: string,
  value: string,
  when?: string,
): Required<Pick<Found, 'commands' | 'details'>> {
  const updates = services
    .filter(({ stack }) => stack === undefined)
    .map(({ name }) => `docker service update --label-add ${shellWord(`${label}=${value}`)} ${name}`);
  const places = services.flatMap(({ name, stack }) =>
    stack === undefined
      ? []
      : `services.${name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name}.deploy.labels`,
  );
  const line = `${label}: ${JSON.stringify(value)}`;
  return {
    commands: updates.length === 0 ? [] : [updates.join(' && ') + (when ? `   # ${when}` : '')],
    details:
      places.length === 0
        ? []
        : [
            `Add this under ${places.join(' and ')} in the Compose file, and deploy again${when ? ` (${when})` : ''}: ${line}`,
          ],
  };
}
