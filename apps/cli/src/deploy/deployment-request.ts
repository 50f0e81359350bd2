/** Converts a plan into the request that starts a deployment. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { ComposeError, imageNameOf, type Plan } from '#libs/compose';
import { forEachLimited } from '#libs/concurrency';
import { spawnSync } from 'node:child_process';
import type { RegistryLogins } from './registry-logins.js';
import { requestsAtOnce } from './stack-client.js';

type Request = Operations['createDeployment']['request']['body'];

/** The most secret and config data to send in the request, which is limited to 4 MiB and also holds the specs. */
const payloadBytesMax = 2 * 1024 * 1024;

export async function requestOf(
  api: ApiClient,
  plan: Plan,
  logins: RegistryLogins,
  prunes: boolean,
): Promise<Request> {
  const isLarge =
    plan.payloads.reduce((sum, { payload }) => sum + payload.spec.Data.length, 0) > payloadBytesMax;
  if (isLarge) await storeAhead(api, plan);
  const payloads = (kind: string) =>
    isLarge ? [] : plan.payloads.flatMap(({ payload }) => (payload.kind === kind ? { ...payload.spec } : []));
  const names = new Map(plan.services.map(({ service, spec }) => [service.key, spec.Name]));
  return {
    services: plan.services.map(({ service, spec }) => ({
      spec: { ...spec },
      after: service.after.map(({ key, isRequired }) => ({ service: names.get(key)!, required: isRequired })),
      registryAuth: logins.forImage(imageNameOf(spec))['x-registry-auth'],
    })),
    networks: plan.networks.map(({ spec }) => ({ ...spec, Scope: 'swarm' })),
    secrets: payloads('secret'),
    configs: payloads('config'),
    remove: (prunes ? plan.leftovers : []).map(({ kind, name, isInTheWay }) => ({
      kind,
      name,
      first: isInTheWay,
    })),
  };
}

/**
 * Stores the secrets and configs before the deployment starts. Running tasks keep their current content, so they are
 * not affected.
 */
async function storeAhead(api: ApiClient, { payloads }: Plan): Promise<void> {
  await forEachLimited(payloads, requestsAtOnce, async ({ payload: { kind, at, spec }, live }) => {
    const path = `/${kind}s/${live ? `${live.ID}/update` : 'create'}`;
    await api
      .json('POST', path, { query: { version: live?.Version.Index }, body: spec })
      .catch((error: unknown) => {
        if (!(error instanceof ApiError)) throw error;
        throw new ComposeError(at, `cannot store ${kind} ${spec.Name}: ${error.message}`);
      });
  });
}

/**
 * Returns the git commit, with `-dirty` if tracked files have uncommitted changes. Undefined outside a git repository,
 * or without git.
 */
export function commitOf(directory: string): string | undefined {
  const { status, stdout } = git(directory, 'describe', '--always', '--dirty', '--abbrev=40', '--exclude=*');
  return status === 0 ? stdout.trim() : undefined;
}

const git = (cwd: string, ...words: string[]) =>
  spawnSync('git', words, { cwd, encoding: 'utf8', timeout: 10_000 });

/** For two results of `commitOf`. True only if `own` is known not to contain `other`, which a shallow clone may hide. */
export function lacksCommit(directory: string, own: string | undefined, other: string | undefined): boolean {
  const [earlier, later] = [own, other].map((commit) => /^[0-9a-f]{7,}/.exec(commit ?? '')?.[0]);
  if (earlier === undefined || later === undefined || earlier === later) return false;
  if (git(directory, 'merge-base', '--is-ancestor', earlier, later).status === 0) return true;
  const isWhole = git(directory, 'rev-parse', '--is-shallow-repository').stdout?.trim() === 'false';
  return isWhole && git(directory, 'merge-base', '--is-ancestor', later, earlier).status !== 0;
}
