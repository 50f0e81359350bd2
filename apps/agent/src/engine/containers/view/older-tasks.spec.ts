import type { ContainerConfig, ContainerState } from '#libs/runtime';
import { expect } from 'chai';
import { presentContainer } from './container-view.js';

/** A task's config in format 1. */
const config = {
  id: 'c'.repeat(64),
  name: 'web.1.t1',
  labels: { 'com.docker.swarm.task.id': 't1' },
  createdAtMs: 5,
  image: { id: 'sha256:1', reference: 'demo:1' },
  rootLayers: ['/layers/1'],
  argv: ['/serve', '--all'],
  env: ['A=1'],
  workdir: '/srv',
  user: 'anna',
  hostname: 'box',
  tty: false,
  openStdin: false,
  stopSignal: 'SIGTERM',
  readOnlyRootfs: true,
  mounts: [],
  resources: { memoryBytes: 64 << 20, nanoCpus: 5e8 },
  security: { capabilitiesAdd: ['SYS_TIME'], capabilitiesDrop: [] },
  network: { mode: 'routed', interfaces: [] },
  log: { fileBytesMax: 1, filesMax: 1 },
} as unknown as ContainerConfig;

describe('task containers without an inspect document', () => {
  it('are shown with the fields in their record', () => {
    const state = { config, phase: 'running', pid: 7, health: { status: 'none' } } as ContainerState;
    const shown = presentContainer(state, {
      exposed: [],
      ports: [],
      unnamed: { bridgeId: 'b', ofTasks: [] },
      execIds: [],
    });
    expect(shown['Config']).to.deep.include({
      Hostname: 'box',
      User: 'anna',
      Env: ['A=1'],
      Cmd: ['/serve', '--all'],
      Image: 'demo:1',
      WorkingDir: '/srv',
      Labels: config.labels,
    });
    expect(shown['HostConfig']).to.deep.include({
      Memory: 64 << 20,
      NanoCpus: 5e8,
      ReadonlyRootfs: true,
      CapAdd: ['SYS_TIME'],
      RestartPolicy: { Name: 'no', MaximumRetryCount: 0 },
    });
  });
});
