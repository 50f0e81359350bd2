import { LastResort } from '#libs/faults/testing';
import { undivided, type NodeConfig } from '#libs/model';
import { createRootCa, makeJoinToken } from '#libs/pki';
import { expect } from 'chai';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { readSwarmState, writeSwarmState, type SwarmState } from './swarm-file.js';
import { Swarm, type SwarmOptions } from './swarm.js';

/** Steps of leaving a cluster, in their order. */
const steps = ['farewell', 'manager', 'engine port', 'workload'] as const;
type Step = (typeof steps)[number];

describe('docker swarm leave', () => {
  let config: NodeConfig;
  const state = (membership: NodeConfig['membership']): SwarmState => ({
    membership,
    address: '10.0.0.1',
    clusterPort: 2377,
    managers: [],
  });

  beforeEach(() => {
    const stateDir = mkdtempSync(join(tmpdir(), 'enxame-swarm-'));
    config = { ...state({ kind: 'none' }), stateDir } as unknown as NodeConfig;
    writeSwarmState(stateDir, state({ kind: 'join', token: '', remoteAddresses: ['10.0.0.2:2377'] }));
    for (const name of ['certificates', 'tasks', 'raft']) mkdirSync(join(stateDir, name));
    writeFileSync(join(stateDir, 'raft-id'), 'r1');
  });
  afterEach(() => rmSync(config.stateDir, { recursive: true }));

  let failingIn: Step | undefined;
  afterEach(() => {
    failingIn = undefined;
  });

  /** Starts an agent. The step `killedIn` never finishes, which simulates a kill. */
  function start(
    killedIn?: Step,
    log: (level: string, what: string) => void = () => undefined,
  ): { swarm: Swarm; done: Step[] } {
    const done: Step[] = [];
    const step = (name: Step) => async (): Promise<void> => {
      done.push(name);
      if (name === failingIn) throw new Error('not now');
      if (name === killedIn) await new Promise(() => undefined);
    };
    const member = {
      start: () => Promise.resolve(),
      status: () => ({ state: 'active', role: 'worker', managers: [] }),
      leave: step('farewell'),
    };
    const swarm = new Swarm({
      config,
      manager: { stop: step('manager') },
      member: () => member,
      interfaces: () => ({ eth0: [{ family: 'IPv4', address: config.address }] }),
      hasAddress: (address: string) => address === config.address,
      machineAddress: () => config.address,
      useAddress: () => undefined,
      closeEnginePort: step('engine port'),
      handOverVolumes: () => Promise.resolve(),
      leavingVolumes: () => [],
      clearWorkload: step('workload'),
      log,
      faults: undivided,
    } as unknown as SwarmOptions);
    swarm.start();
    return { swarm, done };
  }

  it('does not block the node if it cannot finish', async () => {
    const killed = start('workload');
    void killed.swarm.leave(false);
    while (!killed.done.includes('workload')) await nextTurn();
    failingIn = 'workload';
    const said: string[] = [];
    const next = start(undefined, (_level, what) => said.push(what));
    await next.swarm.leave(false).catch(() => undefined);
    expect(said).to.deep.equal(['cannot finish leaving the cluster']);
    failingIn = undefined;
    await start()
      .swarm.leave(false)
      .catch(() => undefined);
    expect(readSwarmState(config)).to.deep.equal(state({ kind: 'none' }));
  });

  for (const [position, killedIn] of steps.entries()) {
    it(`goes on at the next start where the agent was killed at the step "${killedIn}"`, async () => {
      const killed = start(killedIn);
      void killed.swarm.leave(false);
      while (!killed.done.includes(killedIn)) await nextTurn();
      expect(killed.done).to.deep.equal(steps.slice(0, position + 1));
      expect(existsSync(join(config.stateDir, 'certificates'))).to.equal(true);

      const next = start();
      expect(next.swarm.status().state).to.equal('inactive');
      // Requests wait until the node has left.
      const words = await next.swarm.leave(false).catch((error: Error) => error.message);
      expect(words).to.equal('This node is not part of a swarm');
      expect(next.done).to.deep.equal(['manager', 'engine port', 'workload']);
      expect(readdirSync(config.stateDir)).to.deep.equal(['swarm.json']);
      expect(readSwarmState(config)).to.deep.equal(state({ kind: 'none' }));

      const settled = start();
      await settled.swarm.leave(false).catch(() => undefined);
      expect(settled.done).to.deep.equal([]);
    });
  }

  it('is not needed if the certificate has expired: on request, the node reconnects as at startup', async () => {
    const done: string[] = [];
    const member = (): unknown => ({
      start: async () => void done.push('start'),
      stop: () => void done.push('stop'),
      inSession: new AbortController().signal,
    });
    const swarm = new Swarm({
      config,
      member,
      interfaces: () => ({ eth0: [{ family: 'IPv4', address: config.address }] }),
      hasAddress: (address: string) => address === config.address,
      machineAddress: () => config.address,
      useAddress: () => undefined,
      log: () => undefined,
      faults: undivided,
    } as unknown as SwarmOptions);
    swarm.start();
    swarm.rejoin();
    while (done.length < 3) await nextTurn();
    expect(done).to.deep.equal(['start', 'stop', 'start']);
  });

  it('reconnects to its cluster if a callback of its membership throws', async () => {
    const last = new LastResort();
    const done: string[] = [];
    const member = (): unknown => ({
      start: async () => {
        if (done.push('start') > 1) return;
        setTimeout(() => {
          throw new Error('a bug');
        }, 5);
      },
      stop: () => void done.push('stop'),
      inSession: new AbortController().signal,
    });
    last.begin();
    try {
      new Swarm({
        config,
        member,
        interfaces: () => ({ eth0: [{ family: 'IPv4', address: config.address }] }),
        hasAddress: (address: string) => address === config.address,
        machineAddress: () => config.address,
        useAddress: () => undefined,
        log: () => undefined,
        faults: last.faults,
      } as unknown as SwarmOptions).start();
      while (done.length < 3) await nextTurn();
    } finally {
      last.end();
    }
    expect(done).to.deep.equal(['start', 'stop', 'start']);
    expect([last.ended, last.fatal]).to.deep.equal([['membership: a bug'], []]);
  });
});

describe('docker swarm init with encryption of all traffic', () => {
  it('is rejected if the node has no WireGuard', async () => {
    const stateDir = mkdtempSync(join(tmpdir(), 'enxame-swarm-'));
    const config = { membership: { kind: 'none' }, stateDir, address: '10.0.0.1', encryption: 'on' };
    try {
      const machine = { findAddressPool: () => '10.0.0.0/8', hasWireGuard: () => false };
      const swarm = new Swarm({ config, ...machine } as unknown as SwarmOptions);
      const words = await swarm.init({}).catch((error: Error) => error.message);
      expect(words).to.match(/needs WireGuard, which this node does not have/);
      expect(readdirSync(stateDir)).to.deep.equal([]);
    } finally {
      rmSync(stateDir, { recursive: true });
    }
  });
});

describe('docker swarm join without an advertise address', () => {
  const machine = { ipv4: '10.0.0.1', ipv6: '2001:db8::1' };
  for (const [manager, address] of [
    ['10.0.0.2', machine.ipv4],
    ['2001:db8::2', machine.ipv6],
    ['manager.example', machine.ipv4],
  ] as const) {
    it(`advertises a dual-stack machine as ${address} to a cluster at ${manager}`, async () => {
      const stateDir = mkdtempSync(join(tmpdir(), 'enxame-swarm-'));
      try {
        const { certificatePem } = await createRootCa({ nowMs: Date.now() });
        const swarm = new Swarm({
          config: { membership: { kind: 'none' }, stateDir, address: machine.ipv4 },
          member: () => ({
            start: () => Promise.resolve(),
            status: () => ({ state: 'active', role: 'worker' }),
            inSession: new AbortController().signal,
          }),
          interfaces: () => ({
            eth0: [
              { family: 'IPv4', address: machine.ipv4 },
              { family: 'IPv6', address: machine.ipv6 },
            ],
          }),
          machineAddress: (before?: string) => (before?.includes('[') ? machine.ipv6 : machine.ipv4),
          useAddress: () => undefined,
          faults: undivided,
        } as unknown as SwarmOptions);
        const JoinToken = makeJoinToken(certificatePem, Buffer.alloc(16, 1));
        await swarm.join({ JoinToken, RemoteAddrs: [manager] });
        expect(readSwarmState({ stateDir } as NodeConfig).address).to.equal(address);
      } finally {
        rmSync(stateDir, { recursive: true });
      }
    });
  }
});
