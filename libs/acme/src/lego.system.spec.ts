/**
 * Debian has no lego 5, so a script imitates it, based on its source and migration guide. `https.e2e.ts` runs the real
 * lego 4.
 */
import { describeError } from '#libs/model';
import { createCertificateRequest } from '#libs/pki';
import { expect } from 'chai';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkLego } from './lego-check.js';
import { orderWithLego } from './lego.js';

const lego5 = `#!/bin/sh
PATH=/usr/bin:/bin
fail() { echo "2026-06-01T10:00:01.000000000+02:00 ERROR $1"; exit 1; }
[ "$1" = --help ] && exec echo 'GLOBAL OPTIONS: --log.level'
[ "$1" = run ] || fail 'flag provided but not defined'
echo '2026-06-01T10:00:00.000000000Z INFO Starting'
[ -z "$TOKEN" ] || fail "token $TOKEN was refused"
home=accounts/ca.test_9000/a@a.test
grep -q '"accountURL":"https://ca.test/1"' $home/account.json || fail 'a new account'
grep -q 'BEGIN PRIVATE KEY' $home/a@a.test.key || fail 'a new key'
mkdir certificates; printf CHAIN > certificates/_.a.test.crt; touch certificates/_.a.test.issuer.crt
`;

describe('lego 5', () => {
  let PATH: string;
  before(() => {
    PATH = mkdtempSync(join(tmpdir(), 'enxame-lego-'));
    writeFileSync(join(PATH, 'lego'), lego5, { mode: 0o755 });
  });
  after(() => rmSync(PATH, { recursive: true }));

  async function order(credentials: Record<string, string>): Promise<string> {
    const { keyPem, requestPem } = await createCertificateRequest();
    return orderWithLego({
      account: { directory: 'https://ca.test:9000/dir', email: 'a@a.test', keyPem },
      accountUrl: 'https://ca.test/1',
      dns: { provider: 'exec', credentials: { PATH, ...credentials } },
      requestPem,
      folder: join(PATH, 'order'),
      signal: new AbortController().signal,
    }).catch(describeError);
  }

  it("orders with the cluster's account, and leaves no key behind", async () => {
    expect([await order({}), existsSync(join(PATH, 'order'))]).to.deep.equal(['CHAIN', false]);
  });

  it('reports its last log entry as the error, without the credentials', async () => {
    expect(await order({ TOKEN: 'hunter2' })).to.equal('ERROR token <TOKEN> was refused');
  });

  it('is reported as missing by the check', async () => {
    const dns = { provider: 'exec', credentials: { PATH: join(PATH, 'empty') } };
    const reason = await checkLego({ dns, folder: join(PATH, 'check'), nowMs: Date.now() }).catch(
      describeError,
    );
    expect(reason).to.contain('lego is not installed');
  });
});
