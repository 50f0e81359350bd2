/**
 * A Docker context has one host. `enxame up` lists all of the cluster's managers in its description, where `docker
 * context ls` shows them too.
 */
import { readContext } from './docker-contexts.js';

const prefix = 'Enxame managers: ';

export const describeManagers = (hosts: readonly string[]): string => prefix + hosts.join(' ');

/** Returns undefined if the description was not written by Enxame. */
export function managersIn(description: string): string[] | undefined {
  if (description === '') return [];
  return description.startsWith(prefix)
    ? description.slice(prefix.length).split(' ').filter(Boolean)
    : undefined;
}

export function otherManagersOf(name: string): string[] {
  const context = readContext(name);
  return (managersIn(context?.description ?? '') ?? []).filter((host) => host !== context?.host);
}

/** Lines to append to an error; empty if no other manager is known. */
export function otherManagersHint(name: string | undefined): string {
  const others = name === undefined ? [] : otherManagersOf(name);
  if (others.length === 0) return '';
  const commands = others.map((host) => `\n  docker context update ${name} --docker host=${host}`);
  return `\nIf that manager is down, point the context at another manager:${commands.join('')}`;
}
