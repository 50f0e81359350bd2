import type { BasicAuth } from '#libs/gateway';
import { hashSync } from 'bcryptjs';
import { expect } from 'chai';
import { PasswordChecker } from './basic-auth.js';
import { matchesHash } from './password-hashes.js';

describe('password hashes', () => {
  // From "openssl passwd" and from the documentation of Apache's password formats.
  const known: [password: string, hash: string][] = [
    ['a longer pässword: 123456789', '$apr1$saltsalt$hRQQpS7HqRoXt9H/Nwi0A/'],
    ['x', '$1$ab$e2KlfqG5YBMTjSz7XF.Eu1'],
    ['myPassword', '$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC'],
    ['myPassword', '{SHA}VBPuJHI7uixaa6LQGWx4s+5GKNE='],
  ];
  for (const [password, hash] of known) {
    it(`accept only the right password for ${hash.slice(0, 5)}`, () => {
      const verdicts = [password, `${password} `, '', hash].map((each) =>
        matchesHash(Buffer.from(each), hash),
      );
      expect(verdicts).to.deep.equal([true, false, false, false]);
    });
  }
});

describe('basic auth', function () {
  this.timeout(30_000);
  const checker = new PasswordChecker();
  const authOf = (name: string, password: string): BasicAuth => ({
    kind: 'basic-auth',
    users: [{ name, hash: hashSync(password, 4) }],
    realm: '',
    removesHeader: false,
  });
  const statusOf = async (auth: BasicAuth, credentials: string): Promise<number> => {
    const verdict = await checker.verify(auth, `basic ${Buffer.from(credentials).toString('base64')}`);
    return verdict.isAllowed ? 200 : verdict.status;
  };
  after(() => checker.stop());

  it('needs both the name and the password', async () => {
    const auth = authOf('ana', 'pass:word');
    const tries = ['ana:pass:word', 'ana:pass', 'bob:pass:word', 'ana', ''];
    expect(await Promise.all(tries.map((each) => statusOf(auth, each)))).to.deep.equal([
      200, 401, 401, 401, 401,
    ]);
  });

  it('limits the pending logins per site, counting identical ones once', async () => {
    const [crowded, quiet] = [authOf('ana', 'a'), authOf('bob', 'b')];
    const wrong = Array.from({ length: 20 }, (_, index) => statusOf(crowded, `ana:${index}`));
    const right = Array.from({ length: 20 }, () => statusOf(quiet, 'bob:b'));
    expect((await Promise.all(wrong)).filter((status) => status === 429)).to.have.length(4);
    expect(new Set(await Promise.all(right))).to.deep.equal(new Set([200]));
    expect(await statusOf(crowded, 'ana:a')).to.equal(200);
  });
});
