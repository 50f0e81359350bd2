import type { Task } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { demandOf } from './demand.js';

describe('a service that publishes a port, if only the ingress network is encrypted', () => {
  const networks = [
    { Name: 'ingress', Ingress: true, Options: { encrypted: '' } },
    { Name: 'overlay' },
    { Name: 'lan', Driver: 'macvlan' },
  ].map((spec) => ({ id: spec.Name, spec, blocks: {} }));

  for (const [names, isEncrypted] of [
    [[], true],
    [['lan'], true],
    [['bridge'], true],
    [['lan', 'overlay'], false],
    [['host'], false],
  ] as const)
    it(`${isEncrypted ? 'needs' : 'does not need'} WireGuard on the networks [${names.join(', ')}]`, () => {
      const taskTemplate = { Networks: names.map((Target) => ({ Target })) };
      const EndpointSpec = { Ports: [{ TargetPort: 80, PublishMode: 'host' }] };
      const view = viewOf({
        networks,
        services: [
          { id: 's', revisionId: 'r', spec: { Name: 'web', TaskTemplate: taskTemplate, EndpointSpec } },
        ],
        revisions: [{ id: 'r', serviceId: 's', serviceName: 'web', serviceLabels: {}, taskTemplate }],
      } as never);
      expect(demandOf(view, { serviceId: 's', revisionId: 'r' } as Task)?.isEncrypted).to.equal(isEncrypted);
    });
});
