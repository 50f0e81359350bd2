import { EnxameError } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { execFileSync, spawnSync } from 'node:child_process';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { certificatesIn } from './certificate-chain.js';
import { createRootCa, type RootCa } from './root-ca.js';
import {
  constrainedCaCertificate,
  coversName,
  issueSiteCertificate,
  readSiteCertificate,
  type SiteCertificate,
} from './site-certificate.js';

describe('site certificates', () => {
  const nowMs = Date.parse('2026-03-01T12:00:00Z');
  let ca: RootCa;
  let issued: SiteCertificate;
  let [leaf, key] = ['', ''];

  before(async () => {
    ca = await createRootCa({ nowMs, name: 'test CA' });
    issued = await issueSiteCertificate({ ca, names: ['shop.test', '*.shop.test'], nowMs });
    leaf = certificatesIn(issued.pem)[0]!;
    key = issued.pem.slice(leaf.length);
  });

  it('are trusted through a constrained certificate of the CA only for its domains', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'enxame-ca-'));
    writeFileSync(
      join(directory, 'ca'),
      await constrainedCaCertificate(ca, ['internal', 'shop.example.com']),
    );
    const trusted = [];
    for (const name of [
      'db.internal',
      'shop.example.com',
      '*.shop.example.com',
      'example.com',
      'bank.test',
    ]) {
      const { pem: input } = await issueSiteCertificate({ ca, names: [name], nowMs });
      const args = ['verify', '-no_check_time', '-CAfile', join(directory, 'ca')];
      if (spawnSync('openssl', args, { input }).status === 0) trusted.push(name);
    }
    rmSync(directory, { recursive: true });
    expect(trusted).to.deep.equal(['db.internal', 'shop.example.com', '*.shop.example.com']);
  });

  it('are signed by the CA for their names, for a year, for servers only', () => {
    const certificate = new X509Certificate(leaf);
    expect(certificate.verify(new X509Certificate(ca.certificatePem).publicKey)).to.equal(true);
    expect(certificate.keyUsage).to.deep.equal(['1.3.6.1.5.5.7.3.1']);
    expect(issued.notAfterMs).to.equal(Date.parse('2027-03-01T12:00:00Z'));
    const names = ['shop.test', 'a.shop.test', '*.shop.test', 'a.b.shop.test', '*.test', 'other.test'];
    expect(names.filter((name) => coversName(issued.subjects, name))).to.deep.equal(names.slice(0, 3));
  });

  it('fit into one HAProxy command even with 40 names of maximum length', async () => {
    const names = Array.from({ length: 40 }, (_, index) => `${index}`.padEnd(253, 'x'));
    const { pem } = await issueSiteCertificate({ ca, names, nowMs });
    expect(readSiteCertificate(pem).subjects).to.deep.equal(names);
  });

  it('are read from PEM files in any common layout', () => {
    const whole = leaf + ca.certificatePem + key;
    const sec1 = createPrivateKey(key).export({ type: 'sec1', format: 'pem' }) as string;
    const parameters = '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n';
    const variants = {
      'key first': key + leaf + ca.certificatePem,
      'CA first': ca.certificatePem + leaf + key,
      'certificate twice': leaf + whole,
      'Windows line ends and a BOM': `\uFEFF${whole.replaceAll('\n', '\r\n')}`,
      'files without a last line break': leaf.trim() + ca.certificatePem.trim() + key.trim(),
      'indented, with empty lines': whole.replaceAll('\n', '\n\n  '),
      'text between the blocks': `Bag Attributes\n${leaf}subject=CN = CA\n${ca.certificatePem}${key}`,
      'openssl ecparam': leaf + ca.certificatePem + parameters + sec1,
    };
    for (const [name, text] of Object.entries(variants))
      expect(readSiteCertificate(text), name).to.deep.equal({ ...issued, pem: whole });
  });

  it('are refused with the reason', () => {
    const locked = (type: 'pkcs8' | 'sec1'): string =>
      createPrivateKey(key).export({
        type,
        format: 'pem',
        cipher: 'aes-128-cbc',
        passphrase: 'word',
      }) as string;
    const weak = execFileSync(
      'openssl',
      'req -x509 -newkey rsa:1024 -nodes -subj /CN=a -keyout -'.split(' '),
      {
        encoding: 'utf8',
        stdio: 'pipe',
      },
    );
    const cases: [string, RegExp][] = [
      [key, /no PEM certificate/],
      [leaf, /no PEM private key/],
      [leaf + ca.keyPem, /does not match/],
      [leaf + locked('pkcs8'), /passphrase/],
      [leaf + locked('sec1'), /passphrase/],
      [leaf.replace(/\n.*\n/, '\n') + key, /certificates is damaged/],
      [leaf + key.replace(/\n.*\n/, '\n'), /key is damaged/],
      [weak, /too weak/],
      [issued.pem.repeat(200), /larger than/],
    ];
    for (const [text, reason] of cases) expect(() => readSiteCertificate(text)).to.throw(reason);
  });

  it('are either refused or encoded cleanly, whatever was damaged', () => {
    const damage = fc.tuple(
      fc.nat(issued.pem.length),
      fc.nat(3),
      fc.string({ unit: 'binary-ascii', maxLength: 3 }),
    );
    const property = fc.property(damage, ([at, length, inserted]) => {
      try {
        const { pem } = readSiteCertificate(
          issued.pem.slice(0, at) + inserted + issued.pem.slice(at + length),
        );
        return /^(-----[A-Z ]+-----\n|[A-Za-z0-9+/=]{1,64}\n)+$/.test(pem);
      } catch (error) {
        return error instanceof EnxameError && error.code === 'invalid-argument';
      }
    });
    fc.assert(property, { seed: 24, numRuns: 200 });
  });
});
