/** Runs the steps of `docs/start/tutorial.md` as they are written, and looks for the output that it shows. */
import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, type CommandResult } from '../harness/cluster.js';
import { exampleImages } from '../harness/example-images.js';
import type { MachineCluster } from '../machines/cluster.js';
import type { Laptop } from '../machines/laptop.js';
import { clientAddress } from '../machines/network-segment.js';

const page = readFileSync(new URL('../../../docs/start/tutorial.md', import.meta.url), 'utf8');
const steps = page.split(/^## (?=\d)/m).slice(1);
const localSteps = 2;
const publicName = 'shop.example.com';

/** `done` are the commands that the caller has run already. */
export async function followTutorialLocally(run: Terminal['run'], done: readonly string[]): Promise<void> {
  await importImages(run, 'DOCKER_HOST=unix:///run/enxame/dev/node-1.sock docker');
  await follow(steps.slice(0, localSteps), { run, done });
}

/** Pebble stands in for Let's Encrypt, and validates through the second machine, which has ufw. */
export async function followTutorialOnServers(
  servers: MachineCluster,
  laptop: Laptop,
  clone: string,
  done: readonly string[],
): Promise<void> {
  const run = (script: string): Promise<CommandResult> => laptop.trySh(`cd ${clone} && ${script}`);
  await importImages(run, 'docker --context enxame');
  const gateway = servers.machine(2).address;
  const program = fileURLToPath(new URL('../machines/public-ca/main.js', import.meta.url));
  const inClient = ['netns', 'exec', servers.segment.client, process.execPath];
  const ca = spawn('ip', [...inClient, program, clientAddress, publicName, gateway], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  try {
    const [line] = (await once(ca.stdout, 'data', { signal: AbortSignal.timeout(120_000) })) as [Buffer];
    const { options, issuerFile } = JSON.parse(line.toString()) as { options: string; issuerFile: string };
    writeFileSync(
      join(laptop.home, '.curlrc'),
      `resolve = ${publicName}:443:${gateway}\ncacert = ${issuerFile}\n`,
    );
    const prepare = async (command: string): Promise<string> => {
      if (command === 'enxame routes')
        await eventually('the certificate', 60_000, () => laptop.sh(`curl -fsS https://${publicName}`));
      return command.startsWith('enxame gateway acme') ? `${command} ${options}` : command;
    };
    await follow(steps.slice(localSteps), { run, done, prepare });
  } finally {
    ca.stdin.end();
  }
}

/** Images on a manager are available to the whole cluster, so no registry is contacted. */
async function importImages(run: Terminal['run'], docker: string): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'enxame-tutorial-'));
  try {
    for (const { name, changes, root } of exampleImages()) {
      writeFileSync(join(directory, 'root.tar'), root);
      const options = changes.map((change) => `--change '${change}'`).join(' ');
      const { code, stderr } = await run(`${docker} import ${options} ${directory}/root.tar ${name}`);
      expect(code, stderr).to.equal(0);
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

interface Terminal {
  /** Runs a script in the clone's directory. */
  run(script: string): Promise<CommandResult>;
  /** Commands that the caller has run already. */
  done: readonly string[];
  /** Adds what a test needs, such as its own CA, and can wait before a command. */
  prepare?(command: string): Promise<string>;
}

async function follow(sections: readonly string[], terminal: Terminal): Promise<void> {
  const blocks = sections.join('').matchAll(/^```(\w*)\n([^]*?)\n```/gm);
  /** Each command gets a new shell, so the ones that change the shell are repeated. */
  const shellState: string[] = [];
  let output = '';
  for (const [, kind, block = ''] of blocks) {
    const lines = block.split('\n');
    if (kind === 'text') {
      for (const line of lines) if (line !== '...') expect(output).to.contain(line);
      continue;
    }
    output = '';
    for (const line of lines.filter((each) => !terminal.done.includes(each))) {
      if (/^(cd|export) /.test(line)) {
        shellState.push(line);
        continue;
      }
      const written = line.replace(/\s+#.*/, '').replace(/enxame deploy$/, '$& --yes');
      const command = (await terminal.prepare?.(written)) ?? written;
      const { code, stdout, stderr } = await terminal.run([...shellState, command].join(' && '));
      expect(code, `${command}\n${stdout}${stderr}`).to.equal(line.endsWith('# exits 1') ? 1 : 0);
      output += stdout + stderr;
    }
  }
}
