/** PostgreSQL with an automatic failover between two of three managers, and the faults that its node can suffer. */
import type { Operations } from '#libs/api-client';
import { expect } from 'chai';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { eventually, run, TestCluster } from './cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from './postgres.js';
import { RowWriter } from './row-writer.js';

export const faults = ['kill', 'freeze', 'cut'] as const;
export const waitMs = 300_000;

export interface Outcome {
  /** From the fault until the new node acknowledged a row. */
  resumedAfterMs: number;
  lostRows: number;
  /** From the first lost row to the last. */
  lostMs: number;
  reportedSeconds: number;
  /** From the fault to the last row that the old node acknowledged. */
  acknowledgedMs: number;
}

export class FailoverCluster {
  readonly cluster: TestCluster;
  readonly writer = new RowWriter();
  /** 2 or 3. Node 1 shares the machine's network, so it cannot be cut off. */
  home = 0;
  readonly #port: number;
  readonly #lost = new Set<number>();
  readonly #repairs: (() => void)[] = [];

  constructor(name: string, port: number) {
    this.cluster = new TestCluster(name, 0, 3);
    this.#port = port;
  }

  /** The port is published on the task's node only, so the writer reaches an old database that no balancer knows any more. */
  async start(interval: string, whileDown?: () => void): Promise<void> {
    const { cluster } = this;
    // The period of a real cluster.
    const options = ['--heartbeat-ms', '5000'];
    await cluster.up(options);
    if (whileDown !== undefined) {
      await cluster.down();
      whileDown();
      await cluster.start(options);
    }
    const directory = mkdtempSync(join(tmpdir(), 'enxame-failover-'));
    writeFileSync(join(directory, 'image.tar'), postgresRoot());
    const script = `docker import ${postgresChanges} ${directory}/image.tar enxame/postgres:1
      docker service create -d --no-resolve-image --name db --constraint node.hostname!=node-1 --mount src=data,dst=/data \\
        -l enxame.standby=${interval} -l enxame.failover=auto -p mode=host,published=${this.#port},target=5432 enxame/postgres:1`;
    const { code, stderr } = await run('sh', ['-ec', script], {
      env: cluster.dockerEnvironment(),
      timeoutMs: waitMs,
    });
    rmSync(directory, { recursive: true });
    expect(code, stderr).to.equal(0);
    this.writer.start([cluster.addressOf(2), cluster.addressOf(3)], this.#port);
    await this.untilProtected();
  }

  async end(): Promise<void> {
    this.repair();
    await this.writer.stop();
    await this.cluster.end();
  }

  /** Waits until the database acknowledges rows, and a copy with some of them would take over by itself. */
  async untilProtected(): Promise<void> {
    await this.cluster.allReachable([1, 2, 3], 3, waitMs);
    const { atMs } = await this.nextRow();
    await eventually('an automatic standby', waitMs, async () => {
      type List = Operations['listVolumeStandbys']['response'];
      const [state] = (await this.cluster.ask<List>(1, 'GET', '/enxame/v1/volume-standbys')).body.standbys;
      if (!state?.isAutomatic || Date.parse(state.copiedAt!) < atMs) throw new Error(JSON.stringify(state));
      return (this.home = Number(state.home!.at(-1)));
    });
  }

  nextRow(node?: number): Promise<RowWriter['acknowledged'][number]> {
    const [{ acknowledged }, host] = [this.writer, node && this.cluster.addressOf(node)];
    const known = acknowledged.length;
    return eventually('a new row', waitMs, () =>
      acknowledged.slice(known).find((row) => !host || row.host === host),
    );
  }

  async database(node = this.home): Promise<{ Pid: number; StartedAt: string }> {
    const { body } = await this.cluster.ask<{ Id: string }[]>(node, 'GET', '/containers/json');
    type Inspected = { State: { Pid: number; StartedAt: string } };
    return (await this.cluster.ask<Inspected>(node, 'GET', `/containers/${body[0]!.Id}/json`)).body.State;
  }

  /** How long the home may still write. Undefined if it has no lease. */
  leaseLeftMs(): number | undefined {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
    const file = `/run/enxame/${this.cluster.name}/node-${this.home}/fences/${boot}/deadlines/data`;
    try {
      return (
        Number(readFileSync(file, 'utf8')) - 1_000 * Number.parseFloat(readFileSync('/proc/uptime', 'utf8'))
      );
    } catch {
      return undefined;
    }
  }

  /** Stops the processes until `repair`, which then sends `signal`. */
  freeze(pids: readonly number[], signal = 'SIGCONT'): void {
    for (const pid of pids) {
      process.kill(pid, 'SIGSTOP');
      this.#repairs.push(() => process.kill(pid, signal));
    }
  }

  repair(): void {
    for (const repair of this.#repairs.splice(0)) repair();
  }

  /** Causes elections until the home wins one, so that a fault takes the leader and the database at once. */
  async makeHomeLead(): Promise<void> {
    await this.#elect((node) => node === this.home);
  }

  async #elect(isWanted: (node: number) => boolean): Promise<number> {
    const { cluster } = this;
    for (;;) {
      const leader = await eventually('a leader', waitMs, () => cluster.leader([1]));
      if (isWanted(leader)) return leader;
      const others = [1, 2, 3].filter((node) => node !== leader);
      this.freeze([cluster.managerPid(leader)]);
      await eventually('another leader', waitMs, async () => (await cluster.leader(others)) !== leader);
      this.repair();
      await this.untilProtected();
    }
  }

  /** Causes the fault, and checks the failover. The old node stays as it is until `repair`. */
  async failOver(fault: (typeof faults)[number]): Promise<Outcome> {
    const { cluster, home, writer } = this;
    const [{ Pid: pid }, oldHost] = [await this.database(), cluster.addressOf(home)];
    const daemons = [cluster.agentPid(home), cluster.managerPid(home)];
    const faultAtMs = Date.now();
    if (fault !== 'freeze') this.cutOff(home);
    // A killed agent would be restarted at once, so it dies only when the machine is to come back.
    if (fault !== 'cut') this.freeze(daemons, fault === 'kill' ? 'SIGKILL' : 'SIGCONT');
    if (fault === 'kill') process.kill(pid, 'SIGKILL');
    const first = await this.nextRow(5 - home);
    await this.nextRow(5 - home);

    const lastOld = writer.acknowledged.findLast(({ host }) => host === oldHost)!;
    const startedAtMs = Date.parse((await this.database(5 - home)).StartedAt);
    expect(lastOld.atMs, "the old node's last row, and the new node's start").to.be.below(startedAtMs);
    if (fault !== 'kill') expect(lastOld.atMs, 'rows after the fault').to.be.above(faultAtMs + 1_000);
    const expected = writer.acknowledged.filter(({ id }) => !this.#lost.has(id));
    const reader = new RecordingClient(
      `${cluster.addressOf(5 - home)} port=${this.#port}`,
      (program, ...args) => run(program, args),
    );
    const stored = new Set((await reader.query('select id from rows')).split('\n').map(Number));
    const lost = expected.filter(({ id }) => !stored.has(id));
    const before = expected.filter(({ atMs }) => atMs < startedAtMs);
    expect(lost, 'the rows are an unbroken prefix').to.deep.equal(before.slice(before.length - lost.length));
    for (const { id } of lost) this.#lost.add(id);

    type Promotion = Operations['getVolumePromotion']['response'];
    const { lostSince, lostSeconds = 0 } = (
      await cluster.ask<Promotion>(1, 'GET', '/enxame/v1/volumes/data/promotion')
    ).body;
    const sinceMs = Date.parse(lostSince!);
    for (const { atMs } of lost)
      expect(atMs, 'the time of a lost row').to.be.within(sinceMs, sinceMs + lostSeconds * 1_000);
    return {
      resumedAfterMs: first.atMs - faultAtMs,
      lostRows: lost.length,
      lostMs: lost.length === 0 ? 0 : lost.at(-1)!.atMs - lost[0]!.atMs,
      reportedSeconds: lostSeconds,
      acknowledgedMs: Math.max(0, lastOld.atMs - faultAtMs),
    };
  }

  /** Returns the leader, to whose cluster port the home can then no longer connect. */
  async cutLinkToLeader(): Promise<number> {
    const leader = await this.#elect((node) => node !== this.home);
    const address = this.cluster.addressOf(leader);
    this.#filter(this.home, { output: `ip daddr ${address} tcp dport 2377 drop;` });
    return leader;
  }

  /** The leader still reaches both. */
  async cutLinkToStandby(): Promise<void> {
    await this.#elect((node) => node === 1);
    this.#filter(5 - this.home, {
      output: `ip daddr ${this.cluster.addressOf(this.home)} tcp dport 2378 drop;`,
    });
  }

  /** The database's clients still reach the node. */
  cutOff(node: number): void {
    this.#filter(node, {
      input: `iifname eth0 tcp dport ${this.#port} accept; iifname eth0 drop;`,
      output: `oifname eth0 tcp sport ${this.#port} accept; oifname eth0 drop;`,
    });
  }

  #filter(node: number, rules: { input?: string; output: string }): void {
    const nft = (input: string): void =>
      void execFileSync(
        'ip',
        ['netns', 'exec', `enxame-${this.cluster.name}-node-${node}`, 'nft', '-f', '-'],
        { input },
      );
    nft(`table inet cut {
      chain in { type filter hook input priority -300; ${rules.input ?? ''} }
      chain out { type filter hook output priority 300; ${rules.output} }
    }`);
    this.#repairs.push(() => nft('delete table inet cut'));
  }
}
