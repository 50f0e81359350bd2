/**
 * Converts the leader's own findings to and from their API format. A command keeps its node's address instead of an ssh
 * prefix, because the SSH login depends on the client.
 */
import type { Observations } from './facts.js';
import type { Identified } from './findings/finding.js';

export const observationsPath = '/enxame/v1/status/observations';

type Sent = Observations['findings'][number];

export function toObservation({ what, details = [], commands, ...rest }: Identified): Sent {
  return {
    ...rest,
    message: what,
    details,
    commands: commands.map((command) => (typeof command === 'string' ? { command } : command)),
  };
}

export function fromObservation({ message, commands, ...rest }: Sent): Identified {
  return {
    ...rest,
    what: message,
    commands: commands.map(({ command, address }) =>
      address === undefined ? command : { command, address },
    ),
  };
}
