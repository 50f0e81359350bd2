import {
  formatBindings,
  labelErrors,
  settingsOf,
  splitPorts,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { restoredSpec } from '#libs/orchestrator';
import { expect } from 'chai';
import fc from 'fast-check';
import { MemoryStore, smallCluster } from '../../../api/testing/test-api.js';
import { privatePortRule } from './port-rule.js';

const [allow, bind] = ['enxame.ports.allow', 'enxame.ports.bind'];
const port = { Protocol: 'tcp', TargetPort: 80, PublishedPort: 30_000, PublishMode: 'ingress' } as const;
const specOf = (Labels: Record<string, string>, more: Partial<ServiceSpec> = {}): ServiceSpec => ({
  Name: 'db',
  Labels,
  TaskTemplate: { ContainerSpec: { Image: 'db:1' } },
  EndpointSpec: { Ports: [port] },
  ...more,
});
const limited = specOf({ [allow]: '10.0.0.0/8' });

describe('private ports', () => {
  for (const [what, spec, privatePorts] of [
    ['a limited port', limited, [port]],
    [
      'a bound port whose number the cluster chose',
      specOf({ [bind]: '10.8.0.1::80' }, { EndpointSpec: { Ports: [{ TargetPort: 80 }] } }),
      [{ ...port, addresses: ['10.8.0.1'] }],
    ],
    ['a port with an invalid stored label', specOf({ [allow]: 'office' }), []],
    ['a port that was removed with its label', specOf({}, { EndpointSpec: {} }), []],
  ] as const)
    it(`leaves ${what} out of the public ports`, () => {
      const item = splitPorts(
        { spec, previousSpec: limited },
        { mode: 'vip', virtualIps: [], ports: [port] },
      );
      expect([item.endpoint.ports, item.privatePorts]).to.deep.equal([[], privatePorts]);
    });

  for (const [spec, expected] of [
    [specOf({}), 'port 30000/tcp would become public without the label enxame.ports.allow=10.0.0.0/8'],
    [{ ...limited, EndpointSpec: {} }, 'Warning: .* publishes no ports'],
    [{ ...limited, TaskTemplate: { Networks: [{ Target: 'host' }] } }, 'invalid label .* host network'],
    [specOf({ [bind]: '10.8.0.1:80' }), 'invalid label .* does not publish port 80/tcp'],
  ] as [ServiceSpec, string][])
    it(`says "${expected}"`, async () => {
      const view = new MemoryStore(await smallCluster()).view();
      const found = [...privatePortRule({ view, spec, before: { spec: limited } as Service })];
      expect(
        found.map((each) => (typeof each === 'string' ? `Warning: ${each}` : each.message)).join('\n'),
      ).to.match(new RegExp(`^${expected}`, 'm'));
    });

  it('become public only on request', async () => {
    const view = new MemoryStore(await smallCluster()).view();
    const bound = specOf({ [bind]: '10.8.0.1:30000' });
    const open = specOf({ [allow]: '0.0.0.0/0,::/0' });
    const both = (list: ServiceSpec, binding = bound) => specOf({ ...binding.Labels, ...list.Labels });
    const unbound = specOf({ [bind]: 'any' });
    for (const [stored, spec, isRefused] of [
      [both(open), open, true],
      [both(limited), limited, true],
      [both(limited), specOf({ [allow]: '10.0.0.0/7' }), true],
      [both(limited), unbound, true],
      [both(limited), both(limited, unbound), false],
      [both(open), both(open, unbound), false],
      [both(limited), open, false],
      [bound, limited, false],
      [bound, unbound, false],
      [unbound, specOf({}), false],
      [bound, specOf({}), true],
      [specOf({ ...bound.Labels, ...limited.Labels }), bound, true],
      [bound, bound, false],
      [bound, open, false],
      [limited, open, false],
      [open, specOf({}), false],
      [limited, specOf({}, { EndpointSpec: {} }), false],
    ] as const) {
      const found = [...privatePortRule({ view, spec, before: { spec: stored } as Service })];
      expect(
        found.some((each) => typeof each !== 'string'),
        JSON.stringify([stored.Labels, spec.Labels]),
      ).to.equal(isRefused);
    }
  });

  it('stay limited in a rollback, which restores an earlier list only if the tasks are the same', () => {
    const current = specOf({ [allow]: '10.1.1.1', [bind]: '10.8.0.1:30000' });
    expect(restoredSpec('rollback', current, specOf({})).Labels).to.deep.equal(current.Labels);
    expect(restoredSpec('rollback', current, { ...limited, TaskTemplate: {} }).Labels).to.deep.equal(
      current.Labels,
    );
    expect(restoredSpec('rollback', current, limited).Labels).to.deep.equal({
      ...current.Labels,
      ...limited.Labels,
    });
  });

  it('reject invalid addresses', () => {
    for (const text of [
      '',
      '10.1',
      '10.0.0.0/33',
      '010.0.0.1',
      '1.1.1.1;accept',
      'fe80::1%eth0',
      '0.0.0.0:80',
      '1.1.1.1:0',
    ])
      expect(labelErrors(specOf({ [allow]: text, [bind]: text })), text).to.have.length(2);
  });

  it('parse any address, and round-trip bindings through their printed form', () => {
    const addresses = fc.oneof(fc.ipV4(), fc.ipV6()).filter((address) => /[1-9a-f]/.test(address));
    const read = (text: string) => settingsOf(specOf({ [bind]: text })).ports.bindings;
    fc.assert(
      fc.property(addresses, fc.constantFrom('80/tcp', ':53/udp'), (address, key) => {
        const { allow: canonical = [] } = settingsOf(
          specOf({ [allow]: ` ${address.toUpperCase()},\r\n` }),
        ).ports;
        expect(canonical.join()).to.match(/^([\d.]+|[\da-f:]+)$/);
        expect(read(formatBindings(new Map([[key, [address]]])))).to.deep.equal(new Map([[key, canonical]]));
      }),
      { seed: 1 },
    );
  });
});
