/** Runs a node from the tarball of `npm pack` on this machine's own Node.js, which may be as old as 20.19. */
import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, run } from '../harness/cluster.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
/** Without the Node.js and the other programs that set-up provides. */
const PATH = (process.env['PATH'] ?? '')
  .split(delimiter)
  .filter((folder) => !folder.startsWith(repository))
  .join(delimiter);

describe('the npm tarball', function () {
  this.timeout(1_200_000);
  const directory = mkdtempSync(join(tmpdir(), 'enxame-tarball-'));
  const enxame = 'node_modules/.bin/enxame';

  async function sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await run('sh', ['-ec', `cd ${directory}; ${script}`], {
      env: { PATH },
      timeoutMs: 1_100_000,
    });
    expect(code, `${stdout}${stderr}`).to.equal(0);
    return stdout.trim();
  }

  after(async () => {
    await sh(`[ ! -e ${enxame} ] || ${enxame} dev down --name e2e-tarball --purge`);
    rmSync(directory, { recursive: true, force: true });
  });

  it('installs without other packages, and leaves the clone as it was', async () => {
    // Pack a copy, because packing builds. The copy gets this tree's build, which saves minutes.
    await sh(`mkdir clone
      git -C ${repository} ls-files -z --cached --others --exclude-standard |
        tar -C ${repository} --null -T - --ignore-failed-read -c 2> /dev/null | tar -x -C clone
      (cd ${repository}; tar -c dist libs/*/native/build) | tar -x -C clone
      cd clone; git init -q; git -c user.name=test -c user.email=test@example.invalid commit -q --allow-empty -m test
      cp -al ${repository}/node_modules . 2> /dev/null || { rm -rf node_modules; cp -a ${repository}/node_modules .; }
      npm pack --pack-destination ..
      cmp package.json ${repository}/package.json; test ! -e dist/package
      cd ..; rm -rf clone; echo '{}' > package.json
      npm install --offline --no-audit --cache cache ./enxame-*.tgz`);
    expect(await sh('ls node_modules')).to.equal('enxame');
  });

  it('runs a service behind the gateway', async () => {
    const docker = `${repository}/build/tools/bin/docker -H unix:///run/enxame/e2e-tarball/node-1.sock`;
    await sh(`${enxame} dev up --name e2e-tarball --workers 0 --detach
      ${docker} load -q -i node_modules/enxame/build/demo/enxame-demo-1.tar
      ${docker} service create -q --no-resolve-image --name web -l enxame.http=web.test enxame/demo:1`);
    expect(await sh(`${docker} service ls --format {{.Replicas}}`)).to.equal('1/1');
    const address = await sh(`${docker} info --format {{.Swarm.NodeAddr}}`);
    await eventually('the gateway to serve', 120_000, async () =>
      (await sh(`curl -sSfkLm5 --noproxy '*' --connect-to ::${address}: http://web.test/`)).includes(
        'version 1',
      ),
    );
    const supervisor = await sh('readlink /proc/$(cat /run/enxame/e2e-tarball/supervisor.pid)/exe');
    expect(supervisor).to.equal(await sh('node -p process.execPath'));
  });
});
