/** A service with an automatic failover that writes numbered rows on the leader's machine, and must never be stopped. */
import type { Operations } from '#libs/api-client';
import { expect } from 'chai';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import type { MachineCluster } from '../machines/cluster.js';
import type { Machine } from '../machines/machine.js';

const waitMs = 180_000;
/** A round pauses the writer, and the machines share two processors. */
const silenceSecondsMax = 5;
/** A second process would count from 1 again. */
const writing =
  'while read -r now _ < /proc/uptime; do echo "$((row += 1)) $now" >> /data/rows; sleep 0.2; done';

export class LeasedWriter {
  readonly #cluster: MachineCluster;
  readonly #name: string;
  readonly home: Machine;
  #container = '';

  private constructor(cluster: MachineCluster, name: string, home: Machine) {
    this.#cluster = cluster;
    this.#name = name;
    this.home = home;
  }

  /** Needs three managers. `name` is that of the service and of its volume. Resolves when the failover is automatic. */
  static async onLeader(cluster: MachineCluster, name: string): Promise<LeasedWriter> {
    const leader = await cluster
      .machine(1)
      .until('docker node ls --format "{{.ManagerStatus}} {{.Hostname}}" | grep ^Leader', waitMs);
    const home = cluster.machine(Number(leader.at(-1)));
    const constraint = `node.hostname==${home.name}`;
    home.write('/tmp/busybox.tar', await busyboxArchive());
    await home.sh(`docker load -q -i /tmp/busybox.tar
      docker service create -d --no-resolve-image --name ${name} --constraint ${constraint} --stop-signal KILL \\
        --mount src=${name},dst=/data -l enxame.standby=5s -l enxame.failover=auto ${busyboxImage} sh -c '${writing}'`);
    await home.until(`docker service ps ${name} --format {{.CurrentState}} | grep ^Running`, waitMs);
    // The standby needs another node.
    await home.sh(`docker service update -d --no-resolve-image --constraint-rm ${constraint} ${name}`);
    const writer = new LeasedWriter(cluster, name, home);
    await writer.#untilAutomatic();
    writer.#container = await writer.#inspect();
    return writer;
  }

  /** Asks the machines themselves, because the cluster's own report is under test. */
  async expectUndisturbed(): Promise<void> {
    const [name, { home }] = [this.#name, this];
    expect(await this.#inspect(), 'the container').to.equal(this.#container);
    expect(await this.#untilAutomatic(), 'the home').to.equal(home.name);
    expect(await home.sh('enxame volume ls')).to.match(new RegExp(`^${name} .* automatic$`, 'm'));

    const said = await home.sh(
      `cat /var/lib/enxame/volumes/${name}/_data/rows; echo now $(cat /proc/uptime)`,
    );
    const lines = said.split('\n').map((line) => line.split(' '));
    const misnumbered = lines.slice(0, -1).filter(([row], place) => Number(row) !== place + 1);
    expect(misnumbered, 'rows out of order').to.deep.equal([]);
    const silences = lines.slice(1).map(([, at], place) => Number(at) - Number(lines[place]![1]));
    expect(Math.max(...silences), 'seconds without a row').to.be.within(0.1, silenceSecondsMax);

    for (const machine of [1, 2, 3].map((number) => this.#cluster.machine(number))) {
      const found = await machine.sh(`docker volume ls -q -f name=${name}
        docker ps -a -f name=${name} --format {{.State}}; pgrep -cf '[-]-fence .*/deadlines/${name}$'; true`);
      expect(found.split('\n'), `volumes, containers and guards on ${machine.name}`).to.deep.equal(
        machine === home ? [name, 'running', '1'] : ['0'],
      );
    }
  }

  async remove(): Promise<void> {
    await this.home.sh(`docker service rm ${this.#name}`);
    await this.home.until(`docker volume rm ${this.#name}`, waitMs);
  }

  #inspect(): Promise<string> {
    const format = '{{.Id}} {{.State.Status}} {{.State.Pid}} {{.State.StartedAt}}';
    // A round may have paused it.
    return this.home.until(
      `docker inspect -f '${format}' $(docker ps -aq -f name=${this.#name}) | grep -v paused`,
      waitMs,
    );
  }

  /** Waits until a copy from after this call would take over by itself. Returns the home. */
  #untilAutomatic(): Promise<string> {
    const sinceMs = Date.now();
    return eventually('an automatic standby', waitMs, async () => {
      const { standbys } = JSON.parse(
        await this.home.sh('curl -sSf --unix-socket /var/run/docker.sock http://d/enxame/v1/volume-standbys'),
      ) as Operations['listVolumeStandbys']['response'];
      const state = standbys.find(({ volumes }) => volumes.includes(this.#name));
      if (!state?.isAutomatic || Date.parse(state.copiedAt!) < sinceMs)
        throw new Error(JSON.stringify(state));
      return state.home!;
    });
  }
}
