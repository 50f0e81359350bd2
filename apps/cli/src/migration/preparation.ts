/**
 * Creates the plan's objects in Enxame without starting them, while dockerd's containers keep running. Every step is
 * idempotent.
 */
import { join } from 'node:path';
import { waitFor } from '../dev/engine-client.js';
import { UserError } from '../user-error.js';
import type { Engine } from './engine.js';
import type { Image, Kind, OldEngine, Volume } from './facts.js';
import { tagsOf } from './image-names.js';
import type { MigrationPlan } from './plan.js';
import type { SecretValue } from './secret-values.js';
import { atRest, withIds } from './service-spec.js';
import { changeService, type Workload } from './switch-over.js';
import { copyAll, type VolumeCopy } from './volume-copy.js';

export interface Preparation {
  from: Engine;
  to: Engine;
  old: OldEngine;
  plan: MigrationPlan;
  secrets: ReadonlyMap<string, SecretValue>;
  /** The directory that holds the state of the volume copies. */
  folder: string;
}

const clusterWaitMs = 60_000;

export async function prepare(preparation: Preparation, taken: Record<Kind, string[]>): Promise<void> {
  const { to, plan, secrets } = preparation;
  if (plan.cluster !== undefined) {
    await beginCluster(to, plan.cluster);
    console.log('Created an Enxame cluster');
  }
  await labelNode(preparation);
  const isMissing = (kind: Kind, name: string): boolean => !taken[kind].includes(name);
  for (const { Name, Options, Labels } of plan.volumes.filter((one) => isMissing('volumes', one.Name)))
    await to.post('/volumes/create', { Name, DriverOpts: Options ?? {}, Labels: Labels ?? {} });
  for (const body of plan.networks.filter((one) => isMissing('networks', one.Name)))
    await to.post('/networks/create', body);
  for (const { Spec } of plan.configs.filter((one) => isMissing('configs', one.Spec.Name)))
    await to.post('/configs/create', Spec);
  for (const { Spec } of plan.secrets.filter((one) => isMissing('secrets', one.Spec.Name)))
    await to.post('/secrets/create', { ...Spec, Data: secrets.get(Spec.Name)!.value.toString('base64') });
  const ids = await newIds(preparation);
  for (const { Spec } of plan.services) {
    const spec = atRest(withIds(Spec, ids));
    await explainingRefusal(Spec.Name, () =>
      isMissing('services', Spec.Name) ? to.post('/services/create', spec) : changeService(to, spec),
    );
  }
  await bringImages(preparation);
  for (const { name, body } of plan.containers) {
    if (!isMissing('containers', name)) await to.call('DELETE', `/containers/${name}?force=1`);
    await explainingRefusal(name, () => to.post(`/containers/create?name=${encodeURIComponent(name)}`, body));
  }
  for (const copy of await volumeCopies(preparation)) {
    await copyAll(copy);
    console.log(`${copy.name}: copied`);
  }
}

/** If `make` is rejected, adds the object's name to the error, and the option that excludes the object. */
async function explainingRefusal(name: string, make: () => Promise<unknown>): Promise<void> {
  try {
    await make();
  } catch (error) {
    if (!(error instanceof UserError)) throw error;
    throw new UserError(`cannot migrate ${name}: ${error.message}\nTo skip it: --except ${name}`, {
      cause: error,
    });
  }
}

async function beginCluster(engine: Engine, ports: NonNullable<MigrationPlan['cluster']>): Promise<void> {
  try {
    await engine.post('/swarm/init', {
      ListenAddr: `0.0.0.0:${ports.port}`,
      DataPathPort: ports.dataPathPort,
      SubnetSize: 24,
    });
  } catch (error) {
    // A slow `swarm init` fails the request, but continues in the background.
    const { Swarm } = await engine.get<{ Swarm: { LocalNodeState: string } }>('/info');
    if (!['pending', 'active'].includes(Swarm.LocalNodeState)) throw error;
  }
  await waitFor('the cluster', clusterWaitMs, async () => {
    const nodes = await engine.tryGet<{ Status: { State: string } }[]>('/nodes');
    return nodes?.every(({ Status }) => Status.State === 'ready') ? true : undefined;
  });
}

/** Copies the Swarm node's labels, because services' constraints may refer to them. */
async function labelNode({ to, old }: Preparation): Promise<void> {
  if (Object.keys(old.swarm?.labels ?? {}).length === 0) return;
  const { Swarm } = await to.get<{ Swarm: { NodeID: string } }>('/info');
  const { Spec, Version } = await to.get<{
    Spec: { Labels?: Record<string, string> };
    Version: { Index: number };
  }>(`/nodes/${Swarm.NodeID}`);
  const Labels = { ...old.swarm!.labels, ...Spec.Labels };
  await to.post(`/nodes/${Swarm.NodeID}/update?version=${Version.Index}`, { ...Spec, Labels });
}

/** Maps dockerd's IDs of networks, configs, secrets and the node to Enxame's. */
async function newIds({ to, old, plan }: Preparation): Promise<Map<string, string>> {
  const ids = new Map<string, string>();
  if (plan.services.length === 0) return ids;
  const networks = await to.get<{ Id: string; Name: string }[]>('/networks');
  for (const { Id, Name, Scope } of old.networks)
    ids.set(Id, Scope === 'swarm' ? (networks.find((one) => one.Name === Name)?.Id ?? Name) : Name);
  for (const kind of ['configs', 'secrets'] as const) {
    const made = await to.get<{ ID: string; Spec: { Name: string } }[]>(`/${kind}`);
    for (const { ID, Spec } of old[kind])
      ids.set(ID, made.find((one) => one.Spec.Name === Spec.Name)?.ID ?? ID);
  }
  const { Swarm } = await to.get<{ Swarm: { NodeID: string } }>('/info');
  return old.swarm === undefined ? ids : ids.set(old.swarm.nodeId, Swarm.NodeID);
}

/** Images that Enxame already has are not sent again. */
async function bringImages({ from, to, plan }: Preparation): Promise<void> {
  const list = (): Promise<Pick<Image, 'Id' | 'RepoTags'>[]> => to.get('/images/json');
  let there = await list();
  const has = (id: string, tag?: string): boolean =>
    there.some(({ Id, RepoTags }) => Id === id && (tag === undefined || tagsOf(RepoTags).includes(tag)));
  const tags = plan.images.flatMap(({ Id, RepoTags }) => tagsOf(RepoTags).filter((tag) => !has(Id, tag)));
  if (tags.length > 0) {
    await from.sendImages(tags, to);
    console.log(`${tags.join(', ')}: copied`);
  }
  there = await list();
  for (const { id, name } of plan.imageNames) {
    const said = has(id) ? id : await from.sendImages([id], to);
    const [loaded = id] = /sha256:[0-9a-f]{64}/.exec(said) ?? [];
    const [, repository = name, tag = ''] = /^(.*):([^:/]+)$/.exec(name) ?? [];
    await to.post(
      `/images/${loaded}/tag?repo=${encodeURIComponent(repository)}&tag=${encodeURIComponent(tag)}`,
    );
    console.log(`${name}: copied`);
  }
}

export async function volumeCopies({ to, plan, folder }: Preparation): Promise<VolumeCopy[]> {
  return Promise.all(
    plan.volumes
      .filter(({ isCopied }) => isCopied)
      .map(async ({ Name, Mountpoint }) => ({
        name: Name,
        from: Mountpoint,
        to: (await to.get<Volume>(`/volumes/${Name}`)).Mountpoint,
        stateFile: join(folder, `${Name}.copied`),
      })),
  );
}

/** Returns the containers and services that Enxame takes over. */
export async function newWorkload(preparation: Preparation): Promise<Workload> {
  const ids = await newIds(preparation);
  const { plan } = preparation;
  return {
    containers: plan.containers,
    services: plan.services.map(({ Spec }) => ({
      name: Spec.Name,
      spec: withIds(Spec, ids),
    })),
  };
}
