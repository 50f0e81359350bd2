/** Follows docs/deploy/gpus.md with made-up GPUs on a worker, and docs/deploy/secrets.md with `age` and `pass`. */
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { addGpus } from '../harness/made-up-gpus.js';
import { ProjectDirectory } from '../harness/project-directory.js';

describe('what a project needs from outside', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-devices', 1);
  const project = new ProjectDirectory({});
  const home = { GNUPGHOME: `${project.path}/gnupg`, PASSWORD_STORE_DIR: `${project.path}/store` };
  project.environment = { ...cluster.dockerEnvironment(), ...home };
  const base = `image: '${busyboxImage}', init: true, restart: always`;
  const logsOf = (service: string, count: number): Promise<string[]> =>
    eventually(`the logs of ${service}`, 30_000, async () => {
      const lines = (await cluster.docker(['service', 'logs', '--raw', service])).split('\n').filter(Boolean);
      return lines.length >= count && lines.sort();
    });

  before(async () => {
    await cluster.up();
    await addGpus(cluster, 2);
    await Promise.all([loadBusybox(cluster), loadBusybox(cluster, 2)]);
  });
  after(async () => {
    await run('gpgconf', ['--kill', 'all'], { env: home });
    project.remove();
    await cluster.end();
  });

  describe('a secret from a command', () => {
    const options = ['-p', 'shop', '--yes', '--resolve-image', 'never'];
    const write = (command: string): void =>
      project.write({
        'compose.yaml': `
services:
  web: {${base}, secrets: [stripe], environment: {MAIL: "secret://mail"}, command: [sh, -c, 'echo "$$MAIL|$$(cat /run/secrets/stripe)"; exec sleep 600']}
secrets:
  stripe: {x-command: pass show shop/stripe}
  mail: {x-command: ${command}}
  unused: {x-command: "false"}`,
      });
    before(async () => {
      const script = `cd ${project.path}; mkdir -m 700 gnupg
        gpg --batch --passphrase '' --quick-generate-key shop future-default default
        pass init shop; echo 'hidden $1' | pass insert -e shop/stripe
        age-keygen -o key.txt; echo 'hidden {{.Task.ID}} \${A}' | age -e -i key.txt -o mail.age`;
      const { code, stderr } = await run('sh', ['-ec', script], { env: home });
      expect(code, stderr).to.equal(0);
    });

    it('does not run unasked, even in a dry run', async () => {
      write('touch ran');
      const { code, stderr } = await project.tryDeploy(...options, '--dry-run');
      expect([code, (await run('test', ['-e', `${project.path}/ran`])).code]).to.deep.equal([1, 1]);
      expect(stderr).to.include('mail: touch ran').and.include('--allow-commands');
    });

    it('changes nothing if it fails', async () => {
      write('age -d -i key.txt missing.age');
      const { code, stderr } = await project.tryDeploy(...options, '--allow-commands');
      expect([code, await cluster.docker(['secret', 'ls', '-q'])]).to.deep.equal([1, '']);
      expect(stderr).to.include('the command of secret mail exited with code 1');
    });

    it('reaches the program unchanged, and is never printed', async () => {
      write('age -d -i key.txt mail.age');
      for (const more of [['--dry-run', '--json'], [], ['--dry-run', '--json']]) {
        const { code, stdout, stderr } = await project.tryDeploy(...options, '--allow-commands', ...more);
        expect(code, stdout + stderr).to.equal(0);
        expect(stdout + stderr).not.to.match(/hidden [${]|aGlkZGVu/);
      }
      expect(await logsOf('shop_web', 1)).to.deep.equal(['hidden {{.Task.ID}} ${A}|hidden $1']);
    });
  });

  describe('a GPU', () => {
    const report = 'echo $GPU_MAKER $(cat /lib/driver) /dev/gpu*';
    const runWith = (node: number, ...options: string[]) =>
      cluster.tryDocker(['run', '--rm', ...options, busyboxImage, 'sh', '-c', report], { node });

    it('is given to a container with its variables, files and hooks', async () => {
      for (const [option, devices] of [
        ['--gpus=all', '/dev/gpu0 /dev/gpu1'],
        ['--gpus=1', '/dev/gpu0'],
        ['--device=example.com/gpu=1', '/dev/gpu1'],
      ] as const) {
        const { stdout, stderr } = await runWith(2, option);
        expect(stdout + stderr).to.equal(`example the driver ${devices}\n`);
      }
      expect((await runWith(1, '--gpus=all')).stderr).to.include('No CDI file of this node');
    });

    it('is reserved or shared as the file asks, and "enxame why" says when none is free', async () => {
      const command = `command: [sh, -c, '${report.replaceAll('$', () => '$$')}; exec sleep 600']`;
      project.write({
        'compose.yaml': `
services:
  own: {${base}, ${command}, deploy: {replicas: 2, resources: {reservations: {devices: [{capabilities: [gpu], count: 1}]}}}}
  shared: {${base}, ${command}, gpus: all, deploy: {replicas: 2}}`,
      });
      await project.deploy('-p', 'ai', '--yes', '--resolve-image', 'never');
      expect([...(await logsOf('ai_own', 2)), ...(await logsOf('ai_shared', 2))]).to.deep.equal(
        ['0', '1', '0 /dev/gpu1', '0 /dev/gpu1'].map((end) => `example the driver /dev/gpu${end}`),
      );
      await cluster.docker(['service', 'scale', '--detach', 'ai_own=3']);
      await eventually('the reason', 20_000, async () => {
        const { stdout } = await run(process.execPath, [enxameMain, 'why', 'ai_own'], {
          env: project.environment,
        });
        return stdout.includes('not enough free gpu') && stdout.includes('it has no gpu');
      });
    });
  });
});
