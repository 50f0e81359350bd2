import type { BackupPlan } from '#libs/model';
import { createRootCa } from '#libs/pki';
import { expect } from 'chai';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { backup, keepBackup } from './backup.js';
import { parseRemote } from './backup-destination.js';
import { drill } from './drill.js';
import { backupOf, cluster } from './testing/example-backup.js';

/** A fake ssh that records its arguments and runs the command on this machine, as sshd would. */
const sshScript = `#!/bin/sh
printf '%s\\n' "$*" > "$0.given"
while [ "$1" != -- ]; do shift; done
shift 2
exec sh -c "$*"`;

const held = { ...cluster, rootCa: { certificatePem: '', keyPem: '' } };

describe('enxame backup', () => {
  let folder: string;
  let server: Server;
  let managerSocket: string;
  let body: Buffer;
  let told: Partial<BackupPlan>[];
  const path = process.env.PATH;

  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-backup-'));
    managerSocket = join(folder, 'manager.sock');
    body = backupOf({ cluster: held });
    told = [];
    server = createServer((request, response) => {
      if (request.method === 'GET') response.end(body);
      else
        void text(request).then((words) => {
          told.push(JSON.parse(words) as Partial<BackupPlan>);
          response.end();
        });
    });
    await new Promise<void>((resolve) => server.listen(managerSocket, resolve));
    writeFileSync(join(folder, 'ssh'), sshScript);
    chmodSync(join(folder, 'ssh'), 0o700);
    process.env.PATH = `${folder}:${path}`;
  });
  afterEach(async () => {
    process.env.PATH = path;
    await new Promise((resolve) => server.close(resolve));
    rmSync(folder, { recursive: true });
  });

  const makeOn = (day: number, to: string, more = {}): Promise<string> => {
    body = backupOf({ cluster: held }, Date.UTC(2026, 0, day));
    return keepBackup({ to, keep: 2, managerSocket, ...more });
  };
  const refusal = (work: Promise<unknown>): Promise<string> =>
    work.then(
      () => 'no refusal',
      (error: Error) => `${error.constructor.name}: ${error.message}`,
    );

  for (const [name, addressOf] of [
    ['a folder', (place: string) => place],
    ['another machine', (place: string) => `ssh://ana@host:22${place}`],
  ] as const) {
    it(`keeps the newest ones in ${name}, readable by their owner alone`, async () => {
      const place = join(folder, "Ana's backups");
      const to = addressOf(place);
      await makeOn(1, to);
      writeFileSync(join(place, 'notes.backup'), 'of somebody else');
      await makeOn(2, to, { daily: true });
      await makeOn(3, to);
      const made = ['20260102', '20260103'].map((day) => `enxame-${cluster.id}-${day}T000000Z.backup`);
      expect(readdirSync(place).sort()).to.deep.equal([...made, 'notes.backup']);
      expect(readFileSync(join(place, made[1]!)).equals(body)).to.equal(true);
      expect(statSync(join(place, made[1]!)).mode & 0o777).to.equal(0o600);
      expect(told.map(({ daily, lastAtMs }) => [daily, lastAtMs])).to.deep.equal([
        [undefined, Date.UTC(2026, 0, 1)],
        [true, Date.UTC(2026, 0, 2)],
        [undefined, Date.UTC(2026, 0, 3)],
      ]);
    });
  }

  it("passes the user, port and host to ssh, and reports ssh's error", async () => {
    await makeOn(1, `ssh://ana@host:2222${folder}/there`);
    expect(readFileSync(join(folder, 'ssh.given'), 'utf8')).to.match(/-p 2222 -- ana@host 'sh' '-c'/);
    writeFileSync(join(folder, 'ssh'), '#!/bin/sh\necho "Permission denied (publickey)." >&2; exit 255');
    expect(await refusal(makeOn(1, 'ssh://host/there'))).to.equal(
      'LoginError: cannot log in to host: Permission denied (publickey).\nCheck the user name, and that your ssh key is authorized on the machine.',
    );
    expect(parseRemote('ssh://host/~/backups')).to.deep.equal({ host: ['--', 'host'], path: './backups' });
    for (const address of ['ssh://host', 'http://host/path', 'ssh://ana:secret@host/path'])
      expect(() => parseRemote(address), address).to.throw(/^((?!secret).)*$/);
  });

  it('leaves no partial file after an interrupted backup', async () => {
    const output = join(folder, 'file');
    await backup({ keep: 7, managerSocket, output });
    expect(readFileSync(output).equals(body)).to.equal(true);
    const whole = body;
    body = body.subarray(0, -30);
    expect(await refusal(backup({ keep: 7, managerSocket, output }))).to.match(
      /UserError: .*(is truncated|was interrupted|is damaged)/,
    );
    expect(await refusal(keepBackup({ to: join(folder, 'kept'), keep: 1, managerSocket }))).to.match(
      /UserError/,
    );
    expect(readFileSync(output).equals(whole)).to.equal(true);
    expect(readdirSync(folder)).to.not.include('kept');
    expect(told).to.deep.equal([]);
  });

  it('passes a drill, and fails it if the CA key does not match', async () => {
    const [rootCa, other] = [
      await createRootCa({ nowMs: Date.now() }),
      await createRootCa({ nowMs: Date.now() }),
    ];
    const file = join(folder, 'file');
    writeFileSync(file, backupOf({ cluster: { ...cluster, rootCa } }));
    expect((await drill(file)).split('\n')).to.deep.equal([
      `The backup is good: cluster ${cluster.id} as of 2026-01-01T00:00:00.000Z.`,
      'It contains 0 nodes, 0 services, 0 tasks, 0 networks, 0 secrets, 0 configs.',
      'Not tested: volumes and images, which a backup file does not contain.',
    ]);
    writeFileSync(file, backupOf({ cluster: { ...cluster, rootCa: { ...rootCa, keyPem: other.keyPem } } }));
    expect(await refusal(drill(file))).to.match(/cannot be restored: the cluster's CA key does not match/);
    writeFileSync(file, backupOf({}));
    expect(await refusal(drill(file))).to.match(/cannot be restored: it contains no cluster/);
  });
});
