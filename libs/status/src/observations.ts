/** How the leader's own findings travel through the API. A command keeps its node, because the SSH login is the reader's. */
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
