import { expect } from 'chai';
import { personOf, rightsFrom } from './rights.js';

describe("a person's rights", () => {
  it('are those of the highest role, with the stacks of that role only', () => {
    const rows = [
      { id: 'group:all', role: 'viewer' },
      { id: 'group:a', role: 'deployer', stacks: ['a'] },
      { id: 'group:b', role: 'deployer', stacks: ['b'] },
    ] satisfies Parameters<typeof rightsFrom>[0];
    expect(rightsFrom(rows)).to.deep.equal({
      role: 'deployer',
      stacks: ['a', 'b'],
      grantedBy: ['group:a', 'group:b'],
    });
    expect(rightsFrom([])).to.equal(undefined);
  });

  it('go by a mail address only if it is verified and plain', () => {
    const nameOf = (email: string, email_verified?: unknown) =>
      personOf({ sub: '7', email, email_verified }, 'groups').sub;
    expect([nameOf('Kim@a.test', true), nameOf('kim@a.test', 'true')]).to.deep.equal([
      'kim@a.test',
      'kim@a.test',
    ]);
    // The last one begins with the Kelvin sign, whose lower case is k.
    for (const name of [nameOf('kim@a.test'), nameOf('kim@a.test', 'false'), nameOf('\u212Aim@a.test', true)])
      expect(name).to.equal('id:7');
  });

  it('ignore groups that would read as others in a header', () => {
    expect(
      personOf({ sub: '7', roles: ['a,admins', 'b\r\nc', 5, 'São Paulo'] }, 'roles').groups,
    ).to.deep.equal(['São Paulo']);
  });
});
