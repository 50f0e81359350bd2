/**
 * Uses the stock docker CLI to join standalone nodes into a cluster, promote and demote them, and remove them again.
 */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createRootCa, type RootCa } from '#libs/pki';
import { expect } from 'chai';
import { enxame, eventually, run, TestCluster } from '../harness/cluster.js';
import { CfsslSigner } from '../harness/signer.js';

const port = 18_087;
const signerPort = 18_088;

describe('docker swarm and docker node', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-managers', 3);
  /** The fourth node stays a worker. */
  const [first, second, third, worker] = [1, 2, 3, 4];
  const addressOf = (node: number): string => cluster.addressOf(node);
  /** A second address of the worker, for overlay traffic. */
  const dataPath = (): string => addressOf(worker).replace(/\.\d+$/, '.44');

  before(() => cluster.up(['--bare']));
  after(() => cluster.end());

  const words = async (node: number, ...args: string[]): Promise<string> => {
    const result = await cluster.tryDocker(args, { node });
    expect(result.code, `docker ${args.join(' ')}: ${result.stdout}`).not.to.equal(0);
    return result.stderr;
  };

  /** Returns `node-1 Leader, node-2 Reachable, ...` as this manager lists them. */
  async function shown(node: number): Promise<string[]> {
    const format = '{{.Hostname}} {{.ManagerStatus}}';
    const text = await cluster.docker(['node', 'ls', '--format', format], { node });
    return text
      .split('\n')
      .map((line) => line.trim())
      .sort();
  }

  async function token(role: 'worker' | 'manager', node = first): Promise<string> {
    return cluster.docker(['swarm', 'join-token', '-q', role], { node });
  }

  /** Waits until each manager in `on` lists the expected nodes. */
  async function allShow(expected: readonly string[], on: readonly number[]): Promise<void> {
    for (const node of on) {
      await eventually(`${expected.join(', ')} on node ${node}`, 20_000, async () => {
        const now = await shown(node);
        if (now.join() !== [...expected].sort().join()) throw new Error(now.join(', '));
        return true;
      });
    }
  }

  /** Waits until every node and every manager has a root other than `old`. */
  async function allShowRoot(old: string): Promise<void> {
    for (const node of [first, second, third]) {
      await eventually(`another root on node ${node}`, 30_000, async () => {
        const { body } = await cluster.ask<{ Description: { TLSInfo: { TrustRoot: string } } }[]>(
          node,
          'GET',
          '/nodes',
        );
        const roots = new Set(body.map(({ Description }) => Description.TLSInfo.TrustRoot));
        return roots.size === 1 && ![...roots].join().includes(old);
      });
    }
  }

  it('runs containers outside a cluster, and explains how to create or join one', async () => {
    expect(await words(first, 'node', 'ls')).to.contain('Use "docker swarm init" or "docker swarm join"');
    expect(await words(first, 'swarm', 'leave')).to.contain('This node is not part of a swarm');
    // docker-compose 1 removes networks that it never created, and continues only if it gets a 404.
    expect(await words(first, 'network', 'rm', 'nosuch')).to.contain('network nosuch not found');
    const copied = `${cluster.stateDir}/node-${first}/raft`;
    mkdirSync(copied);
    expect(await words(first, 'swarm', 'init')).to.contain('contains cluster data (raft)');
    rmdirSync(copied);
    expect(await cluster.docker(['info', '--format', '{{.Swarm.LocalNodeState}}'])).to.equal('inactive');
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')], { node: worker });
    await cluster.docker(['run', '-d', '--name', 'alone', 'enxame/demo:1'], { node: worker });
    expect(await cluster.docker(['ps', '--format', '{{.Names}}'], { node: worker })).to.equal('alone');
  });

  it('creates a cluster with the given options, and only once', async () => {
    expect(await words(first, 'swarm', 'init', '--advertise-addr', '192.0.2.1')).to.contain(
      'advertise address 192.0.2.1 is not an address of this node',
    );
    // Another test's cluster may be using the default port in this namespace.
    const own = ['--data-path-port', '4980', '--task-history-limit', '2'];
    const init = ['swarm', 'init', '--advertise-addr', addressOf(first), ...own];
    expect(await cluster.docker(init)).to.contain('is now a manager');
    const [swarm] = JSON.parse(
      `[${await cluster.docker(['info', '--format', '{{json .Swarm}}'])}]`,
    ) as Record<string, never>[];
    expect(swarm).to.deep.include({
      LocalNodeState: 'active',
      ControlAvailable: true,
      NodeAddr: addressOf(first),
      Managers: 1,
      Nodes: 1,
    });
    expect(swarm).to.have.nested.property('Cluster.Spec.Orchestration.TaskHistoryRetentionLimit', 2);
    expect(await words(first, 'swarm', 'init')).to.contain('This node is already part of a swarm.');
  });

  it('lets nodes join by token, and refuses tokens that are wrong, old or of another cluster', async () => {
    const old = await token('worker');
    await cluster.docker(['swarm', 'join-token', '--rotate', 'worker']);
    const to = `${addressOf(first)}:2377`;
    // This join is slow to fail, so the other attempts run meanwhile.
    const nowhere = words(third, 'swarm', 'join', '--token', await token('worker'), '192.0.2.1:2377');
    expect(await words(worker, 'swarm', 'join', '--token', old, to)).to.contain('valid join token');
    expect(await words(worker, 'swarm', 'join', '--token', 'SWMTKN-1-x', to)).to.contain(
      'invalid join token',
    );
    const [, , caHash, secret] = (await token('worker')).split('-');
    const foreign = `SWMTKN-1-${[...caHash!].reverse().join('')}-${secret}`;
    expect(await words(worker, 'swarm', 'join', '--token', foreign, to)).to.contain('fingerprint');
    expect(
      await cluster.docker(['info', '--format', '{{.Swarm.LocalNodeState}}'], { node: worker }),
    ).to.equal('inactive');
    const namespace = ['-n', `enxame-${cluster.name}-node-${worker}`];
    await run('ip', [...namespace, 'addr', 'add', `${dataPath()}/24`, 'dev', 'eth0']);
    const join = ['swarm', 'join', '--data-path-addr', dataPath(), '--token', await token('worker'), to];
    await cluster.docker(join, { node: worker });
    await cluster.docker(['swarm', 'join', '--token', await token('manager'), to], { node: second });
    expect(await nowhere).to.match(/connect|No connection/);
    await cluster.docker(['swarm', 'join', '--token', await token('worker'), to], { node: third });
    expect(await words(third, 'swarm', 'join', '--token', await token('worker'), to)).to.contain(
      'already part of a swarm',
    );
    await allShow(['node-1 Leader', 'node-2 Reachable', 'node-3', 'node-4'], [first, second]);
    expect(await cluster.docker(['ps', '--format', '{{.Names}}'], { node: worker })).to.equal('alone');
  });

  it('promotes a worker, and every manager answers everything', async () => {
    await cluster.docker(['node', 'promote', 'node-3'], { node: second });
    await allShow(
      ['node-1 Leader', 'node-2 Reachable', 'node-3 Reachable', 'node-4'],
      [first, second, third],
    );
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')], { node: third });
    const create = ['service', 'create', '--detach', '--name', 'web', '--replicas', '2', 'enxame/demo:1'];
    await cluster.docker(create, { node: third });
    await cluster.allRunning('web', 2);
    for (const node of [first, second, third]) {
      expect(
        await cluster.docker(['service', 'ls', '--format', '{{.Name}} {{.Replicas}}'], { node }),
      ).to.equal('web 2/2');
      expect(await cluster.docker(['service', 'logs', 'web'], { node })).to.contain('web.1');
    }
    const [task] = await cluster.tasks('web');
    const id = task!.Status.ContainerStatus!.ContainerID;
    for (const node of [first, second, third]) {
      expect(await cluster.docker(['inspect', '-f', '{{.State.Status}}', id], { node })).to.equal('running');
    }
    expect(await words(worker, 'service', 'ls')).to.contain("Worker nodes can't be used");
  });

  it('sends overlay traffic to the address that a node was given for it', async () => {
    const options = ['--constraint', 'node.hostname==node-4'];
    await cluster.serveDemo('far', { port, replicas: 1, options, host: addressOf(second) });
    const inside = (node: number, ...args: string[]) =>
      run('ip', ['netns', 'exec', `enxame-${cluster.name}-node-${node}`, ...args]);
    const devices = await inside(worker, 'ip', '-d', 'link', 'show', 'type', 'vxlan');
    expect(devices.stdout).to.contain(`local ${dataPath()}`);
    const forwarding = (await inside(second, 'bridge', 'fdb')).stdout;
    expect(forwarding)
      .to.contain(`dst ${dataPath()} `)
      .and.not.contain(`dst ${addressOf(worker)} `);
    // Request from outside and from a node, through a node that runs no task of the service.
    for (const client of ['outside', 'node'] as const) {
      const url = `http://${addressOf(second)}:${port}/`;
      const curl = ['curl', '-sS', '--max-time', '5', url];
      const answer = client === 'outside' ? await run(curl[0]!, curl.slice(1)) : await inside(third, ...curl);
      expect(answer.stdout, `${client}: ${answer.stderr}`).to.contain('service');
      const own = await inside(worker, ...curl);
      expect(own.stdout, own.stderr).to.contain('service');
    }
    await cluster.docker(['service', 'rm', 'far']);
  });

  /** Creates a root CA, and writes it to files for the CLI. */
  async function ownRoot(): Promise<RootCa & { certificateFile: string; keyFile: string }> {
    const own = await createRootCa({ nowMs: Date.now() });
    const [certificateFile, keyFile] = [join(cluster.stateDir, 'ca.pem'), join(cluster.stateDir, 'ca.key')];
    writeFileSync(certificateFile, own.certificatePem);
    writeFileSync(keyFile, own.keyPem, { mode: 0o600 });
    return { ...own, certificateFile, keyFile };
  }

  it("replaces the cluster's root with the user's own while services keep running", async () => {
    const { certificateFile, keyFile, ...own } = await ownRoot();
    const before = await cluster.docker(['swarm', 'ca']);
    expect(before).to.match(/^-----BEGIN CERTIFICATE-----/);
    const containers = (await cluster.tasks('web')).map(({ Status }) => Status.ContainerStatus?.ContainerID);
    const external = [
      '--external-ca',
      'protocol=cfssl,url=https://127.0.0.1:1',
      '--ca-cert',
      certificateFile,
    ];
    expect(await words(second, 'swarm', 'ca', '--rotate', ...external)).to.contain('CAConfig.ExternalCAs');
    expect(
      await words(
        second,
        'swarm',
        'ca',
        '--rotate',
        '--ca-cert',
        certificateFile,
        '--ca-key',
        certificateFile,
      ),
    ).to.contain('CAConfig.SigningCAKey');

    // The CLI draws its bars on a terminal only.
    const rotate = `docker swarm ca --rotate --ca-cert ${certificateFile} --ca-key ${keyFile} --cert-expiry 1200h`;
    const startedAt = performance.now();
    const drawn = await run('script', ['-qec', rotate, '/dev/null'], {
      env: { DOCKER_HOST: `unix://${cluster.socketOf(second)}`, TERM: 'xterm' },
    });
    console.log(`      root replaced on 4 nodes in ${Math.round(performance.now() - startedAt)} ms`);
    const shown = drawn.stdout.replaceAll('\r', '');
    expect(drawn.code, shown).to.equal(0);
    expect(shown).to.contain('desired root digest: sha256:');
    for (const what of ['TLS', 'CA']) {
      expect(shown).to.match(new RegExp(`rotated ${what} certificates: .*4/4 nodes`));
    }
    expect(shown.trim().endsWith(own.certificatePem.trim())).to.equal(true);
    for (const node of [first, second, third]) {
      expect(`${await cluster.docker(['swarm', 'ca'], { node })}\n`).to.equal(own.certificatePem);
    }
    expect(
      (await cluster.tasks('web')).map(({ Status }) => Status.ContainerStatus?.ContainerID),
    ).to.deep.equal(containers);
  });

  /**
   * With an external CA, the backup holds no key that could sign the restored manager's certificate. It holds only the
   * credentials by which the external CA recognizes the current manager.
   */
  async function restoreElsewhere(): Promise<void> {
    const [file, folder] = ['cluster.backup', 'restored'].map((name) => join(cluster.stateDir, name));
    const socket = `/run/enxame/${cluster.name}/node-${first}/manager.sock`;
    const made = await enxame('backup', '--manager-socket', socket, '--output', file!);
    expect(made.code, made.stderr).to.equal(0);
    mkdirSync(folder!);
    const config = JSON.parse(
      readFileSync(`${cluster.stateDir}/node-${first}/config.json`, 'utf8'),
    ) as object;
    writeFileSync(
      join(folder!, 'config.json'),
      JSON.stringify({ ...config, apiSocket: join(folder!, 'node.sock') }),
    );
    const restored = await enxame('restore', file!, '--state-dir', folder!);
    expect(restored.code, restored.stderr).to.equal(0);
    expect(restored.stdout).to.match(/the manager at \S+ responded.* stays isolated/);
  }

  it('has an external CA sign every certificate, until the managers get its key', async () => {
    const { certificateFile, keyFile, certificatePem } = await ownRoot();
    const present = await cluster.docker(['swarm', 'ca']);
    const signer = new CfsslSigner(addressOf(first), signerPort);
    const rotate = ['swarm', 'ca', '--rotate', '--ca-cert', certificateFile];
    const external = ['--external-ca', `protocol=cfssl,url=${signer.url}`];
    try {
      await signer.start(certificateFile, keyFile, certificatePem);
      expect(await words(first, ...rotate, ...external)).to.contain("rejects this manager's certificate");
      await signer.start(certificateFile, keyFile, `${certificatePem}${present}\n`);
      expect(await cluster.docker([...rotate, ...external])).to.contain(certificatePem.trim());
      expect(await cluster.docker(['info'])).to.contain(`cfssl: ${signer.url}`);
      await restoreElsewhere();
    } finally {
      await signer.end();
    }
    expect(await words(first, 'swarm', 'ca', '--rotate')).to.match(/no external CA.*ECONNREFUSED/);
    await cluster.docker([...rotate, '--quiet', '--ca-key', keyFile]);
  });

  it('finishes a root rotation after the leader is killed, and waits for a node that hangs', async () => {
    const before = await cluster.docker(['swarm', 'ca']);
    const oldToken = await token('worker');
    const agent = cluster.agentPid(worker);
    process.kill(agent, 'SIGSTOP');
    try {
      const started = await cluster.docker(['swarm', 'ca', '--rotate', '--detach', '--quiet'], {
        node: third,
      });
      expect(started).to.equal('');
      const issuerOf = ['node', 'inspect', '--format', '{{.Description.TLSInfo.CertIssuerPublicKey}}'];
      await eventually('three nodes have a certificate of the new root', 20_000, async () => {
        const issuers = await cluster.docker([...issuerOf, 'node-1', 'node-2', 'node-3', 'node-4']);
        const [one, two, three, four] = issuers.split('\n');
        return one === two && two === three && three !== four;
      });
      const leader = await cluster.leader([first, second, third]);
      process.kill(cluster.managerPid(leader), 'SIGKILL');
      const inProgress = ['info', '--format', '{{.Swarm.Cluster.RootRotationInProgress}}'];
      const survivor = leader === second ? third : second;
      expect(await cluster.docker(inProgress, { node: survivor })).to.equal('true');
      expect(await cluster.docker(['swarm', 'ca'], { node: survivor })).to.equal(before);
    } finally {
      process.kill(agent, 'SIGCONT');
    }
    await allShowRoot(before);
    await eventually('another token', 10_000, async () => (await token('worker')) !== oldToken);
    await cluster.allReachable([first, second, third], 4);
  });

  it("streams the cluster's events on every manager", async () => {
    const seen = [first, second, third].map(async (node) => {
      const child = cluster.spawnDocker(
        ['events', '--filter', 'type=network', '--format', '{{.Action}}'],
        node,
      );
      try {
        return await new Promise<string>((resolve) =>
          child.stdout!.once('data', (data) => resolve(String(data))),
        );
      } finally {
        child.kill();
      }
    });
    let over = false;
    void Promise.all(seen).then(() => (over = true));
    // A listener that connects late misses the first event, so keep causing events until all have seen one.
    for (let number = 0; !over && number < 40; number++) {
      await cluster.docker(['network', 'create', '-d', 'overlay', `n${number}`]);
      await cluster.docker(['network', 'rm', `n${number}`]);
    }
    for (const action of await Promise.all(seen)) expect(action).to.match(/create|remove/);
  });

  it('demotes the leader, which transfers leadership first, and a follower', async () => {
    expect(await words(first, 'node', 'rm', '--force', 'node-2')).to.contain('must be demoted to worker');
    await cluster.docker(['node', 'demote', 'node-1']);
    await eventually('a leader without node-1', 20_000, async () => {
      const now = await shown(second);
      return now.includes('node-1') && now.some((line) => line.endsWith('Leader'));
    });
    await eventually('node-1 is told that it is a worker', 20_000, async () =>
      (await cluster.tryDocker(['node', 'ls'], { node: first })).stderr.includes(
        "Worker nodes can't be used",
      ),
    );
    await cluster.docker(['node', 'promote', 'node-1'], { node: second });
    await cluster.allReachable([first, second, third], 4);
    await cluster.docker(['node', 'demote', 'node-1'], { node: third });
    await eventually('node-1 is a worker', 20_000, async () => (await shown(second)).includes('node-1'));
  });

  it('lets a worker leave, warns a manager, and removes nodes that have left', async () => {
    expect(await words(second, 'swarm', 'leave')).to.match(
      /participating as a manager\. Removing this node leaves 1 managers out of 2/,
    );
    await cluster.docker(['swarm', 'leave'], { node: worker });
    expect(await cluster.docker(['ps', '--format', '{{.Names}}'], { node: worker })).to.equal('alone');
    await eventually('node-4 down', 20_000, async () => {
      const format = ['node', 'ls', '--format', '{{.Hostname}} {{.Status}}'];
      return (await cluster.docker(format, { node: second })).includes('node-4 Down');
    });
    await cluster.docker(['node', 'rm', 'node-4'], { node: second });
    await cluster.docker(['swarm', 'leave', '--force'], { node: third });
    await eventually('node-2 leads alone', 20_000, async () => {
      const now = await shown(second);
      return now.includes('node-2 Leader') && now.includes('node-3');
    });
    await cluster.docker(['node', 'rm', '--force', 'node-3'], { node: second });
    expect(await words(second, 'node', 'demote', 'node-2')).to.contain('last manager of the swarm');
    expect(await words(second, 'swarm', 'leave')).to.contain('Removing the last manager erases');
    await cluster.docker(['swarm', 'leave', '--force'], { node: second });
    expect(
      await cluster.docker(['info', '--format', '{{.Swarm.LocalNodeState}}'], { node: second }),
    ).to.equal('inactive');
  });

  it('connects nodes over IPv6 too, with addresses and interfaces as users type them', async () => {
    const six = [second, third, worker];
    const namespace = (node: number): string => `enxame-${cluster.name}-node-${node}`;
    for (const node of six)
      await run('ip', ['-n', namespace(node), 'addr', 'add', `fd00:db8::${node}/64`, 'dev', 'eth0', 'nodad']);
    const init = ['swarm', 'init', '--listen-addr', '[::]:2377', '--advertise-addr'];
    expect(await words(second, ...init, '[::]')).to.contain('must be a non-zero IP address');
    expect(await words(second, ...init, 'fd00:db8::9')).to.contain('is not an address of this node');
    expect(await cluster.docker([...init, `fd00:db8::${second}`], { node: second })).to.match(
      /docker swarm join --token \S+ \[fd00:db8::2\]:2377/,
    );
    const join = async (node: number, role: 'manager' | 'worker', ...more: string[]): Promise<void> => {
      const to = ['--token', await token(role, second), '[fd00:db8::2]:2377'];
      await cluster.docker(['swarm', 'join', ...more, ...to], { node });
    };
    await join(third, 'manager', '--listen-addr', '::', '--advertise-addr', `[fd00:db8::${third}]:2377`);
    await join(worker, 'worker', '--advertise-addr', `fd00:db8::${worker}`);
    await allShow(['node-2 Leader', 'node-3 Reachable', 'node-4'], [second, third]);
    const format = '{{.Status.Addr}}{{with .ManagerStatus}} {{.Addr}}{{end}}';
    expect(
      await cluster.docker(['node', 'inspect', '-f', format, 'node-3', 'node-4'], { node: third }),
    ).to.equal('fd00:db8::3 [fd00:db8::3]:2377\nfd00:db8::4');
    const info = '{{.Swarm.NodeAddr}} {{range .Swarm.RemoteManagers}}{{.Addr}} {{end}}';
    expect(await cluster.docker(['info', '-f', info], { node: worker })).to.match(
      /^fd00:db8::4 (\[fd00:db8::[23]\]:2377 ?){2}$/,
    );
    await cluster.docker(['load', '-q', '-i', cluster.demoImage('1')], { node: worker });
    // The client runs on the worker that has the tasks, and connects through the other nodes.
    const service = ['service', 'create', '-q', '--name', 'six', '--publish', `${port}:8080`];
    await cluster.docker(
      [...service, '--replicas', '2', '--constraint', 'node.role==worker', 'enxame/demo:1'],
      {
        node: third,
      },
    );
    for (const host of ['[fd00:db8::2]', '[fd00:db8::3]', addressOf(third)]) {
      const ask = ['exec', namespace(worker), 'curl', '-gsS', '-m', '5', `http://${host}:${port}/json`];
      const { stdout, stderr } = await run('ip', ['netns', ...ask]);
      expect(stdout + stderr, host).to.contain('"version":"1"');
    }
  });
});
