import type { ContainerId } from '#libs/model';
import type { ContainerRuntime } from '#libs/runtime';
import { expect } from 'chai';
import { keepStepContainer, newStepContainer, removeInterruptedSteps } from './step-containers.js';

describe('containers of build steps after a restart', () => {
  const names = new Map<ContainerId, string>();
  const runtime = {
    list: () => [...names].map(([id, name]) => ({ config: { id, name } })),
    rename: async (id: ContainerId, name: string) => void names.set(id, name),
  } as unknown as ContainerRuntime;
  const add = (givenName?: string): ContainerId => {
    const { id, name } = newStepContainer();
    names.set(id, givenName ?? name);
    return id;
  };
  const restart = async (busy?: ContainerId): Promise<unknown[]> => {
    const errors: unknown[] = [];
    const remove = async (id: ContainerId): Promise<void> => {
      if (id === busy) throw new Error('busy');
      names.delete(id);
    };
    await removeInterruptedSteps({ runtime, remove, log: (error) => void errors.push(String(error)) });
    return errors;
  };
  beforeEach(() => names.clear());

  it('are removed, unless they were kept for inspection or only have a similar name', async () => {
    add();
    const kept = add();
    await keepStepContainer(runtime, kept);
    const similar = add(newStepContainer().name);
    expect([await restart(), [...names.keys()]]).to.deep.equal([[], [kept, similar]]);
  });

  it('are removed even if another one cannot be', async () => {
    const busy = add();
    add();
    expect([await restart(busy), [...names.keys()]]).to.deep.equal([['Error: busy'], [busy]]);
  });
});
