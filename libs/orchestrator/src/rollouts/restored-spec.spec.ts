import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { restoredSpec } from './restored-spec.js';

const specOf = (Image: string, Labels: Record<string, string>): ServiceSpec => ({
  Name: 'web',
  Labels,
  TaskTemplate: { ContainerSpec: { Image } },
});

describe('the labels of a service that goes back from a blue-green rollout', () => {
  const strategy = { 'enxame.rollout': 'blue-green' };
  const exclusive = { 'enxame.volumes.exclusive': 'true' };

  it('keep the strategy', () => {
    const back = restoredSpec('undo', specOf('web:2', strategy), specOf('web:1', {}));
    expect(back.Labels).to.deep.equal(strategy);
  });

  it("lose it if the earlier version is exclusive, because its image's VOLUME would rule out every update", () => {
    const back = restoredSpec('undo', specOf('web:2', strategy), specOf('web:1', exclusive));
    expect(back.Labels).to.deep.equal(exclusive);
  });
});
