/** Explains why a canary or blue-green rollout is not progressing. */
import type { RolloutWait } from '#libs/model';
import { cause, suggest } from './cause.js';
import type { CauseDto } from './why.dto.js';

export function rolloutWaitCause(name: string, { awaits, figures }: RolloutWait): CauseDto {
  const promote = suggest('Accept the new version', `enxame rollout promote ${name}`);
  const abort = suggest('Return to the old version', `enxame rollout abort ${name}`);
  const details = [figures];
  if (awaits === 'promotion')
    return cause('rollout', 'The update is waiting for you to promote it.', {
      details,
      suggestions: [promote, abort],
    });
  return cause(
    'rollout',
    'The update is waiting: the new version has errors or hangs, and there is no verdict on it yet.',
    {
      details,
      suggestions: [
        suggest('Look for the cause of the errors', `enxame logs ${name} --tail 20`),
        suggest('Send more requests: the update continues or rolls back once the versions can be compared'),
        abort,
        promote,
      ],
    },
  );
}
