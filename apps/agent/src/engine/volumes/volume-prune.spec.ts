import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import type { NodeId } from '#libs/model';
import type { LocalVolume } from '#libs/runtime';
import { expect } from 'chai';
import { volumeRoutes, type VolumeRouteDependencies } from './volume-routes.js';

/** Resolves with the names that were removed, followed by the error if there was one. */
async function pruneAll(needed: string[] | undefined, filters = '{"all":["true"]}'): Promise<string[]> {
  const base = { source: '', labels: {}, createdAtMs: -1, anonymous: false };
  const all: LocalVolume[] = [
    { ...base, name: 'plain' },
    { ...base, name: 'needed' },
    { ...base, name: '3f2a', anonymous: true },
    ...['replaced', 'snapshot', 'diverged', 'standby'].map((kind) => ({
      ...base,
      name: `db-${kind}-20260102030405678`,
    })),
    { ...base, name: 'moved', notes: { movedTo: 'node-2' as NodeId } },
    { ...base, name: 'cloud-disk', driver: 'ebs' },
  ];
  const outcome: string[] = [];
  const deps = {
    volumes: {
      list: () => all,
      get: (name: string) => all.find((volume) => volume.name === name),
      sizeOf: async () => 0,
      remove: async (name: string) => void outcome.push(name),
    },
    runtime: { list: () => [] },
    cluster: {
      neededVolumes: async (names: string[]) => needed?.filter((name) => names.includes(name)),
      isAlone: () => false,
    },
    notify: () => undefined,
  } as unknown as VolumeRouteDependencies;
  const request = { query: new URLSearchParams({ filters }), version: [1, 52] };
  try {
    await volumeRoutes(deps)
      .find(({ path }) => path === '/volumes/prune')
      ?.handler(request as unknown as ApiRequest, { json: () => undefined } as unknown as ApiResponse);
  } catch (error) {
    outcome.push(String(error));
  }
  return outcome;
}

describe('docker volume prune --all', () => {
  it("keeps a plugin's volumes, the copies that were set aside, and those that the leader names", async () => {
    expect(await pruneAll(['needed', '3f2a'])).to.deep.equal(['plain']);
  });

  it('removes nothing while no leader answers', async () => {
    const outcome = await pruneAll(undefined);
    expect(outcome).to.have.length(1);
    expect(outcome[0]).to.include('no leader answers');
    expect(await pruneAll(undefined, '{}'), 'without --all').to.deep.equal(outcome);
  });
});
