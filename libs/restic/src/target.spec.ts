import { EnxameError } from '#libs/model';
import { expect } from 'chai';
import fc from 'fast-check';
import { createRecoveryKey, parseRecoveryKey, passwordOf } from './keys.js';
import { parseTarget, variablesOf } from './target.js';

const s3 = 's3:https://s3.test/bucket';
const keys = 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=hunter2\n';
const pem = (body: string): string =>
  `-----BEGIN OPENSSH PRIVATE KEY-----\n${btoa(body)}\n-----END OPENSSH PRIVATE KEY-----\n`;

describe('backup targets', () => {
  it('reads credentials as people save them', () => {
    for (const text of [
      keys,
      '\uFEFFexport AWS_ACCESS_KEY_ID="id" # ours\r\n\r\n# secret\r\n AWS_SECRET_ACCESS_KEY=\'hunter2\' ',
      '[default]\naws_access_key_id = id\naws_secret_access_key = hunter2',
    ])
      expect(parseTarget(` ${s3}/ `, text)).to.deep.equal({
        address: s3,
        variables: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hunter2' },
      });
    const knownHosts = 'host ssh-ed25519 AAAAC3\n';
    expect(
      parseTarget('sftp:ana@host:/my backups', (pem('none') + knownHosts).replaceAll('\n', '\r\n')).ssh,
    ).to.deep.equal({ privateKey: pem('none'), knownHosts });
  });

  for (const [address, credentials, message] of [
    [s3, undefined, 'needs credentials'],
    [s3, 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=""', 'with AWS_SECRET_ACCESS_KEY in the file'],
    [s3, `${keys}RESTIC_PASSWORD_COMMAND=hunter2`, 'line 3 of the credentials file may set only'],
    [s3, `${keys}AWS_ACCESS_KEY_ID=other`, 'a second time'],
    [s3, 'hunter2', 'is not NAME=VALUE'],
    ['s3://bucket/path', keys, 'invalid S3 target'],
    ['s3:https://id:hunter2@s3.test/bucket', keys, 'invalid S3 target'],
    ['sftp:-v:/path', undefined, 'invalid SFTP target'],
    ['sftp:ana:hunter2@host:/path', undefined, 'invalid SFTP target'],
    ['sftp:ana@host:2222:/path', undefined, 'invalid SFTP target'],
    ['sftp:ana@host:/path', 'ssh-ed25519 AAAAC3', 'must be a private SSH key'],
    ['sftp:ana@host:/path', pem('aes256-ctr bcrypt'), 'has a passphrase'],
    ['rclone:remote:path', undefined, 'invalid backup target'],
    ['./backups', undefined, 'absolute path'],
  ] as const)
    it(`refuses ${address}: ${message}`, () => {
      expect(() => parseTarget(address, credentials))
        .to.throw(message)
        .with.property('message')
        .that.does.not.contain('hunter2');
    });

  it('checks the variables again before each run', () => {
    expect(() => variablesOf({ address: s3, variables: {} })).to.throw('needs credentials');
    expect(variablesOf({ address: '/b', variables: { LD_PRELOAD: 'x' } })).to.deep.equal({});
  });

  it('returns both S3 keys and only storage variables, or refuses', () => {
    const piece = fc.oneof(fc.constantFrom(keys, '\n', '=', '"', '#', 'PATH=', 'region='), fc.string());
    const check = (pieces: string[]): boolean => {
      try {
        const {
          AWS_ACCESS_KEY_ID: id,
          AWS_SECRET_ACCESS_KEY: secret,
          ...rest
        } = parseTarget(s3, pieces.join('')).variables;
        return Boolean(id && secret) && Object.keys(rest).every((name) => name === 'AWS_DEFAULT_REGION');
      } catch (error) {
        return error instanceof EnxameError;
      }
    };
    fc.assert(fc.property(fc.array(piece, { maxLength: 4 }), check), { seed: 1, numRuns: 1_000 });
  });

  it('finds the recovery key in saved output, and derives passwords with HMAC-SHA256', () => {
    const key = createRecoveryKey((length) => new Uint8Array(length).fill(171));
    expect(parseRecoveryKey(`Recovery key: ${key.toUpperCase()}\r\nKeep it`)).to.equal(key);
    expect(() => parseRecoveryKey(key.slice(0, -1))).to.throw('invalid recovery key');
    // RFC 4231, test case 2.
    expect(passwordOf('Jefe', 'what do ya want for nothing?')).to.equal(
      '5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843',
    );
  });
});
