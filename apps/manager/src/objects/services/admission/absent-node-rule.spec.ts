import { heartbeatFailure } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { absentNodeRule } from './absent-node-rule.js';

const site = { Labels: { 'enxame.http': 'shop.example' } };
const published = { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] } };
const gateway = { description: { hostname: 'n2', gateway: {} } };
const away = { status: { state: 'disconnected' } };

describe('a change that a node misses', () => {
  const cases: [title: string, spec: object, node: object, isWarned: boolean][] = [
    ['a site whose gateway is disconnected', site, { ...gateway, ...away }, true],
    ['a published port', published, away, true],
    ['a node that has timed out', published, { status: { state: 'down', message: heartbeatFailure } }, true],
    ['a node that was shut down', published, { status: { state: 'down', message: 'shut down' } }, false],
    ['a drained node', published, { ...away, spec: { Availability: 'drain' } }, false],
    ['a connected node', published, {}, false],
    ['a site and a node without a gateway', site, away, false],
    ['a service that no client enters', {}, { ...gateway, ...away }, false],
  ];
  for (const [title, more, node, isWarned] of cases)
    it(`${isWarned ? 'warns' : 'does not warn'} for ${title}`, () => {
      const spec = { Name: 'web', TaskTemplate: {}, ...more };
      const task = { serviceId: 's', revisionId: 'r', desiredState: 'running', networks: [] };
      const view = viewOf({
        nodes: [
          { id: 'n2', spec: {}, description: { hostname: 'n2' }, status: { state: 'ready' }, ...node },
        ] as never,
        services: [{ id: 's', revisionId: 'r', spec }] as never,
        tasks: [{ id: 't', ...task, status: { state: 'running' } }] as never,
      });
      const warnings = [...absentNodeRule({ view, spec, before: view.serviceByName('web') })];
      expect(warnings.map((text) => text.split(' ')[0])).to.deep.equal(isWarned ? ['n2'] : []);
    });
});
