/**
 * `--userns`: `host`, or podman's `auto`. The docker CLI accepts only `host`, so its users write `--security-opt
 * userns=auto` instead.
 */
import { invalidArgument } from '#libs/model';
import type { ContainerNamespaces, IdMapping } from '#libs/runtime';
import type { HostConfigDto } from './create-body.dto.js';

const securityOption = 'userns=';
const idsMax = 2 ** 32 - 2;

export function usersAsked({ UsernsMode, SecurityOpt }: HostConfigDto): ContainerNamespaces['user'] {
  const option = SecurityOpt?.find((text) => text.startsWith(securityOption));
  const fromOption = option?.slice(securityOption.length);
  if (UsernsMode && fromOption !== undefined && UsernsMode !== fromOption)
    throw invalidArgument(
      `conflicting options: user namespace mode ${UsernsMode} and --security-opt ${option}`,
    );
  const mode = UsernsMode || fromOption;
  if (mode === undefined || mode === '') return undefined;
  if (mode === 'host') return 'host';
  if (mode === 'auto') return {};
  if (!mode.startsWith('auto:')) throw invalidArgument(`invalid user namespace mode: ${mode}`);
  const users = { uids: [] as IdMapping[], gids: [] as IdMapping[] };
  let count: number | undefined;
  for (const option of mode.slice('auto:'.length).split(',')) {
    const [name, value = ''] = option.split('=', 2);
    if (name === 'size') count = numbersOf(option, value, 1)[0];
    else if (name === 'uidmapping') users.uids.push(mappingOf(option, value));
    else if (name === 'gidmapping') users.gids.push(mappingOf(option, value));
    else
      throw invalidArgument(`invalid user namespace option: ${option} (use size, uidmapping or gidmapping)`);
  }
  return { ...users, ...(count === undefined ? {} : { count }) };
}

/** `CONTAINER_ID:NODE_ID:COUNT`. */
function mappingOf(option: string, value: string): IdMapping {
  const [inside = 0, outside = 0, count = 0] = numbersOf(option, value, 3);
  return { inside, outside, count };
}

function numbersOf(option: string, value: string, length: number): number[] {
  const numbers = value.split(':').map((text) => (/^\d{1,10}$/.test(text) ? Number(text) : Infinity));
  const isGood = numbers.length === length && numbers.every((number) => number <= idsMax);
  if (!isGood || numbers.at(-1) === 0)
    throw invalidArgument(
      `invalid user namespace option: ${option} (use size=COUNT, uidmapping=MAP or gidmapping=MAP, where MAP is CONTAINER_ID:HOST_ID:COUNT and COUNT is at least 1)`,
    );
  return numbers;
}
