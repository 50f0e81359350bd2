/** An administrator's laptop on the machines' network: its own home directory, ssh key and Docker contexts, and the real ssh. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run, type CommandResult } from '../harness/cluster.js';
import type { Machine } from './machine.js';
import type { NetworkSegment } from './network-segment.js';

/** As long as a test may take, because the requests during an upgrade are one command. */
const timeoutMs = 900_000;

export class Laptop {
  readonly home = mkdtempSync(join(tmpdir(), 'enxame-laptop-'));
  readonly #segment: NetworkSegment;

  constructor(segment: NetworkSegment) {
    this.#segment = segment;
    const { home } = this;
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(home, 'key')]);
    const options = [
      `IdentityFile ${home}/key`,
      `UserKnownHostsFile ${home}/known_hosts`,
      'StrictHostKeyChecking accept-new',
    ];
    writeFileSync(join(home, 'ssh_config'), [...options, 'LogLevel ERROR', ''].join('\n'));
    // ssh ignores HOME when it looks for its configuration.
    mkdirSync(join(home, 'bin'));
    writeFileSync(join(home, 'bin/ssh'), `#!/bin/sh\nexec /usr/bin/ssh -F ${home}/ssh_config "$@"\n`, {
      mode: 0o755,
    });
  }

  /** Starts sshd on the machine and lets this laptop log in as `user`, who is created if needed. `keyOptions`: as in authorized_keys. */
  async authorize(machine: Machine, user = 'root', keyOptions = ''): Promise<void> {
    machine.write('/tmp/key', `${keyOptions} ${readFileSync(join(this.home, 'key.pub'), 'utf8')}`);
    await machine.sh(`set -e
      id ${user} > /dev/null 2>&1 || useradd --create-home --shell /bin/bash --password '*' ${user}
      install -D -m 600 -o ${user} /tmp/key ~${user}/.ssh/authorized_keys
      systemctl enable -q --now ssh`);
  }

  /** Runs a shell command in the home directory. Global npm packages are installed there, too. */
  trySh(script: string): Promise<CommandResult> {
    const { home } = this;
    const env = {
      HOME: home,
      PATH: `${home}/bin:${process.env.PATH}`,
      npm_config_prefix: home,
      npm_config_offline: 'true',
    };
    const command = `unset DOCKER_HOST DOCKER_CONTEXT DOCKER_CONFIG SUDO_USER; cd; ${script}`;
    return run('ip', ['netns', 'exec', this.#segment.client, 'sh', '-c', command], { env, timeoutMs });
  }

  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.trySh(script);
    if (code !== 0) throw new Error(`laptop: ${script} exited with code ${code}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  remove(): void {
    rmSync(this.home, { recursive: true, force: true });
  }
}
