import { expect } from 'chai';
import { rootAccess } from '../../api/routing/access.js';
import { Stage } from '../../releases/deployments/testing/stage.js';
import { requireUsableByAll } from './password-file.js';

describe('a malformed password file', () => {
  for (const [stack, owner] of [
    ['shop', 'service shop_web'],
    ['blog', "another stack's service"],
  ] as const)
    it(`is refused for the route of ${owner}, if the token is limited to ${stack}`, () => {
      const stage = new Stage();
      stage.run('deploy web:1,site,login=users user=anna');
      const secret = { Name: 'shop_users', Data: btoa('anna:password') };
      expect(() =>
        requireUsableByAll(stage.world.view, { ...rootAccess(), stacks: [stack] }, secret),
      ).to.throw(`would close the route of ${owner}:`);
    });
});
