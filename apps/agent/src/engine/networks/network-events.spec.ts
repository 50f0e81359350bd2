import type { ContainerConfig } from '#libs/runtime';
import { expect } from 'chai';
import { useNotices } from './network-events.js';

const ids = { bridge: 'b1', host: 'h1', none: 'n1' };

describe("network events at a container's start", () => {
  const told = (network: object, more: object = {}): string[] =>
    useNotices('connect', { id: 'c1', labels: {}, network, ...more } as ContainerConfig, ids).map(
      ({ action, id, attributes = {} }) =>
        `${action} ${id} ${attributes['name']} ${attributes['type']} ${attributes['container']}`,
    );
  const on = (id: string, more: object = {}): object => ({ network: { id, name: `${id}-name`, ...more } });
  const routed = (...interfaces: object[]): object => ({ mode: 'routed', interfaces });

  it('are emitted once for each network, with its driver', () => {
    const beyond = { parent: { kind: 'macvlan bridge' }, ...on('lan') };
    expect(told(routed({}, on('own'), on('shared', { cluster: {} }), beyond))).to.deep.equal([
      'connect b1 bridge bridge c1',
      'connect own own-name bridge c1',
      'connect shared shared-name overlay c1',
      'connect lan lan-name macvlan c1',
    ]);
    expect(told({ mode: 'host' })).to.deep.equal(['connect h1 host host c1']);
    expect(told({ mode: 'none' })).to.deep.equal(['connect n1 none null c1']);
  });

  it("are not emitted for tasks, or for containers that share another's network", () => {
    expect(told(routed({}), { labels: { 'com.docker.swarm.task.id': 't' } })).to.deep.equal([]);
    expect(told(routed({}), { namespaces: { network: 'container:x' } })).to.deep.equal([]);
  });
});
