import type { ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { withOrderOf } from './reference-order.js';

describe('secrets, configs and mounts that come in another order', () => {
  const at = (Name: string, Mode = 0o444) => ({ SecretID: 's', File: { Name, UID: '0', GID: '0', Mode } });
  const withSecrets = (...Secrets: ReturnType<typeof at>[]): ServiceSpec => ({
    Name: 'web',
    TaskTemplate: { ContainerSpec: { Image: 'web:1', Secrets } },
  });

  it('change nothing', () => {
    const before = withSecrets(at('a'), at('b'));
    expect(withOrderOf(before, withSecrets(at('b'), at('a')))).to.deep.equal(before);
  });

  it('change nothing for mounts', () => {
    const mounting = (...names: string[]): ServiceSpec => ({
      Name: 'db',
      TaskTemplate: {
        ContainerSpec: {
          Image: 'db:1',
          Mounts: names.map((Source) => ({ Type: 'volume', Source, Target: `/${Source}` })),
        },
      },
    });
    expect(withOrderOf(mounting('wal', 'data'), mounting('data', 'wal'))).to.deep.equal(
      mounting('wal', 'data'),
    );
  });

  it('keep their new order if one of them has changed', () => {
    for (const now of [
      withSecrets(at('b'), at('a', 0o400)),
      withSecrets(at('b')),
      withSecrets(at('b'), at('b')),
    ])
      expect(withOrderOf(withSecrets(at('a'), at('b')), now)).to.deep.equal(now);
  });
});
