/**
 * User namespace settings for containers: the node's `usernsRemap`, which is like dockerd's `--userns-remap`, and
 * `usernsPool`.
 */
import type { NodeConfig } from '#libs/model';
import {
  checkedRange,
  subordinateIds,
  type ContainerRuntimeOptions,
  type UserNamespace,
} from '#libs/runtime';
import { readFileSync } from 'node:fs';

const defaultUser = 'dockremap';

/** The default pool is that of the user `containers`, which podman uses for the same purpose. */
export function usersOfNode(
  config: Pick<NodeConfig, 'usernsRemap' | 'usernsPool'>,
  read = readText,
): Pick<ContainerRuntimeOptions, 'userNamespace' | 'userPool'> {
  const { usernsRemap: remap, usernsPool: pool } = config;
  const isPoolThere = ['/etc/subuid', '/etc/subgid'].every((file) => /^containers:/m.test(read(file)));
  return {
    ...(remap === undefined
      ? {}
      : { userNamespace: remap === 'auto' ? 'own' : usersOfContainers(remap, read) }),
    ...(pool === undefined && !isPoolThere
      ? {}
      : { userPool: usersOfContainers(pool ?? 'containers', read) }),
  };
}

/**
 * Parses a remap setting. `default`, `user` and `user:group` (names or numbers) select ranges from /etc/subuid and
 * /etc/subgid. `300000-365535` gives the IDs directly. Throws `failed-precondition`.
 */
export function usersOfContainers(remap: string, read = readText): UserNamespace {
  const [, first, last] = /^(\d+)-(\d+)$/.exec(remap) ?? [];
  if (first !== undefined && last !== undefined) {
    const range = { first: Number(first), count: Number(last) - Number(first) + 1 };
    return { uids: [checkedRange(range, remap)], gids: [checkedRange(range, remap)] };
  }
  const [user = '', group = user] = (remap === 'default' ? defaultUser : remap).split(':');
  return {
    uids: rangesOf({ file: '/etc/subuid', accounts: '/etc/passwd', wanted: user }, read),
    gids: rangesOf({ file: '/etc/subgid', accounts: '/etc/group', wanted: group }, read),
  };
}

function rangesOf(
  from: { file: string; accounts: string; wanted: string },
  read: (file: string) => string,
): UserNamespace['uids'] {
  // The file may use the name where the option uses the number, or vice versa.
  const account = read(from.accounts)
    .split('\n')
    .map((line) => line.split(':'))
    .find(([name, , id]) => name === from.wanted || id === from.wanted);
  const names = new Set([from.wanted, account?.[0] ?? '', account?.[2] ?? '']);
  names.delete('');
  return subordinateIds(read(from.file), { file: from.file, names: [...names] });
}

function readText(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
