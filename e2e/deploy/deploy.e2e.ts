/** Tests `enxame deploy` alongside `docker stack`, with failures, and from the client package with a token. */
import { expect } from 'chai';
import { once } from 'node:events';
import { copyFileSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { busyboxArchive, busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const quickly = `
    stop_signal: SIGKILL
    deploy:
      update_config: {monitor: 1s, failure_action: rollback}`;

describe('enxame deploy', function () {
  this.timeout(300_000);
  const cluster = new TestCluster('e2e-deploy', 1);
  const projects: ProjectDirectory[] = [];
  const projectOf = (files: Record<string, string>): ProjectDirectory => {
    const project = new ProjectDirectory(cluster.dockerEnvironment());
    projects.push(project);
    project.write(files);
    return project;
  };
  const enxame = (...args: string[]) =>
    run(process.execPath, [enxameMain, ...args], { env: cluster.dockerEnvironment(), timeoutMs: 120_000 });
  const runningIn = async (stack: string): Promise<string[]> =>
    (await cluster.docker(['stack', 'ps', '-q', '-f', 'desired-state=running', stack])).split('\n').sort();
  const inside = async (service: string, script: string): Promise<string> => {
    const [task] = await cluster.allRunning(service, 1);
    return cluster.docker(['exec', task?.Status.ContainerStatus?.ContainerID ?? '', 'sh', '-c', script]);
  };

  before(async () => {
    await cluster.up();
    await loadBusybox(cluster);
  });
  after(async () => {
    for (const project of projects) project.remove();
    await cluster.end();
  });

  it('replaces no task when it alternates with docker stack deploy, and prunes only when told to', async () => {
    const project = projectOf({
      'compose.yaml': `
version: "3.9"
services:
  web:
    image: ${busyboxImage}
    command: sleep 1d
    environment: [B=2, A=1]
    depends_on: [db]
    ports: ["5432"]
    secrets: [token]
    configs: [{source: settings, target: /etc/settings}]${quickly}
  db:
    image: ${busyboxImage}
    container_name: database
    command: [sleep, 1d]
    volumes: [data:/data]${quickly}
volumes: {data: }
secrets: {token: {file: token.txt}}
configs: {settings: {file: settings.txt}}
`,
      'token.txt': 'first-token',
      'settings.txt': 'a=1',
    });
    await project.deploy('-p', 'both', '--yes');
    expect(await inside('both_web', 'nslookup -type=a database. | grep -c ^Name')).to.equal('1');
    const tasks = await runningIn('both');
    await cluster.docker(['stack', 'deploy', '--detach', '-c', join(project.path, 'compose.yaml'), 'both']);
    expect(await project.deploy('-p', 'both', '--yes')).to.include(
      'web   update (label enxame.depends-on, label enxame.own-names)',
    );
    expect(await runningIn('both')).to.deep.equal(tasks);

    project.write({ 'token.txt': 'second-token' });
    expect(await project.deploy('-p', 'both', '--json')).to.not.match(/second-token|c2Vjb25k/);
    expect(await project.deploy('-p', 'both', '--yes')).to.include(
      'web   update (secret token)\n      ! is down while its only task is replaced',
    );
    expect(await inside('both_web', 'cat /run/secrets/token')).to.equal('second-token');

    project.write({ 'less.yaml': 'services: {web: !reset null}\nsecrets: !reset null\n' });
    const less = ['-p', 'both', '-f', 'compose.yaml', '-f', 'less.yaml', '--yes'];
    expect(await project.deploy(...less)).to.include('service both_web is no longer in the project');
    expect(await project.deploy(...less, '--prune')).to.include(
      'Removed service both_web\nRemoved secret both_token\n',
    );
    expect(await cluster.docker(['stack', 'services', '--format', '{{.Name}}', 'both'])).to.equal('both_db');
  });

  it('plans without changing anything, refuses a wrong label first, and deploys canaries, cron jobs and autoscaled services', async () => {
    const labelled = (labels: string): string => `
    image: ${busyboxImage}
    command: sleep 1d
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 1s}, labels: {${labels}}}`;
    const project = projectOf({
      'compose.yaml': `services:
  report:${labelled('enxame.cron: "0 3 1 1 *"')}
  worker:${labelled('enxame.scale: 1..3, enxame.scale.cpu: "70"')}
  web:${labelled('enxame.rollout: cannary, enxame.rollout.step-time: 1s')}
    environment: {RELEASE: "1"}
`,
    });
    const refused = await project.tryDeploy('-p', 'labels', '--yes');
    expect(refused.code).to.equal(1);
    expect(refused.stderr).to.match(/compose\.yaml:12: service web: invalid label enxame\.rollout=cannary/);
    project.edit('compose.yaml', 'cannary', 'canary');
    project.write({
      'traefik.yaml': 'services: {worker: {deploy: {labels: {traefik.http.routers.a.rule: Host(`a.test`)}}}}',
    });
    const ignored = await project.tryDeploy(
      '-p',
      'labels',
      '-f',
      'compose.yaml',
      '-f',
      'traefik.yaml',
      '--dry-run',
    );
    expect(ignored.stderr).to.include('service worker: its Traefik labels are not switched on');
    expect(await project.deploy('-p', 'labels', '--dry-run')).to.match(/3 to create[^]*All tasks fit/);
    expect(await cluster.docker(['service', 'ls', '-q', '-f', 'name=labels_'])).to.equal('');

    expect(await project.deploy('-p', 'labels', '--yes')).to.match(/report +scheduled/);
    project.edit('compose.yaml', 'RELEASE: "1"', 'RELEASE: "2"');
    expect(await project.deploy('-p', 'labels', '--yes')).to.include('canary step');
    expect(await inside('labels_web', 'echo $RELEASE')).to.equal('2');
    expect(await project.deploy('-p', 'labels')).to.include('labels: 3 unchanged');
  });

  it('ships bound files, applies host settings, goes on after Ctrl-C, and exits 1 after a rollback', async () => {
    const project = projectOf({
      'compose.yaml': `
name: app
services:
  web:
    image: ${busyboxImage}
    command: sh /scripts/start.sh
    shm_size: 7m
    tmpfs: /cache:size=1m,uid=1000
    volumes: [./scripts:/scripts:ro]
    pre_start: [{command: sleep 1}]${quickly}
`,
      'scripts/start.sh': 'sleep 1d\n',
      'scripts/lib/empty': '',
    });
    const interrupted = project.start('--yes');
    const exit = once(interrupted, 'exit');
    await eventually(
      'the hook starts',
      60_000,
      async () => (await cluster.tasks('app_web-pre-start')).length > 0,
    );
    interrupted.kill('SIGINT');
    expect(await exit).to.deep.equal([130, null]);
    expect((await enxame('stack', 'status', 'app', '--watch')).stdout).to.match(/app is up\n$/);
    await project.deploy('--yes');
    expect(await cluster.tasks('app_web-pre-start')).to.have.length(1);
    const facts = 'wc -c < /scripts/lib/empty; stat -c %u /cache; grep -o size=7168k /proc/mounts';
    expect(await inside('app_web', facts)).to.equal('0\n1000\nsize=7168k');

    project.write({ 'scripts/start.sh': 'echo cannot find the catalogue; exit 3\n' });
    const { code, stdout, stderr } = await project.tryDeploy('--yes');
    expect([code, stderr]).to.deep.equal([1, 'enxame: the deployment of app failed\n']);
    expect(stdout)
      .to.include('| cannot find the catalogue')
      .and.include('Rolled back to the previous version: web\n');
    expect(await inside('app_web', 'cat /scripts/start.sh')).to.equal('sleep 1d');
  });

  it('lets a second deployment wait for a migration, survives its client and the leader, and undoes the whole stack', async () => {
    const compose = (release: string, more = ''): Record<string, string> => ({
      'compose.yaml': `
name: site
services:
  api:
    image: ${busyboxImage}
    command: sleep 1d
    volumes: [data:/data]
    secrets: [key]
    pre_start: [{command: [sh, -c, 'until [ ${release} != 2 -o -e /data/go ]; do sleep 0.1; done; echo ${release} >> /data/log']}]${quickly}
  web:
    image: ${busyboxImage}
    command: [sh, -c, '[ ${release} != bad ] && exec sleep 1d']
    depends_on: [api]${quickly}
${more}
volumes: {data: }
secrets: {key: {file: key.txt}}
`,
      'key.txt': `key-${release}`,
    });
    const project = projectOf(
      compose('1', `  cache:\n    image: ${busyboxImage}\n    command: sleep 1d${quickly}`),
    );
    const state = () => inside('site_api', 'cat /run/secrets/key; echo; xargs < /data/log');
    const services = async () =>
      (await cluster.docker(['stack', 'services', '--format', '{{.Name}}', 'site'])).split('\n').sort();
    await project.deploy('--yes');

    project.write(compose('2'));
    const late = await project.tryDeploy(
      '--yes',
      '--prune',
      '--timeout',
      '1s',
      '--message',
      'drop the cache',
    );
    expect(late.code).to.equal(1);
    expect(late.stderr).to.match(/deployment 2 of site goes on.*enxame stack cancel site/);
    const second = await project.tryDeploy('--yes', '--timeout', '1s');
    expect(second.stdout).to.match(/^Waiting for deployment 2 of site by root .*drop the cache/);
    expect(second.code).to.equal(1);
    process.kill(cluster.managerPid(1), 'SIGKILL');
    await eventually('the migration may end', 60_000, () => inside('site_api', 'touch /data/go; echo ok'));
    expect(await enxame('stack', 'status', 'site', '--watch')).to.include({ code: 0 });
    expect([await state(), await services()]).to.deep.equal([
      'key-2\n1 2',
      ['site_api', 'site_api-pre-start', 'site_web'],
    ]);

    project.write(compose('bad'));
    const failed = await project.tryDeploy('--yes', '--on-failure', 'rollback');
    expect([failed.code, failed.stderr]).to.deep.equal([
      1,
      'enxame: the deployment of site failed, and the stack is back at deployment 2\n',
    ]);
    expect(failed.stdout).to.include('The data stays migrated');
    expect(await state()).to.equal('key-2\n1 2 bad');
    expect(await enxame('stack', 'status', 'site')).to.include({ code: 1 });

    await cluster.docker(['service', 'update', '-d', '--label-add', 'by=hand', 'site_web']);
    const undone = await enxame('stack', 'undo', 'site', '--to', '1', '--yes');
    expect(undone.stdout, undone.stderr).to.match(
      /label by: hand \(overwrites[^]*site is back at deployment 1\n$/,
    );
    expect(await state()).to.equal('key-1\n1 2 bad');
    expect(await services()).to.include('site_cache');
    const tasks = await runningIn('site');
    expect(await enxame('stack', 'undo', 'site')).to.include({ code: 0 });
    expect(await runningIn('site')).to.deep.equal(tasks);
    expect((await enxame('stack', 'history', 'site')).stdout).to.match(
      /\n2 .* succeeded +"drop the cache"[^]*\n3 .* failed /,
    );
    expect((await enxame('stack', 'ls')).stdout).to.match(/\nsite +4 +6 +succeeded/);
    expect((await enxame('events')).stdout).to.include('Deployment 3 of site failed');
  });

  it("says before and after a deployment that the new image has left the old one's VOLUME", async () => {
    const dockerfile = (path: string) => ({ Dockerfile: `FROM ${busyboxImage}\nVOLUME ${path}\n` });
    const project = projectOf({
      ...dockerfile('/data'),
      'compose.yaml': `name: moved\nservices:\n  db:\n    build: .\n    command: sleep 1d${quickly}\n`,
    });
    await project.deploy('--yes');
    await inside('moved_db', 'echo precious > /data/file');
    project.write(dockerfile('/data/18'));
    const { code, stdout, stderr } = await project.tryDeploy('--yes');
    expect(code).to.equal(0);
    expect(stdout).to.match(/only if the new image has this VOLUME[^]*moved_db:\/data +! no longer mounted/);
    expect(stdout + stderr).to.include('it runs without its anonymous volume at /data,');
    expect((await enxame('stack', 'undo', 'moved', '--yes')).stdout).to.include(
      'no longer mounts an anonymous volume',
    );
    expect(await inside('moved_db', 'cat /data/file')).to.equal('precious');
  });

  it('passes ports along, keeps an anonymous volume through an undo, and takes back an update that pauses', async () => {
    const service = (name: string, more: string, command = 'sleep 1d'): string =>
      `  ${name}: {image: ${busyboxImage}, command: ${command}, stop_signal: SIGKILL, ${more}, deploy: {update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}}\n`;
    const compose = (...services: string[]) => ({
      'compose.yaml': `name: pass\nservices:\n${services.join('')}`,
    });
    const [a, b] = [service('a', 'ports: ["18441:80"]'), service('b', 'ports: ["18442:80"]')];
    const project = projectOf(
      compose(service('a', 'ports: ["18440:80"]'), service('b', 'ports: ["18441:80"]')),
    );
    expect(await project.deploy('--yes'))
      .to.include('Not confirmed: a published port was closed: task pass_a.1 did not listen on port 80')
      .and.include('pass is deployed, but not all of it was seen to work');
    const db = service('db', 'volumes: [/data], ports: ["18440:80"]');
    project.write(compose(db, a, b));
    await project.deploy('--yes');
    await inside('pass_db', 'echo precious > /data/file');

    const undone = await enxame('stack', 'undo', 'pass', '--yes');
    expect(undone.stdout, undone.stderr).to.match(/pass_db is stopped instead of removed[^]*is back at/);
    await eventually(
      'the container of db is removed',
      60_000,
      async () => (await cluster.tasks('pass_db')).length === 0,
    );
    await project.deploy('--yes');
    expect(await inside('pass_db', 'cat /data/file')).to.equal('precious');

    project.write(compose(db, a, service('b', 'ports: ["18442:80"]', `[sh, -c, 'echo no licence; exit 3']`)));
    const { code, stdout } = await project.tryDeploy('--yes');
    expect(code).to.equal(1);
    expect(stdout, stdout).to.include('| no licence').and.include('Rolled back to the previous version: b\n');
    expect(await inside('pass_b', 'echo up')).to.equal('up');
  });

  it("keeps an undo's tasks in the next deployment, and the serving version if an undo's image is gone", async () => {
    const gone = '127.0.0.1:1/gone:1';
    const project = projectOf({});
    const archive = join(project.path, 'image.tar');
    writeFileSync(archive, await busyboxArchive(gone, { Env: ['PATH=/bin', 'V=gone'] }));
    await cluster.docker(['load', '-q', '-i', archive]);
    // The tasks stay on the manager, so that no other node gets a copy of the image.
    const release = (image: string) => {
      project.write({
        'compose.yaml': `name: lost\nservices:\n  web: {image: '${image}', command: sleep 1d, stop_signal: SIGKILL, deploy: {placement: {constraints: [node.role == manager]}, update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}}\n`,
      });
      return project.deploy('--yes', '--resolve-image', 'never');
    };
    await release(gone);
    await release(busyboxImage);
    expect(await enxame('stack', 'undo', 'lost', '--yes')).to.include({ code: 0, stderr: '' });
    const undone = await runningIn('lost');
    await release(gone);
    expect(await runningIn('lost')).to.deep.equal(undone);

    await release(busyboxImage);
    const serving = await runningIn('lost');
    const id = await cluster.docker(['image', 'inspect', '-f', '{{.Id}}', gone]);
    // The containers of ended tasks hold the image.
    const ended = await cluster.docker(['ps', '-aq', '-f', `ancestor=${id}`]);
    if (ended !== '') await cluster.docker(['rm', '-f', ...ended.split('\n')]);
    await cluster.docker(['rmi', '-f', id]);
    const { code, stdout, stderr } = await enxame('stack', 'undo', 'lost', '--yes');
    expect(code, stdout).to.equal(1);
    expect(stderr).to.include('which no connected node has');
    expect(stdout).to.include('back to the version from before the undo: web');
    expect(await runningIn('lost')).to.deep.equal(serving);
    const format = '{{.Spec.TaskTemplate.ContainerSpec.Image}}';
    expect(await cluster.docker(['service', 'inspect', '-f', format, 'lost_web'])).to.equal(busyboxImage);
  });

  it('swaps host names, goes back to the image that a moved tag meant, and is not up without a gateway or a port', async () => {
    const service = (name: string, host: string): string =>
      `  ${name}: {image: moving, command: [sh, -c, 'echo ${name}$$V > /tmp/index.html; httpd -h /tmp -p 127.0.0.1:82; exec httpd -f -h /tmp'], environment: [HOST=${host}], stop_signal: SIGKILL, deploy: {labels: [enxame.http=${host}.test, enxame.http.port=80], update_config: {monitor: 1s}, rollback_config: {monitor: 1s}}}\n`;
    const project = projectOf({});
    const release = async (version: number, [first, second]: string) => {
      const archive = join(project.path, 'image.tar');
      writeFileSync(archive, await busyboxArchive('moving:latest', { Env: ['PATH=/bin', `V=${version}`] }));
      await cluster.docker(['load', '-q', '-i', archive]);
      project.write({
        'compose.yaml': `name: swap\nservices:\n${service('a', first!)}${service('b', second!)}`,
      });
      await project.deploy('--yes', '--resolve-image', 'never');
    };
    const gateway = new GatewayClient(cluster);
    const serves = (page: string) =>
      eventually(
        `x.test serves ${page}`,
        60_000,
        async () => (await gateway.send('https://x.test')).body === `${page}\n`,
      );
    await release(1, 'xy');
    await serves('a1');

    const statuses = new Set<number>();
    const watch = { isOver: false };
    const watching = (async () => {
      for (; !watch.isOver; await sleep(50))
        for (const host of 'xy') statuses.add((await gateway.send(`https://${host}.test`)).status);
    })();
    try {
      await release(2, 'yx');
      await serves('b2');
      const undone = await enxame('stack', 'undo', 'swap', '--yes');
      expect(undone.stdout, undone.stderr).to.include('swap is back at deployment 1: ');
      await serves('a1');
    } finally {
      watch.isOver = true;
      await watching;
    }
    expect([...statuses]).to.not.include(404);

    await enxame('gateway', 'disable');
    // The undo's digest must not keep this deployment from the tag's current image.
    const { code, stdout, stderr } = await project.tryDeploy('--yes', '--resolve-image', 'never');
    expect([code, stdout.includes('is up')], stderr).to.deep.equal([1, false]);
    expect(stderr).to.include('swap_a cannot be reached at https://y.test: the gateway is disabled');
    expect(await inside('swap_b', 'echo $V')).to.equal('2');
    expect(await enxame('stack', 'status', 'swap')).to.include({ code: 1 });
    await enxame('gateway', 'enable');
    await project.deploy('--yes', '--resolve-image', 'never');

    // A mistake in a label is taken back before any request meets it. The last case has a new task, which gets a minute.
    await eventually(
      'the gateway is back',
      60_000,
      async () => (await gateway.send('https://y.test').catch(() => undefined))?.status === 200,
    );
    for (const [label, reason, code = ''] of [
      ['port=81', 'but not on port 81'],
      ['port=82', 'listens on port 82 only on localhost'],
      ['protocol=h2c', 'GET / got no h2c response'],
      ['protocol=h2c', 'GET / got no h2c response', 'environment: {NEW: code}, '],
    ]) {
      project.write({
        'compose.override.yaml': `services: {a: {${code}deploy: {labels: [enxame.http.${label}]}}}`,
      });
      const mistake = project.tryDeploy('--yes', '--resolve-image', 'never');
      do expect((await gateway.send('https://y.test')).status).to.equal(200);
      while ((await Promise.race([mistake, sleep(100)])) === undefined);
      expect((await mistake).code).to.equal(1);
      expect((await mistake).stdout)
        .to.include('rolled back')
        .and.include(reason);
    }
    expect((await enxame('stack', 'status', 'swap')).stdout).to.match(/State: +failed/);
    expect((await gateway.send('https://y.test')).body).to.equal('a2\n');
    await cluster.docker(['stack', 'rm', 'swap']);
  });

  it('keeps shared directories together, and stops a renamed service before its successor writes', async () => {
    const project = projectOf({
      'compose.yaml': `
name: notes
services:
  db:
    image: ${busyboxImage}
    user: "1000"
    command: [sh, -c, 'trap "sleep 1; echo closes >> /log; exit" TERM; echo opens >> /log; touch /up/photo; sleep 1d & wait']
    volumes: [./app.log:/log, ./data/uploads:/up]
    deploy: {update_config: {monitor: 1s}}
  backup.test:
    image: ${busyboxImage}
    entrypoint: []
    command: sleep 1d
    volumes: [./data:/data:ro]${quickly}
  seed: {image: ${busyboxImage}, command: "true", restart: "no"}
`,
      'app.log': 'first\n',
    });
    const options = ['--yes', '--binds-as-volumes'];
    expect(await project.deploy(...options)).to.match(
      /Data:\n +notes_app.log +starts with files.*\n +notes_data +starts empty/,
    );
    await eventually(
      'the upload',
      10_000,
      async () => (await inside('notes_backup-test', 'ls /data/uploads')) === 'photo',
    );
    expect(await inside('notes_db', 'nslookup -type=a backup.test. | grep -c ^Name')).to.equal('1');

    project.edit('compose.yaml', '  db:', '  postgres:');
    const refused = await project.tryDeploy(...options);
    expect(refused.code).to.equal(1);
    expect(refused.stderr).to.include('at the same time as notes_db');
    expect(await project.deploy(...options, '--prune')).to.match(/notes_data +kept on /);
    expect(
      await inside('notes_postgres', 'until [ $(wc -l < /log) = 4 ]; do sleep 0.1; done; xargs < /log'),
    ).to.equal('first opens closes opens');
    expect(await cluster.tasks('notes_seed')).to.have.length(1);
  });

  it('keeps the built images of a service without tasks on two nodes, and builds a lost one again', async () => {
    const project = projectOf({
      'compose.yaml': 'name: kept\nservices: {job: {build: ., labels: {enxame.cron: "0 3 1 1 *"}}}',
      Dockerfile: `FROM ${busyboxImage}\nLABEL kept=1\n`,
    });
    const copiesOn = async (node: number): Promise<string[]> => [
      ...new Set((await cluster.docker(['images', '-qa', '-f', 'label=kept'], { node })).match(/\w+/g)),
    ];
    const nodes = (await cluster.docker(['node', 'ls', '-q'])).split('\n').map((_id, index) => index + 1);
    await project.deploy('--yes');
    project.edit('Dockerfile', 'kept=1', 'kept=2');
    await project.deploy('--yes');
    await cluster.docker(['builder', 'prune', '-af']);
    for (const node of nodes)
      await cluster.docker(['image', 'prune', '-af', '--filter', 'label=kept'], { node });
    expect((await Promise.all(nodes.map(copiesOn))).flat()).to.have.length(4);

    await cluster.docker(['rmi', '-f', ...(await copiesOn(1))]);
    expect(await project.deploy('--yes')).to.equal(
      'kept: 1 unchanged\n  schedule job: 0 3 1 1 *, in the time zone UTC\nkept is up\n',
    );
    await cluster.docker(['image', 'inspect', 'kept_job']);
    // A node may fetch the image again between two removals.
    await eventually('the build', 60_000, async () => {
      for (const node of nodes) await cluster.tryDocker(['rmi', '-f', ...(await copiesOn(node))], { node });
      return (await project.deploy('--dry-run')).includes('1 to build');
    });
    expect(await project.deploy('--yes')).to.include('Building .');
  });

  it('builds and deploys from the client package with the token of a deployer', async () => {
    const project = projectOf({
      'compose.yaml': `
name: blog
services:
  web:
    build: {context: ., args: [RELEASE]}
    volumes: [data:/data]${quickly}
      placement: {constraints: [node.role == worker]}
volumes: {data: }
`,
      Dockerfile: `FROM ${busyboxImage} AS unused\nRUN false\nFROM ${busyboxImage}\nARG RELEASE\nCOPY . /app\nRUN echo $RELEASE > /app/release\nCMD ["sleep", "1d"]\n`,
      '.dockerignore': '*\r\n!src\r\nsrc/*.log\r\n',
      '.env': 'RELEASE=1\n',
      'src/index.html': 'hello',
      'src/debug.log': 'private',
    });
    const client = projectOf({ 'package.json': '{"type": "module"}' });
    for (const name of readdirSync(dirname(enxameMain)).filter((file) => /^(enxame|build)/.test(file)))
      copyFileSync(join(dirname(enxameMain), name), join(client.path, name));
    project.program = join(client.path, 'enxame.js');
    const create = ['token', 'create', 'ci', '--quiet', '--role', 'deployer', '--stack', 'blog'];
    const token = await run(process.execPath, [enxameMain, ...create], { env: cluster.dockerEnvironment() });
    project.environment = { DOCKER_CONFIG: join(client.path, 'docker'), DOCKER_HOST: '', DOCKER_CONTEXT: '' };
    await eventually('the login', 60_000, async () => {
      const login = [project.program, 'login', `https://${cluster.addressOf(1)}:7443`];
      return (
        (await run(process.execPath, login, { env: project.environment, input: token.stdout })).code === 0
      );
    });
    await project.deploy('--yes');
    expect(await inside('blog_web', 'cd /app; find . -type f | sort; cat release')).to.equal(
      './release\n./src/index.html\n1',
    );
    project.write({ 'src/debug.log': 'ignored files change nothing' });
    expect(await project.deploy()).to.equal('blog: 1 unchanged\nblog is up\n');

    const tasks = await runningIn('blog');
    project.write({ 'root.yaml': 'services: {web: {cap_add: [SYS_ADMIN], deploy: {mode: global}}}' });
    const refused = await project.tryDeploy('-f', 'compose.yaml', '-f', 'root.yaml', '--yes');
    expect(refused.stderr).to.match(/service web: .*SYS_ADMIN[^]*Nothing was changed/);
    expect(await runningIn('blog')).to.deep.equal(tasks);

    project.edit('Dockerfile', 'RUN echo', 'RUN echo no compiler; exit 2; echo');
    const { code, stdout, stderr } = await project.tryDeploy('--yes');
    expect(code).to.equal(1);
    expect(stdout).to.include('\n  no compiler\n');
    expect(stderr).to.match(/^enxame: compose\.yaml:5: cannot build \.: .*non-zero code: 2\n$/);
  });

  it("leaves a path with its host's service until the new one listens", async () => {
    const service = (name: string, site: string, first: string): string => `
  ${name}:
    image: ${busyboxImage}
    command: [sh, -c, "${first}; mkdir /w; echo ${name} > /w/api; exec httpd -f -h /w"]
    labels: {enxame.http: ${site}, enxame.http.port: "80"}${quickly}`;
    const web = `name: split\nservices:${service('web', 'split.test', 'true')}`;
    const [project, gateway] = [projectOf({ 'compose.yaml': web }), new GatewayClient(cluster)];
    await project.deploy('--yes');
    await gateway.until('https://split.test/api');
    const [answers, watch] = [new Set<string>(), { isOver: false }];
    const watching = (async () => {
      for (; !watch.isOver; await sleep(50)) answers.add((await gateway.send('https://split.test/api')).body);
    })();
    try {
      project.write({ 'compose.yaml': web + service('api', 'split.test/api', 'sleep 3') });
      await project.deploy('--yes');
      await eventually('the new route', 30_000, () => answers.has('api\n'));
    } finally {
      watch.isOver = true;
      await watching;
    }
    expect([...answers]).to.deep.equal(['web\n', 'api\n']);
  });

  it('keeps connections from a back end that fails its check while it warms up', async () => {
    const file = (version: number): string => `name: warm
services:
  caller:
    image: ${busyboxImage}
    command: [sh, -c, "while :; do wget -qO- http://api/ >> /answers || echo failed >> /answers; sleep 0.1; done"]${quickly}
  api:
    image: ${busyboxImage}
    command:
      - sh
      - -c
      - |
        mkdir -p /w/cgi-bin; cd /w
        printf '#!/bin/sh\\nprintf "HTTP/1.0 500 Cold\\r\\n\\r\\n"' > cgi-bin/index.cgi; chmod +x cgi-bin/index.cgi
        (sleep ${3 * (version - 1)}; echo ${version} > next; mv next index.html) & exec httpd -f${quickly}
      replicas: 2
      labels: {enxame.check: ":80/"}`;
    const project = projectOf({ 'compose.yaml': file(1) });
    await project.deploy('--yes');
    await inside('warm_caller', 'until tail -n 1 /answers | grep -q 1; do sleep 0.1; done; : > /answers');
    project.write({ 'compose.yaml': file(2) });
    await project.deploy('--yes');
    expect((await inside('warm_caller', 'sort -u /answers')).split('\n')).to.deep.equal(['1', '2']);
    await cluster.docker(['stack', 'rm', 'warm']);
  });
});
