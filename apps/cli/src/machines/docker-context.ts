/** Manages the Docker context that connects this machine to a cluster over ssh. */
import { nodeSocket } from '#libs/configuration';
import { describeError } from '#libs/model';
import { callEndpoint } from '../endpoint/call-endpoint.js';
import { readContext, writeContext, type DockerContext } from '../endpoint/docker-contexts.js';
import { describeManagers, managersIn } from '../endpoint/managers-of-context.js';
import { hasNoisyLogin } from '../ssh.js';
import { UserError } from '../user-error.js';
import { sshArgumentsOf } from './machine.js';

export interface ContextResult {
  /** Commands that the user can run to reach the cluster. */
  commands: string[];
  warnings: string[];
}

const answerWaitMs = 120_000;

/** Converts `root@10.0.1.11` to `ssh://root@10.0.1.11`. Strips the socket path from an ssh:// URL. */
export function sshUrlOf(host: string): string {
  if (host.startsWith('ssh://')) return host.replace(/^(ssh:\/\/[^/]*)\/.*/, '$1');
  return `ssh://${host.replace(/[^@]*:.*$/, '[$&]')}`;
}

/** Creates the context, or updates its list of managers. `managers`: ssh logins, the preferred one first. */
export async function provideContext(name: string, managers: readonly string[]): Promise<ContextResult> {
  if (managers[0] === 'localhost') return { commands: ['docker node ls'], warnings: [] };
  const urls = [...new Set(managers.filter((host) => host !== 'localhost').map(sshUrlOf))];
  const use = `docker context use ${name}`;
  const present = readContext(name);
  if (present !== undefined && urls.includes(sshUrlOf(present.host))) {
    save(present, present.host, urls);
    return { commands: [use], warnings: noiseWarnings(present.host) };
  }
  const found = await findUsableHost(urls);
  if ('failure' in found) {
    const warning = `Could not create Docker context "${name}": ${found.failure}`;
    return { commands: [`ssh ${managers[0]} enxame status`], warnings: [warning] };
  }
  const warnings = noiseWarnings(found.host);
  if (present === undefined) {
    save({ name, description: '' }, found.host, urls);
    return { commands: [use], warnings };
  }
  const taken = `Docker context "${name}" already points to ${present.host} and was not changed. Choose another name with --name.`;
  return { commands: [`export DOCKER_HOST=${found.host}`], warnings: [...warnings, taken] };
}

/**
 * Updates a context after a machine was removed, and returns what to tell the user. The context is never deleted: docker would
 * fall back to `default`, and the next deployment would go to this machine.
 */
export async function dropFromContext(
  name: string,
  isRemoved: (host: string) => boolean,
  manager: string | undefined,
): Promise<string[]> {
  const context = readContext(name);
  if (context?.host.startsWith('ssh://') !== true) return [];
  const listed = managersIn(context.description) ?? [];
  const others = listed.filter((host) => !isRemoved(host));
  if (!isRemoved(context.host)) {
    if (others.length < listed.length) save(context, context.host, others);
    return [];
  }
  const preferred = manager === undefined || manager === 'localhost' ? [] : [sshUrlOf(manager)];
  const urls = [...new Set([...preferred, ...others])];
  const found = await findUsableHost(urls);
  if ('failure' in found) {
    return [
      `Docker context "${name}" still points to the removed machine. Change the context with "docker context update", or delete the context with "docker context rm".`,
    ];
  }
  save(context, found.host, urls);
  return [`Docker context "${name}" now points to ${found.host}.`, ...noiseWarnings(found.host)];
}

function save(
  { name, description }: Pick<DockerContext, 'name' | 'description'>,
  host: string,
  managers: readonly string[],
): void {
  const isOurs = managersIn(description) !== undefined;
  writeContext({ name, host, description: isOurs ? describeManagers(managers) : description });
}

/**
 * Connects as the docker CLI will: as the login user, without sudo. If dockerd has the default socket, the URL must
 * include the path of Enxame's socket.
 */
async function findUsableHost(urls: readonly string[]): Promise<{ host: string } | { failure: string }> {
  const quietFirst = [...urls].sort((a, b) => Number(isNoisy(a)) - Number(isNoisy(b)));
  let failure: string | undefined;
  for (const host of quietFirst.flatMap((url) => [url, `${url}${nodeSocket}`])) {
    try {
      const { body } = await callEndpoint(
        { host },
        { method: 'GET', path: '/info', timeoutMs: answerWaitMs },
      );
      const info = JSON.parse(body) as { Runtimes?: object; Swarm?: { ControlAvailable?: boolean } };
      if ('enxame' in (info.Runtimes ?? {}) && info.Swarm?.ControlAvailable) return { host };
    } catch (error) {
      failure ??= error instanceof UserError ? error.message : describeError(error);
    }
  }
  return { failure: failure ?? 'the docker command cannot reach Enxame on any of the managers' };
}

const isNoisy = (url: string): boolean => hasNoisyLogin(sshArgumentsOf(url));

function noiseWarnings(url: string): string[] {
  if (!isNoisy(url)) return [];
  return [
    `A login script on ${url} prints text, which breaks the docker command over ssh. Change the script (usually ~/.bashrc) so that it prints only in interactive shells.`,
  ];
}
