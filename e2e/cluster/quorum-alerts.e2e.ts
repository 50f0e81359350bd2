/** Two of three managers, the leader among them, are lost for good. */
import { expect } from 'chai';
import { allDelivered, HttpReceiver } from '../harness/alert-receivers.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

describe('alerts without a quorum', function () {
  this.timeout(300_000);
  const cluster = new TestCluster('quorum-alerts', 0, 3);
  const managers = [1, 2, 3];
  const frozen: number[] = [];
  let receiver: HttpReceiver;
  let node: number;

  const enxame = async (...args: string[]): Promise<string> =>
    (await run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment(node) })).stdout;
  const about = (check: string) => receiver.notices().filter(({ key }) => key.startsWith(`${check}/`));

  before(async () => {
    await cluster.up();
    await cluster.allReachable(managers, 3, 90_000);
    node = ((await cluster.leader(managers)) % 3) + 1;
    receiver = await HttpReceiver.start(cluster.addressOf(1));
    await enxame('alert', 'add', 'ops', '--webhook', receiver.url, '--after', '0s');
    await cluster.docker(
      'service create -d --no-resolve-image --name stuck --constraint node.labels.gpu==yes unused'.split(' '),
    );
    await eventually('the problem on a follower', 90_000, async () =>
      (await enxame('events')).includes('Problem: Service stuck'),
    );
    await allDelivered(cluster);
  });
  after(async () => {
    for (const pid of frozen) process.kill(pid, 'SIGCONT');
    await receiver?.close();
    await cluster.end();
  });

  it('come from the manager that remains, even after it restarts', async () => {
    for (const lost of managers)
      if (lost !== node) frozen.push(cluster.agentPid(lost), cluster.managerPid(lost));
    for (const pid of frozen) process.kill(pid, 'SIGSTOP');
    process.kill(cluster.managerPid(node), 'SIGKILL');
    const notice = await eventually('the alert', 120_000, () => about('quorum')[0]);
    expect(notice).to.include({ type: 'problem', manager: `node-${node}` });
    expect(notice.message).to.contain('1 of 3 managers');
  });

  it('end when that manager continues alone, with the history and the open alerts', async () => {
    await cluster.docker(
      ['swarm', 'init', '--force-new-cluster', '--advertise-addr', cluster.addressOf(node)],
      { node },
    );
    await cluster.docker(['service', 'rm', 'stuck'], { node });
    for (const check of ['quorum', 'tasks']) {
      await eventually(`the end of ${check}`, 90_000, () => about(check).length > 1);
      expect(about(check).map(({ type }) => type)).to.deep.equal(['problem', 'resolved']);
    }
    expect(await enxame('events')).to.match(
      /stuck was created[^]*Problem: Service stuck[^]*Problem: The cluster has lost quorum[^]*Resolved: The cluster/,
    );
  });
});
