import { expect } from 'chai';
import type { Attachment, AttachmentId, ContainerId, NodeId } from '#libs/model';
import { allocateAttachments, allocateTaskAddresses, planNetworkAllocation } from './index.js';
import {
  applied,
  emptyCluster,
  network,
  node,
  service,
  task,
  viewOf,
  type TestObjects,
} from './testing/test-view.js';

function attachment(id: string, nodeId: string, rest: Partial<Attachment> = {}): Attachment {
  return {
    id: id as AttachmentId,
    nodeId: nodeId as NodeId,
    networkId: network('net').id,
    containerId: `c-${id}` as ContainerId,
    names: [id],
    version: 1,
    createdAtMs: 0,
    updatedAtMs: 0,
    ...rest,
  };
}

/** The cluster after one pass of the allocator. */
function allocated(objects: TestObjects): TestObjects {
  const prepared = applied(objects, planNetworkAllocation(viewOf(objects), 0).changes);
  return applied(prepared, allocateAttachments(viewOf(prepared)));
}

const places = ({ attachments }: TestObjects): unknown[] =>
  attachments.map(({ id, address, error }) => [id, address ?? error]);

describe('allocateAttachments', () => {
  const wide = (attachments: Attachment[]): TestObjects => ({
    ...emptyCluster(),
    nodes: [node('n1'), node('n2', '192.0.2.2')],
    networks: [network('net')],
    attachments,
  });

  it("allocates addresses from the nodes' blocks, as for tasks", () => {
    const world = allocated(wide([attachment('a', 'n1'), attachment('b', 'n2'), attachment('c', 'n1')]));
    expect(world.networks[0]?.blocks).to.deep.equal({ n1: ['10.255.1.0/24'], n2: ['10.255.2.0/24'] });
    const addresses = world.attachments.map(({ address }) => address);
    expect(new Set(addresses).size).to.equal(3);
    expect(addresses.map((address) => address?.split('.').slice(0, 3).join('.'))).to.deep.equal([
      '10.255.1',
      '10.255.2',
      '10.255.1',
    ]);
    expect(allocateAttachments(viewOf(world)), 'nothing is left to do').to.deep.equal([]);
  });

  it('keeps a requested or previous address if possible', () => {
    const had = (address: string) => ({ wanted: { address, isRequired: false } });
    const asks = (address: string) => ({ wanted: { address, isRequired: true } });
    const first = allocated(wide([attachment('a', 'n1')]));
    const [a] = first.attachments;
    const world = allocated({
      ...first,
      attachments: [
        a!,
        attachment('b', 'n1', had('10.255.1.77')),
        attachment('c', 'n1', asks('10.255.9.9')),
        attachment('d', 'n1', asks('10.255.9.9')),
        attachment('e', 'n1', asks('10.1.0.1')),
        attachment('f', 'n1', asks('10.255.0.1')),
        attachment('g', 'n2', had('10.255.1.78')),
        attachment('h', 'n1', asks('10.255.0.0')),
      ],
    });
    const taken = 'Address already in use';
    expect(places(world).slice(1, 6)).to.deep.equal([
      ['b', '10.255.1.77'],
      ['c', '10.255.9.9'],
      ['d', taken],
      ['e', "invalid address 10.1.0.1: It does not belong to any of this network's subnets"],
      ['f', taken],
    ]);
    expect(world.attachments[6]?.address, "another node's block").to.match(/^10\.255\.2\./);
    expect(world.attachments[7]?.error, "the network's own").to.equal(taken);
  });

  it('allocates the IPv4 twin of a requested IPv6 address', () => {
    const asks = (address: string) => ({ wanted: { address, isRequired: true } });
    const six = network('net');
    const Config = [{ Subnet: 'fd77::/64' }];
    const world = allocated({
      ...wide([attachment('a', 'n1', asks('fd77::909')), attachment('b', 'n1', asks('fd77::1:0:0'))]),
      networks: [{ ...six, spec: { ...six.spec, EnableIPv6: true, IPAM: { Config } } }],
    });
    expect(places(world)).to.deep.equal([
      ['a', '10.255.9.9'],
      ['b', "invalid address fd77::1:0:0: It does not belong to any of this network's subnets"],
    ]);
  });

  it('shares a small subnet with tasks until it is full', () => {
    const web = service('web', { networks: ['net'] });
    const world = allocated({
      ...emptyCluster(),
      networks: [network('net', {}, '10.7.0.0/29')],
      services: [web],
      tasks: [task('t', web)],
      attachments: ['a', 'b', 'c', 'd', 'e'].map((id) => attachment(id, 'n1')),
    });
    const addresses = world.attachments.flatMap(({ address }) => address ?? []);
    expect(new Set(addresses).size, 'six, without the gateway and the virtual address').to.equal(4);
    expect(world.attachments[4]?.error).to.equal('network net has no free address');
    const [waiting] = world.tasks;
    const placed = allocateTaskAddresses(viewOf(world), [{ task: waiting!, nodeId: 'n1' as NodeId }]);
    expect([...placed.failures.values()]).to.deep.equal(['network net has no free address']);
  });
});
