/** Machines that reboot or power off under systemd, while a client outside sends requests through the other ones. */
import { expect } from 'chai';
import { busyboxImage } from '../harness/busybox-image.js';
import { eventually } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';
import type { MachineCluster } from '../machines/cluster.js';

/** A container entrypoint that logs the signals it receives, and takes longer than Docker's default of 10 s to exit. */
const slowToStop = `trap "echo TERM >> /log/signals" TERM; trap "echo INT >> /log/signals; sleep 11; echo done >> /log/signals; exit 0" INT; while :; do sleep 0.2; done`;

/** Needs three managers with the demo and busybox images. Only two are managers afterwards. */
export function testShutdown(cluster: MachineCluster): void {
  const numbers = [1, 2, 3];
  const sh = (script: string): Promise<string> => cluster.machine(1).sh(script);

  const replicas = (service: string, count: string): Promise<string> =>
    cluster
      .machine(1)
      .until(`docker service ls -f name=${service} --format "{{.Replicas}}" | grep "^${count}"`, 120_000);

  const answers = (number: number, port: number): Promise<unknown> =>
    eventually(`port ${port} of machine-${number}`, 60_000, async () => {
      const url = `http://${cluster.machine(number).address}:${port}/json?[1-6]`;
      return (await cluster.segment.fromClient('curl', '-sS', '--fail-early', '-m', '2', url)).code === 0;
    });

  /** Returns the requests through these machines that failed during `action`. */
  async function failuresDuring(
    through: number[],
    ports: number[],
    action: () => Promise<void>,
  ): Promise<string[]> {
    for (const number of through) for (const port of ports) await answers(number, port);
    const hosts = through.map((number) => cluster.machine(number).address).join();
    const load = cluster.segment.askAll(`http://{${hosts}}:{${ports.join()}}/json`);
    const failure = await action().catch((error: unknown) => error);
    const { sent, failures } = await load.stop();
    if (failure !== undefined) throw failure;
    expect(sent).to.be.greaterThan(50);
    return failures;
  }

  before(async () => {
    await sh('docker service ls -q | xargs -r docker service rm');
    const create = 'docker service create -d -q --no-resolve-image';
    await sh(`${create} --name everywhere --mode global --restart-condition none -p 8080:8080 enxame/demo:1`);
    await replicas('everywhere', '3/3');
  });

  it('is drained, even as the leader, stops containers with their own signal and timeout, and runs them again', async () => {
    const leader = await sh('docker node ls --format "{{.ManagerStatus}} {{.Hostname}}" | grep ^Leader');
    const number = Number(leader.at(-1));
    const machine = cluster.machine(number);
    await sh(
      `docker service create -d -q --no-resolve-image --name single -p 8081:8080 --constraint node.hostname==${machine.name} enxame/demo:1`,
    );
    await replicas('single', '1/1');
    await sh(
      `docker service update -d -q --no-resolve-image --constraint-rm node.hostname==${machine.name} single`,
    );
    await machine.sh(
      `docker run -d --name slow --restart unless-stopped --stop-signal INT --stop-timeout 60 -v /root/log:/log ${busyboxImage} sh -c '${slowToStop}'`,
    );
    const state = 'docker inspect -f "{{.State.Status}} {{.State.Pid}}" slow';
    const before = await machine.sh(state);
    await machine.sh('systemctl restart enxame');
    expect(await machine.until(state, 60_000), 'after a restart of the service').to.equal(before);
    await machine.until('test "$(docker node ls --format "{{.Status}}" | grep -c Ready)" = 3', 60_000);

    const others = numbers.filter((other) => other !== number);
    expect(await failuresDuring(others, [8080, 8081], () => machine.reboot())).to.deep.equal([]);
    expect(await machine.sh('cat /root/log/signals')).to.equal('INT\ndone');
    await machine.until(`${state} | grep ^running`, 60_000);
    await machine.sh('docker rm -f slow');
    await replicas('everywhere', '3/3');
    await replicas('single', '1/1');
  });

  /** Starts a service on machine 2 or 3 that writes a last row when it is stopped. Returns its home and its standby's node. */
  async function createRows(volume: string, labels: string, protection: string) {
    const writing = 'trap "echo last >> /data/rows; exit" TERM; while :; do sleep 0.2; done';
    await sh(`docker service create -d -q --no-resolve-image --name rows --constraint node.hostname!=machine-1 \\
      --mount src=${volume},dst=/data ${labels} ${busyboxImage} sh -c '${writing}'`);
    await cluster.machine(1).until(`enxame volume ls | grep "^${volume} .* ${protection}"`, 120_000);
    await replicas('rows', '1/1');
    const number = Number((await sh('docker service ps rows --format {{.Node}}')).at(-1));
    return [cluster.machine(number), cluster.machine(5 - number)] as const;
  }

  it('hands a volume over although its daemon was stopped first', async () => {
    const [home, standby] = await createRows(
      'late',
      '-l enxame.standby=1m -l enxame.failover=auto',
      'automatic',
    );
    await home.sh('systemctl disable --now enxame');
    await home.reboot();
    await home.sh('systemctl enable --now enxame');
    await standby.until('grep last /var/lib/enxame/volumes/late/_data/rows', 30_000);
    await sh('docker service rm rows');
    await replicas('everywhere', '3/3');
  });

  itForRelease("finishes a drain's handover first, also with a manual failover", async () => {
    const [home, standby] = await createRows('rows', '-l enxame.standby=1h', 'old');
    // This holds up the handover until the shutdown.
    await home.sh(`docker run -d --rm --stop-signal KILL -v rows:/data ${busyboxImage} sleep 600`);
    await sh(`docker node update --availability drain ${home.name}`);
    await home.reboot({ hasAddress: false });
    await standby.until('grep last /var/lib/enxame/volumes/rows/_data/rows', 30_000);
    await home.reboot();
    await sh(`docker service rm rows; docker node update --availability active ${home.name}`);
    await replicas('everywhere', '3/3');
  });

  it('fails no request through the other machine when there is no quorum', async () => {
    // Machine 1 becomes a worker, and of the two managers one loses its power.
    // The demotion is refused until the manager that has just rebooted is back.
    await cluster.machine(2).until('docker node demote machine-1', 60_000);
    await cluster
      .machine(2)
      .until('docker node inspect machine-1 -f "{{.ManagerStatus}}" | grep nil', 60_000);
    await cluster.machine(3).pullPlug();
    const second = cluster.machine(2);
    await second.until('! timeout 20 docker node ls', 60_000);
    expect(await failuresDuring([1], [8080], () => second.reboot())).to.deep.equal([]);

    // Its task is replaced although it exited with 0 and the restart condition is `none`.
    await cluster.machine(3).boot();
    await second.until('docker ps -q -f name=everywhere | grep .', 120_000);
  });
}
