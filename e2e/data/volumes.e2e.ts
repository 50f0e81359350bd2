/** A real PostgreSQL on a local volume, with a client outside that writes all the time. No acknowledged row may be lost. */
import { expect } from 'chai';
import { eventually } from '../harness/cluster.js';
import { postgresChanges, postgresRoot, RecordingClient } from '../harness/postgres.js';
import { MachineCluster } from '../machines/cluster.js';

const stack = `
version: '3.8'
services:
  db:
    image: enxame/postgres:1
    ports: ['5432:5432']
    volumes: ['data:/data']
    deploy:
      restart_policy: { delay: 0s }
      update_config: { monitor: 1s }
volumes:
  data:
`;

/** Blocks the sending side of a copy while /root/hold exists. */
const senderWrapper = `#!/bin/sh
if [ "$1" = send ]; then
  touch /root/copying
  while [ -e /root/hold ]; do sleep 0.1; done
fi
exec /root/native/enxame-unpack "$@"
`;

describe('a database on a local volume', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('volumes');
  const sh = (script: string): Promise<string> => cluster.machine(1).sh(script);
  const until = (script: string): Promise<string> => cluster.machine(1).until(script, 120_000);
  const client = new RecordingClient(cluster.machine(1).address, (...command) =>
    cluster.segment.fromClient(...command),
  );
  const deploy = 'docker stack deploy --resolve-image never -c /root/stack.yml shop';
  const update = 'docker service update -d -q --no-resolve-image';
  const tasks = 'docker service ps --no-trunc --format "{{.Node}} {{.CurrentState}} {{.Error}}" shop_db';
  const taskId = 'docker service ps -q -f desired-state=running shop_db';
  const move = (to: number): string => `enxame volume move shop_data --to machine-${to}`;
  const availability = (number: number, value: string): Promise<string> =>
    sh(`docker node update --availability ${value} machine-${number}`);

  /** Checks that the database runs on this machine, accepts new rows, and has all earlier ones. */
  async function expectAllRowsOn(number: number): Promise<void> {
    await until(`${tasks} -f desired-state=running | grep "^machine-${number} Running"`);
    const before = client.acknowledged;
    await eventually('new rows', 120_000, async () => client.acknowledged >= before + 3);
    expect(await client.lost()).to.deep.equal([]);
  }

  async function replaceTask(command: string): Promise<void> {
    const old = await sh(taskId);
    await sh(command);
    await until(`${taskId} | grep -v ${old}`);
  }

  async function expectFailure(command: string, message: string | RegExp): Promise<void> {
    const { code, stderr } = await cluster.machine(1).trySh(command);
    expect(stderr, stderr).to.match(new RegExp(message));
    expect(code).to.equal(1);
  }

  before(async () => {
    await cluster.boot(3);
    await cluster.form();
    cluster.machine(1).write('/root/postgres.tar', postgresRoot());
    cluster.machine(1).write('/root/stack.yml', stack);
    await sh(`docker import ${postgresChanges} /root/postgres.tar enxame/postgres:1`);
    await Promise.all([availability(1, 'pause'), availability(3, 'pause')]);
    await sh(deploy);
    client.start();
    await expectAllRowsOn(2);
    await Promise.all([availability(1, 'active'), availability(3, 'active')]);
  });
  after(async () => {
    await client.stop();
    await cluster.end();
  });

  it('stays with its data in an update, although other nodes are emptier', async () => {
    const other =
      '--name other --restart-condition none --constraint node.hostname==machine-2 --stop-grace-period 1s';
    await sh(`docker service create -d -q --no-resolve-image ${other} enxame/postgres:1 busybox sleep 600`);
    await replaceTask(`${update} --env-add VERSION=2 shop_db`);
    await expectAllRowsOn(2);
  });

  it('finds its data after the stack was removed and deployed again', async () => {
    await replaceTask(`docker stack rm shop && until ${deploy}; do sleep 0.2; done`);
    await expectAllRowsOn(2);
    await sh('docker service rm other');
  });

  it('waits for its machine to reboot', async () => {
    await cluster.machine(2).reboot();
    await expectAllRowsOn(2);
    expect(await sh('docker service logs --raw shop_db 2>&1'))
      .to.contain('fast shutdown')
      .and.not.contain('not properly shut down');
  });

  it('waits for a drained node even without a pin, and suggests a fix', async () => {
    await expectFailure(
      `${update} --label-add enxame.volumes=yes shop_db`,
      'invalid label enxame.volumes=yes',
    );
    await availability(2, 'drain');
    expect(await until(`${tasks} | grep Pending`))
      .to.contain('waiting for machine-2')
      .and.contain('enxame volume move shop_data');
    await availability(2, 'active');
    await expectAllRowsOn(2);
    await sh(`${update} --label-add enxame.volumes=pinned shop_db`);
  });

  it('keeps running on the source when a move fails: a full disk, a cancellation', async () => {
    const task = await sh(taskId);
    const [source, target] = [cluster.machine(2), cluster.machine(3)];
    await target.sh('mount -t tmpfs -o size=5m tmpfs /var/lib/enxame/volumes');
    await expectFailure(move(3), 'not enough space on node machine-3');
    await target.sh('mount -o remount,size=1g /var/lib/enxame/volumes');

    source.write('/root/wrapper', senderWrapper, 0o755);
    const native = '/usr/lib/enxame/libs/images/native/build';
    await source.sh(`cp -a ${native} /root/native && mount --bind /root/wrapper ${native}/enxame-unpack`);
    await source.sh('touch /root/hold');
    // If the leader changes during the copy, the new leader starts again and checks the free space first.
    const filling = expectFailure(move(3), /No space left on device|not enough space on node/);
    await source.until('rm /root/copying', 120_000);
    await target.sh('mount -o remount,size=5m /var/lib/enxame/volumes');
    await source.sh('rm /root/hold');
    await filling;
    expect(await target.sh('ls -A /var/lib/enxame/volumes')).to.equal('');
    await target.until('umount /var/lib/enxame/volumes', 20_000);
    await expectAllRowsOn(2);

    await source.sh('touch /root/hold; rm -f /root/copying');
    const cancelled = expectFailure(move(3), 'the move was cancelled');
    await source.until('rm /root/copying', 120_000);
    await sh('enxame volume cancel shop_data');
    await cancelled;
    await expectAllRowsOn(2);
    expect(await sh(taskId)).to.equal(task);
  });

  it('moves with its data, although the command and the leader are killed during the copy', async () => {
    const source = cluster.machine(2);
    const pid = await sh(`${move(3)} >/dev/null 2>&1 & echo $!`);
    await source.until('rm /root/copying', 120_000);
    await sh(`kill -9 ${pid}`);
    const leader = await sh('docker node ls --format "{{.ManagerStatus}} {{.Hostname}}" | grep ^Leader');
    await cluster
      .machine(Number(leader.at(-1)))
      .sh('kill -9 $(find /run/enxame -name manager.pid -exec cat {} +)');
    await source.until('rm /root/copying', 120_000);
    await source.sh('rm /root/hold');
    expect(await until(move(3))).to.contain('Volume shop_data is now on machine-3.');
    await expectAllRowsOn(3);

    const { volumes } = JSON.parse(await sh('enxame volume ls --json')) as {
      volumes: { name: string; node: string; sizeBytes: number; usedBy: string[] }[];
    };
    expect(
      volumes.map(({ name, node, sizeBytes, usedBy }) => [name, node, sizeBytes > 1e7, usedBy]),
    ).to.deep.equal([
      ['shop_data', 'machine-2', true, []],
      ['shop_data', 'machine-3', true, ['shop_db.1']],
    ]);
    await expectFailure(move(2), 'machine-2 already has a non-empty volume named shop_data');
  });

  it('says where the data is when it starts elsewhere unpinned, and can fetch it', async () => {
    await client.stop();
    await sh(`${update} --label-add enxame.volumes=per-node shop_db`);
    await availability(1, 'pause');
    await availability(3, 'drain');
    await until(`${tasks} | grep "this node has only the old copy"`);
    await cluster.machine(2).until('docker container prune -f && docker volume rm shop_data', 60_000);
    expect(await until(`${tasks} | grep "^machine-2 Running"`)).to.contain('data is on machine-3');
    await until(
      'enxame status | grep "shop_db.1 runs on machine-2 without its data: volume shop_data is on machine-3"',
    );
    await until(
      'docker events --since 5m --until 0s -f type=volume-location | grep "its data is on machine-3"',
    );

    expect(await sh(`${move(2)} --replace`)).to.match(/has been renamed to shop_data-replaced-\d+/);
    expect(await eventually('the database', 60_000, () => client.lost())).to.deep.equal([]);
    expect(await sh(tasks)).to.not.contain('data is on');
  });

  it('forgets the location of a volume that was removed', async () => {
    await expectFailure('enxame volume rm --yes shop_data --node machine-2', 'service shop_db mounts it');
    await sh('docker stack rm shop');
    const locations = 'curl -sS --unix-socket /run/enxame/docker.sock http://node/enxame/v1/volume-locations';
    expect(await sh(locations)).to.contain('shop_data');
    await expectFailure(
      'enxame volume rm --yes shop_data',
      /several nodes \(machine-2, machine-3\) have a volume named/,
    );
    await expectFailure('enxame volume rm shop_data --node machine-2', 'add --yes');
    expect(await sh('enxame volume rm --yes shop_data --node machine-2')).to.contain('It has no backup');
    await cluster.machine(3).until('docker volume rm shop_data', 60_000);
    await until(`${locations} | grep -F '"locations":[]'`);
  });
});
