import { stackLabel, type Change, type NetworkId, type ServiceSpec } from '#libs/model';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import { userOf } from '../../objects/networks/network-users.js';
import { admit } from '../../objects/services/admission/admit.js';
import { requireNotHeld } from '../../objects/services/payload-references.js';
import { Stage } from './testing/stage.js';

describe('an open deployment', () => {
  const port = (PublishedPort: number) => ({ EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] } });
  const table: [what: string, fields: Partial<ServiceSpec>, isReserved: boolean][] = [
    ['a port that it has dropped', port(8080), true],
    ['a port that it has yet to publish', port(8081), true],
    ['a route that it has dropped', { Labels: { 'enxame.http': 'shop.example.com:80' } }, true],
    ['another port', port(8082), false],
    ['a port against its own stack', { ...port(8080), Labels: { [stackLabel]: 'shop' } }, false],
  ];
  for (const [what, fields, isReserved] of table)
    it(`${isReserved ? 'reserves' : 'does not reserve'} ${what}`, () => {
      const stage = new Stage();
      const spec = { Name: 'other', TaskTemplate: { ContainerSpec: { Image: 'demo:1' } }, ...fields };
      const refusalsAfter = (...lines: string[]): string => {
        for (const line of lines) stage.run(line);
        return admit(stage.world.view, rootAccess(), undefined, spec).refusals.join();
      };
      expect(
        refusalsAfter(
          'deploy p:1,port=8080,site r:1',
          'run 10',
          'deploy p:2 r:2,manual q:2,port=8081,after=r',
          'run 30',
        ),
      ).to.match(isReserved ? /is reserved by stack shop/ : /^$/);
      expect(refusalsAfter('cancel', 'run 20')).to.equal('');
    });

  it('keeps the external secrets and networks of a service that it has yet to create', () => {
    const stage = new Stage();
    const secret = { id: 'key', spec: { Name: 'shop_key', Data: '' } };
    const network = { id: 'net' as NetworkId, spec: { Name: 'shop_net', Driver: 'overlay' }, blocks: {} };
    stage.world.commit([
      { op: 'put', table: 'secrets', object: secret },
      { op: 'put', table: 'networks', object: network },
    ] as Change[]);
    for (const line of [
      'deploy r:1',
      'run 10',
      'deploy r:2,manual q:2,secret=key,network=net,after=r',
      'run 20',
    ])
      stage.run(line);
    expect(() => requireNotHeld(stage.world.view, 'secret', secret)).to.throw('in use by stack shop');
    expect(userOf(stage.world.view, network.id)).to.include('stack shop');
    for (const line of ['cancel', 'run 20']) stage.run(line);
    requireNotHeld(stage.world.view, 'secret', secret);
    expect(userOf(stage.world.view, network.id)).to.equal(undefined);
  });
});

describe('an update by hand', () => {
  it('gets a warning if only an old task of another service writes to its volume', () => {
    const stage = new Stage();
    for (const line of ['deploy p:1,volume', 'run 10', 'deploy p:2,manual', 'run 10']) stage.run(line);
    const spec = { ...stage.world.view.serviceByName('shop_p')!.previousSpec!, Name: 'other' };
    expect(admit(stage.world.view, rootAccess(), undefined, spec).warnings.join()).to.include(
      'an old task of service shop_p',
    );
  });
});

describe('a deployment with a route that is served outside its stack', () => {
  for (const [earlier, line] of [
    [[], 'deploy web:1,site'],
    [['deploy web:1,site'], 'deploy renamed:1,site'],
    [['deploy web:1,site', 'deploy web:2'], 'undo'],
  ] as const)
    it(`changes nothing in "${line}"`, () => {
      const stage = new Stage();
      for (const each of earlier) for (const step of [each, 'run 30']) stage.run(step);
      stage.world.createService({
        Name: 'other',
        Labels: { 'enxame.http': 'shop.example.com:80' },
        TaskTemplate: { ContainerSpec: { Image: 'demo:1' } },
      });
      const { services } = stage.world.view;
      expect(stage.run(line)).to.contain('already used by service other');
      expect(stage.world.view.services).to.equal(services);
    });
});
