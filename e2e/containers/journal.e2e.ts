/** Container logs in the journal of a machine with systemd, through the journald socket and the syslog socket. */
import { expect } from 'chai';
import { busyboxArchive, busyboxImage } from '../harness/busybox-image.js';
import { MachineCluster } from '../machines/cluster.js';

describe('logs of containers in the journal', function () {
  this.timeout(400_000);
  const cluster = MachineCluster.ofThisRun('journal');

  before(async () => {
    await cluster.boot(1);
    await cluster.load(await busyboxArchive());
  });
  after(() => cluster.end());

  const write = (driver: string): Promise<string> => {
    const log = `--log-driver ${driver} --log-opt tag=shop/{{.Name}} --log-opt env=TIER`;
    const program = `sh -c 'echo out; echo err >&2'`;
    return cluster
      .machine(1)
      .sh(`docker run --name by-${driver} ${log} -e TIER=front ${busyboxImage} ${program}`);
  };

  it("have the container's fields with the journald driver", async () => {
    await write('journald');
    const ask = 'journalctl -o json CONTAINER_NAME=by-journald | grep err';
    expect(JSON.parse(await cluster.machine(1).until(ask, 20_000))).to.include({
      MESSAGE: 'err',
      PRIORITY: '3',
      SYSLOG_IDENTIFIER: 'shop/by-journald',
      TIER: 'front',
    });
    expect(await cluster.machine(1).sh('docker logs by-journald 2>/dev/null')).to.equal('out');
  });

  it('also arrive through the syslog driver', async () => {
    await write('syslog');
    const ask = 'journalctl -o cat -t shop/by-syslog | sort | paste -sd, | grep err,out';
    expect(await cluster.machine(1).until(ask, 20_000)).to.equal('err,out');
  });
});
