import { ApiError, type ApiClient } from '#libs/api-client';
import type { ClusterState, Stack } from '#libs/compose';
import { imageLabel } from '#libs/model';
import { expect } from 'chai';
import { RegistryLogins } from './registry-logins.js';
import { StackImages } from './stack-images.js';

describe('an image that an undo has pinned', () => {
  const pinned = 'db:1@sha256:1';
  const specOf = (Image: string) => ({
    Name: 'shop_db',
    Labels: { [imageLabel]: Image },
    TaskTemplate: { ContainerSpec: { Image } },
  });
  const stack = { services: [{ spec: specOf('db:1') }] } as unknown as Stack;
  const cluster = { services: [{ Spec: specOf(pinned) }] } as unknown as ClusterState;

  for (const [when, digest, expected] of [
    ['never', 'sha256:1', { unmoved: [pinned], unchecked: [] }],
    ['never', 'sha256:2', { unmoved: [], unchecked: [] }],
    ['never', undefined, { unmoved: [pinned], unchecked: ['db:1'] }],
    ['changed', undefined, { unmoved: [pinned], unchecked: ['db:1'] }],
  ] as const)
    it(`stays unless its tag has moved (--resolve-image ${when}, tag ${digest ?? 'unknown'})`, async () => {
      const ids: Record<string, string | undefined> = {
        '/images/db:1/json': digest,
        [`/images/${pinned}/json`]: 'sha256:1',
      };
      const json = (_method: string, path: string) => {
        if (when === 'never') expect(ids, 'no registry is asked').to.have.property(path);
        return ids[path] ? Promise.resolve({ Id: ids[path] }) : Promise.reject(new ApiError(404, 'unknown'));
      };
      const images = new StackImages(stack, new RegistryLogins(false), {});
      await images.lookUp({ json } as unknown as ApiClient, cluster, when);
      expect({ unmoved: [...images.unmoved], unchecked: images.unchecked }).to.deep.equal(expected);
      expect(images.resolved.size).to.equal(0);
    });
});
