/**
 * Runs `enxame up`, `status`, `check`, `upgrade` and `machine rm` over real ssh, from a laptop that has only the
 * client. The first machine has a sudo user, the second has ufw, and the third has a login script that prints output.
 */
import { leaseMs } from '#libs/leases';
import { expect } from 'chai';
import { copyFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { demoImages, eventually } from '../harness/cluster.js';
import { itForRelease } from '../harness/release-only.js';
import { MachineCluster } from '../machines/cluster.js';
import { clientPackageBeside, makePackage, nodeDirectory, relabelPackage } from '../machines/installation.js';
import { Laptop } from '../machines/laptop.js';
import { LeasedWriter } from './leased-writer.js';

/** Sends requests until the file `end` exists. One curl asks all machines many times, because starting it is most of the work. */
const requests = `while [ ! -e end ]; do
  curl -sfm10 -o /dev/null -w 'code %{exitcode} from %{url}\\n' --rate 30/s -H 'Connection: close' 'http://10.0.1.1{${Array(20).fill('1,2,3').join()}}'
done | sed 's/^code 0 .*/answered/' | sort | uniq -c`;

/** As cloud-init writes it into root's authorized_keys, without its pause. */
const cloudInit = `command="echo 'Please login as the user \\"ana\\" rather than the user \\"root\\".';echo;exit 142"`;

describe('machines over ssh', function () {
  this.timeout(900_000);
  const cluster = MachineCluster.ofThisRun('up');
  const all = 'ana@10.0.1.11 root@10.0.1.12 root@10.0.1.13';
  let laptop: Laptop;
  let packageFile: string;

  before(async () => {
    packageFile = await makePackage();
    const first = await cluster.bootWithout(3);
    laptop = new Laptop(cluster.segment);
    await laptop.authorize(first, 'root', cloudInit);
    await laptop.authorize(first, 'ana');
    first.write('/etc/sudoers.d/ana', 'ana ALL=(ALL) NOPASSWD: ALL\n', 0o440);
    for (const number of [2, 3]) await laptop.authorize(cluster.machine(number));
    await cluster.machine(2).sh('ufw default deny incoming && ufw allow 22/tcp && ufw --force enable');
    cluster.machine(3).write('/root/.bashrc', 'echo Welcome to machine 3; echo Be careful >&2\n');
    await laptop.sh(`npm install -g --no-audit ${clientPackageBeside(packageFile)}`);
    copyFileSync(packageFile, join(laptop.home, basename(packageFile)));
  });
  after(async () => {
    await cluster.end();
    laptop?.remove();
  });

  const nodes = async (format: string): Promise<string[]> =>
    (await laptop.sh(`docker node ls --format '{{.Hostname}} ${format}'`)).split(/ *\n/).sort();
  const failureOf = async (command: string): Promise<string> => {
    const { code, stdout, stderr } = await laptop.trySh(command);
    expect(code, stdout + stderr).to.equal(1);
    expect(stderr).to.not.match(/^\s+at /m);
    return stdout + stderr;
  };
  const logins = async (number: number): Promise<number> =>
    Number(await cluster.machine(number).sh('journalctl --sync; journalctl -u ssh | grep -c Accepted; true'));

  it('has a client that needs neither root nor Linux, and says which commands need a node', async () => {
    const hide = 'mount -t tmpfs none /proc && mount -t tmpfs none /sys && mount -t tmpfs none /run';
    // Without /proc, the dynamic loader cannot find the libraries beside the program.
    const node = 'env LD_LIBRARY_PATH=/run/node/lib /run/node/bin/node';
    const user = 'setpriv --reuid 65534 --regid 65534 --clear-groups';
    const elsewhere = (command: string): string =>
      `chmod 755 . && unshare --mount sh -c '${hide} && cp -r ${nodeDirectory} /run && ${user} ${node} bin/enxame ${command}'`;
    expect(await failureOf(elsewhere('status'))).to.contain('no Docker context is selected');
    expect(await failureOf(elsewhere('daemon'))).to.contain('only the client is installed here');
    expect(await laptop.sh(elsewhere('--help'))).to.contain('upgrade');
  });

  itForRelease('says why it cannot log in, and what to do', async () => {
    // ufw drops packets to this port.
    const silent = await failureOf('enxame up --yes ssh://root@10.0.1.12:2222');
    expect(silent).to.match(/^Connecting to .*\n.*Connection timed out/);
    expect(await failureOf('enxame up --yes root@10.0.1.11')).to.contain('Use ana@10.0.1.11 instead.');
    expect(await failureOf('enxame up --yes nobody@10.0.1.11')).to.contain('Check the user name');
    expect(await failureOf('enxame up --yes root@10.0.1.77')).to.contain('Check that the machine is running');
  });

  itForRelease('asks for the sudo password at a terminal, and explains the problem without one', async () => {
    await laptop.authorize(cluster.machine(1), 'bob');
    await cluster.machine(1).sh('echo "bob:it\'s secret" | chpasswd && usermod -aG sudo bob');
    expect(await failureOf('enxame up bob@10.0.1.11')).to.contain('sudo needs a password, but stdin is not');
    const answer = (prompt: string, count: number, text: string): string =>
      `until [ "$(grep -cs '${prompt}' screen)" = ${count} ] || [ -e over ]; do sleep 0.1; done; echo "${text}"`;
    const answers = [
      answer('sudo password', 1, 'wrong'),
      answer('sudo password', 2, "it's secret"),
      answer('Continue', 1, 'n'),
    ];
    const { stdout } = await laptop.trySh(
      `{ ${answers.join('; ')}; } | { script -qfc 'enxame up bob@10.0.1.11' screen; touch over; }`,
    );
    expect(stdout).to.contain('add bob to the docker group').and.contain('cancelled; nothing was changed');
    expect(stdout).to.not.contain('secret');
  });

  it('creates a cluster from bare machines, with a docker command that works on the laptop and on the machines', async () => {
    const first = await laptop.sh('enxame up --yes --name prod ana@10.0.1.11 root@10.0.1.12');
    expect(first).to.contain('machine-2   open 2377/tcp, 2378/tcp, 2378/udp, 4789/udp, 7443/tcp in ufw');
    expect(first).to.match(/Cluster "prod" is up: 2 machines, 1 manager\.\n {2}docker context use prod\n/);
    expect(await logins(2)).to.equal(1);
    await laptop.sh('docker context use prod');
    expect(await nodes('{{.Status}} {{.ManagerStatus}}')).to.deep.equal([
      'machine-1 Ready Leader',
      'machine-2 Ready',
    ]);
    expect(await laptop.sh('ssh ana@10.0.1.11 "docker node ls && enxame status"')).to.contain(
      'No problems found.',
    );

    // The context already points to the cluster, so only the new machine is named.
    const second = await laptop.sh('enxame up --yes --name prod root@10.0.1.13');
    expect(second).to.contain('3 machines, 3 managers; it tolerates the loss of 1 manager.');
    const again = await laptop.sh(`enxame up --yes --name prod ${all}`);
    expect(again).to.contain('Nothing to do.').and.contain('Self-test passed on 3 of 3 nodes');
    expect(again).to.contain('The published test port on 3 nodes was reachable from another node.');
    expect(await logins(3)).to.equal(2);

    await laptop.sh(`docker load -i ${demoImages}/enxame-demo-1.tar`);
    await laptop.sh(
      'docker service create --no-resolve-image --name shop --replicas 3 -p 80:8080 enxame/demo:1',
    );
    for (const number of [1, 2, 3])
      await eventually(`machine ${number}`, 60_000, () =>
        laptop.sh(`curl -sm2 10.0.1.1${number} | grep 'version 1'`),
      );
  });

  itForRelease('follows the current Docker context, DOCKER_CONTEXT and DOCKER_HOST', async () => {
    expect(await laptop.sh('enxame status')).to.contain('3 nodes, 3 managers');
    expect(await laptop.sh('DOCKER_HOST=ssh://root@10.0.1.13 enxame status')).to.contain(
      '3 nodes, 3 managers',
    );
    expect(await failureOf('DOCKER_CONTEXT=gone enxame check')).to.contain('"gone" does not exist');
  });

  it('upgrades all nodes without a failed request or a stopped database, stops at a fault and continues', async () => {
    const container = '{{.Status.ContainerStatus.ContainerID}} {{.Status.ContainerStatus.PID}}';
    const running = (): Promise<string> =>
      laptop.sh(
        `docker inspect --type task --format '${container}' $(docker service ps -q -f desired-state=running shop)`,
      );
    // A busy machine needs more than a few seconds to start an agent, and a node that is down loses its tasks.
    await laptop.sh('docker swarm update --dispatcher-heartbeat 20s');
    const before = await running();
    const database = await LeasedWriter.onLeader(cluster, 'orders');
    const upgrade = `enxame upgrade --yes --package ${await relabelPackage(packageFile, '9.0.0', laptop.home)}`;
    const asked = laptop.sh(requests);
    try {
      await cluster.machine(3).sh('apt-mark hold enxame');
      const held = await failureOf(upgrade);
      expect(held, held).to.match(/machine-3: .*: failed[^]*Held packages[^]*run the same command again/);
      // The leader is upgraded last, so the order depends on who leads.
      const [upgraded] = /^machine-\d(?=: .* to 9.0.0: done$)/m.exec(held)!;
      await cluster.machine(3).sh('apt-mark unhold enxame');
      expect(await laptop.sh(upgrade))
        .to.match(/^machine-3: .* to 9.0.0: done$/m)
        .and.not.match(new RegExp(`^${upgraded}: `, 'm'));
    } finally {
      writeFileSync(join(laptop.home, 'end'), '');
    }
    const versions = (await nodes('{{.EngineVersion}}')).map((line) => line.replace(/ .*enxame\./, ' '));
    expect(versions).to.deep.equal(['machine-1 9.0.0', 'machine-2 9.0.0', 'machine-3 9.0.0']);
    expect(await asked).to.match(/^[1-9]\d+ answered$/);
    expect(await running()).to.equal(before);
    await database.expectUndisturbed();
    await database.remove();
  });

  itForRelease("upgrades a database's node that leads, and whose restart outlasts a lease", async () => {
    // With the default period, a new leader waits that long only for a node that has announced its restart.
    await laptop.sh('docker swarm update --dispatcher-heartbeat 5s');
    const database = await LeasedWriter.onLeader(cluster, 'invoices');
    const { home } = database;
    const slowStart = '/etc/systemd/system/enxame.service.d/slow.conf';
    home.write(slowStart, `[Service]\nExecStartPre=/bin/sleep ${leaseMs / 1_000 + 5}\n`);
    const said = await laptop.sh(
      `enxame upgrade --yes --package ${await relabelPackage(packageFile, '9.0.1', laptop.home)}`,
    );
    expect(said).to.match(new RegExp(`^${home.name} .* leader `, 'm'));
    await database.expectUndisturbed();
    await database.remove();
    await home.sh(`rm ${slowStart} && systemctl daemon-reload`);
    await laptop.sh('docker swarm update --dispatcher-heartbeat 20s');
  });

  itForRelease("gives a database's node its earlier version back if the new one does not start", async () => {
    const database = await LeasedWriter.onLeader(cluster, 'payments');
    const { home } = database;
    const fault = '/etc/systemd/system/enxame.service.d/fault.conf';
    home.write(fault, `[Service]\nExecStartPre=/bin/sh -c '! enxame --version | grep -F 9.0.3'\n`);
    const upgrade = `enxame upgrade --yes --package ${await relabelPackage(packageFile, '9.0.3', laptop.home)}`;
    expect(await failureOf(upgrade)).to.contain(`${home.name} is back on Enxame 9.0.1`);
    await home.sh(`rm ${fault}`);
    expect(await laptop.sh(upgrade)).to.contain('Every node now runs Enxame 9.0.3');
    await database.expectUndisturbed();
    await database.remove();
  });

  itForRelease("upgrades through another manager when the node of the context's is stopped", async () => {
    await cluster.machine(1).sh('systemctl stop enxame');
    await cluster.machine(2).until('docker node ls | grep machine-1 | grep Unreachable', 180_000);
    const upgrade = `enxame upgrade --package ${await relabelPackage(packageFile, '9.0.2', laptop.home)}`;
    // Without --yes it stops after the plan.
    const plan = await failureOf(upgrade);
    await cluster.machine(1).sh('systemctl start enxame');
    expect(plan).to.match(
      /^machine-1 +ssh:\/\/ana@10\.0\.1\.11 +manager +unhealthy[^]*Plan\n +machine-1 +change/m,
    );
    await cluster.machine(1).until('docker node ls | grep machine-1 | grep Ready | grep Reachable', 180_000);
  });

  itForRelease(
    "names other managers when the context's is dead, removes it, and keeps the context selected",
    async () => {
      await laptop.sh('docker swarm update --dispatcher-heartbeat 3s');
      expect(await failureOf('enxame machine rm --yes nobody@10.0.1.12')).to.contain(
        'still sees 10.0.1.12 as running',
      );
      await cluster.machine(1).pullPlug();
      expect(await failureOf('enxame status')).to.contain(
        'docker context update prod --docker host=ssh://root@10.0.1.12',
      );
      await cluster.machine(2).until('docker node ls | grep machine-1 | grep Unreachable', 180_000);
      const output = await laptop.sh('enxame machine rm --yes ana@10.0.1.11');
      expect(output).to.contain('Docker context "prod" now points to ssh://root@10.0.1.12.');
      expect(await nodes('{{.Status}}')).to.deep.equal(['machine-2 Ready', 'machine-3 Ready']);
    },
  );

  itForRelease('removes a running machine, drained and demoted, without a trace', async () => {
    const output = await laptop.sh('enxame machine rm --yes --purge root@10.0.1.12');
    expect(output).to.contain('machine-2: remove from the list of nodes: done');
    expect(output).to.contain('now points to ssh://root@10.0.1.13.').and.contain('A login script on');
    await cluster.machine(3).sh('rm /root/.bashrc');
    expect(await nodes('{{.Status}}')).to.deep.equal(['machine-3 Ready']);
    const left =
      'command -v enxame docker; ls /etc/enxame /var/lib/enxame/* 2>/dev/null; ufw status | grep -E "2377|2378|4789"; true';
    expect(await cluster.machine(2).sh(left)).to.equal('');
    expect(
      await laptop.sh('docker service ps -f desired-state=running --format {{.Node}} shop'),
    ).to.not.contain('machine-2');
  });

  itForRelease('keeps a machine while a service can run on no other node', async () => {
    await laptop.sh(`enxame up --yes --name prod root@10.0.1.12
      docker service create -q --no-resolve-image --name edge --constraint node.hostname==machine-2 enxame/demo:1`);
    expect(await failureOf('enxame machine rm --yes root@10.0.1.12')).to.contain(
      'service edge goes down and stays down',
    );
    expect(await nodes('{{.Availability}}')).to.deep.equal(['machine-2 Active', 'machine-3 Active']);
    await laptop.sh('docker service rm edge');
  });

  itForRelease(
    'keeps a machine whose node is stopped while a service needs its volume, and then removes it',
    async () => {
      await laptop.sh(`docker swarm update --dispatcher-heartbeat 3s
      docker service create -q --no-resolve-image --name db -l enxame.volumes=pinned --mount src=rows,dst=/data \\
        --constraint node.hostname==machine-2 enxame/demo:1`);
      await cluster.machine(2).sh('systemctl stop enxame');
      await cluster.machine(3).until('docker node ls | grep machine-2 | grep Down', 180_000);
      const remove = 'enxame machine rm --yes --purge root@10.0.1.12';
      expect(await failureOf(remove)).to.contain(
        'volume rows of db is on machine-2, and the node does not respond',
      );
      await cluster.machine(2).sh('test -d /var/lib/enxame/volumes/rows');
      await laptop.sh(`docker service rm db && ${remove}`);
      expect(await nodes('{{.Status}}')).to.deep.equal(['machine-3 Ready']);
      expect(
        await cluster.machine(2).sh('command -v enxame; ls /var/lib/enxame/* 2> /dev/null; true'),
      ).to.equal('');
    },
  );
});
