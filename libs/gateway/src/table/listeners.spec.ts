import { expect } from 'chai';
import type { GatewayEndpoint } from '../contract.js';
import { changedListeners } from './listeners.js';
import { declarationOf } from './service-facts.js';

type Labels = Record<string, string>;

describe('the listeners of an earlier revision', () => {
  const own = (port?: string, protocol = 'http'): Labels => ({
    'enxame.http': 'a.test',
    'enxame.http.protocol': protocol,
    ...(port && { 'enxame.http.port': port }),
  });
  const traefik = (ports: Labels): Labels => ({
    'traefik.enable': 'true',
    ...Object.fromEntries(
      Object.entries(ports).map(([name, port]) => [
        `traefik.http.services.${name}.loadbalancer.server.port`,
        port,
      ]),
    ),
  });
  const at80 = { protocol: 'http', port: 80 } as const;
  const cases: [string, before: Labels, now: Labels, GatewayEndpoint['listeners']][] = [
    ['no change', own('80'), own('80'), undefined],
    ['a first route', {}, own('80'), undefined],
    ['a new port', own('80'), own('81'), { 'http-81': at80 }],
    ['a new protocol', own('80'), own('80', 'h2c'), { 'h2c-80': at80 }],
    ['a first port label', own(), own('81'), { 'http-81': { protocol: 'http' } }],
    ['a removed port label', own('80'), own(), { 'http-exposed': at80 }],
    ['a move from Traefik labels', traefik({ a: '80' }), own('81'), { 'http-81': at80 }],
    [
      'one of two Traefik services',
      traefik({ a: '80', b: '90' }),
      traefik({ a: '81', b: '90' }),
      { 'http-81': at80 },
    ],
    ['a move to a port in use', traefik({ a: '80', b: '90' }), traefik({ a: '80', b: '80' }), undefined],
    ['a second Traefik service', traefik({ a: '80' }), traefik({ a: '80', b: '90' }), undefined],
  ];
  const declared = (Labels: Labels) =>
    declarationOf({ Name: 'web', Labels, TaskTemplate: {} }, { readsTraefikLabels: true });
  for (const [name, before, now, expected] of cases)
    it(`are right after ${name}`, () => {
      expect(changedListeners(declared(now), declared(before))).to.deep.equal(expected);
    });
});
