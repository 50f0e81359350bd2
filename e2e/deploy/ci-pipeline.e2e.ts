/** Runs the commands of docs/deploy/ci.md as a CI runner would: with the client package, a token and an empty home. */
import { expect } from 'chai';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parse } from 'yaml';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from '../harness/cluster.js';
import { ProjectDirectory } from '../harness/project-directory.js';

const repository = fileURLToPath(new URL('../../..', import.meta.url));
const page = readFileSync(join(repository, 'docs/deploy/ci.md'), 'utf8');
const [tokenCommand = '', gitHub = '', gitLab = '', gitHubPreview = '', gitLabPreview = ''] = [
  ...page.matchAll(/^```\w+\n([^]*?)\n```/gm),
].map(([, text]) => text);
const gitHubJob = (parse(gitHub) as { jobs: { deploy: { env: object; steps: { run?: string }[] } } }).jobs
  .deploy;
const scripts = {
  GitHub: gitHubJob.steps.flatMap((step) => step.run ?? []),
  GitLab: (parse(gitLab) as { deploy: { script: string[] } }).deploy.script,
};

type Step = { run?: string; if?: string };
const previewSteps = (parse(gitHubPreview) as { jobs: { preview: { steps: Step[] } } }).jobs.preview.steps;
const gitLabJobs = parse(gitLabPreview) as Record<string, { before_script?: string[]; script?: string[] }>;
/** For each, the script that opens a preview and the one that closes it. */
const previewScripts = {
  GitHub: ['==', '!='].map((other) =>
    previewSteps.flatMap((step) => (step.if?.includes(other) ? [] : (step.run ?? []))),
  ),
  GitLab: ['preview', 'remove-preview'].map((job) => [
    ...gitLabJobs['.preview']!.before_script!,
    ...gitLabJobs[job]!.script!,
  ]),
};

describe('the pipelines in docs/deploy/ci.md', function () {
  this.timeout(400_000);
  const cluster = new TestCluster('e2e-ci', 0);
  const project = new ProjectDirectory({});
  const work = mkdtempSync(join(tmpdir(), 'enxame-ci-'));
  let variables: Record<string, string>;

  const commit = (command: string): void =>
    project.write({
      'compose.yaml': 'services: {web: {build: ., init: true, restart: always}}\n',
      Dockerfile: `FROM ${busyboxImage}\nCMD ${command}\n`,
    });
  function runJob(script: readonly string[], more: Record<string, string> = {}): Promise<CommandResult> {
    const HOME = mkdtempSync(join(work, 'home-'));
    const env = {
      ...variables,
      ...more,
      HOME,
      PATH: `${HOME}/bin:${process.env['PATH']}`,
      npm_config_prefix: HOME,
      npm_config_offline: 'true',
    };
    const words = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    return run('env', ['-i', '-C', project.path, ...words, 'sh', '-ec', script.join('\n')], {
      timeoutMs: 300_000,
    });
  }

  before(async () => {
    await cluster.start();
    await loadBusybox(cluster);
    const packing = `import { makeClientPackage } from '${repository}deploy/package/client.mjs'; console.log(makeClientPackage('${work}'))`;
    const client = await run(process.execPath, ['--input-type=module', '-e', packing]);
    const words = [enxameMain, ...tokenCommand.split(' ').slice(1), '--quiet'];
    const token = await run(process.execPath, words, { env: cluster.dockerEnvironment() });
    expect([client.code, token.code], client.stderr + token.stderr).to.deep.equal([0, 0]);
    const url = `https://${cluster.addressOf(1)}:7443`;
    variables = {
      ENXAME_TOKEN: token.stdout.trim(),
      ENXAME_URL: url,
      ENXAME_CLIENT: `file://${client.stdout.trim()}`,
    };
    await eventually(
      'the HTTPS port',
      60_000,
      async () => (await run('curl', ['-sk', '--noproxy', '*', url])).code === 0,
    );
  });
  after(async () => {
    project.remove();
    rmSync(work, { recursive: true, force: true });
    await cluster.end();
  });

  it("give GitHub's job its variables, in a workflow that passes actionlint", async () => {
    expect(gitHubJob.env).to.have.keys(Object.keys(variables));
    for (const input of [gitHub, gitHubPreview]) {
      const { code, stdout, stderr } = await run(join(repository, 'build/tools/bin/actionlint'), ['-'], {
        input,
      });
      expect(code, stdout + stderr).to.equal(0);
    }
  });

  for (const [name, script] of Object.entries(scripts)) {
    it(`build and deploy a commit as on ${name}`, async () => {
      commit(`echo ${name} > /tmp/version; sleep 600`);
      const { code, stdout, stderr } = await runJob(script);
      expect(code, stdout + stderr).to.equal(0);
      const container = await cluster.docker(['ps', '-ql', '-f', 'name=shop_web', '-f', 'status=running']);
      expect((await cluster.docker(['exec', container.trim(), 'cat', '/tmp/version'])).trim()).to.equal(name);
    });
  }

  for (const [name, jobs] of Object.entries(previewScripts))
    it(`open and close a preview as on ${name}`, async () => {
      const enxame = (...words: string[]) =>
        run(process.execPath, [enxameMain, ...words], { env: cluster.dockerEnvironment() });
      await enxame('preview', 'enable', 'shop', '--domain', 'preview.example.test');
      const ENXAME_TOKEN = (
        await enxame('token', 'create', '-q', name, '--previews-of', 'shop')
      ).stdout.trim();
      const counts: number[] = [];
      for (const script of jobs) {
        const { code, stdout, stderr } = await runJob(script, {
          ENXAME_TOKEN,
          NUMBER: '7',
          CI_MERGE_REQUEST_IID: '7',
        });
        expect(code, stdout + stderr).to.equal(0);
        counts.push(
          (await cluster.docker(['service', 'ls'])).match(/shop--.r-7_web +replicated +1\/1/g)?.length ?? 0,
        );
      }
      expect(counts).to.deep.equal([1, 0]);
    });

  it('fail for a commit that crashes', async () => {
    commit('exit 7');
    const { code, stdout, stderr } = await runJob(scripts.GitLab);
    expect(code, stdout + stderr).to.equal(1);
    expect(stdout + stderr).to.match(/code 7|exit \(7\)/);
  });
});
