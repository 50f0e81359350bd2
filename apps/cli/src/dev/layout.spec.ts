import { expect } from 'chai';
import { clusterNamePattern, devClusterIndexMax, layOutDevCluster } from './layout.js';

const options = { name: 'dev', managers: 1, workers: 2, heartbeatPeriodMs: 1000 };

describe('layout of a local cluster', () => {
  it("puts node 1 in the host's network namespace and the others in their own", () => {
    const layout = layOutDevCluster(options, 0);
    expect(
      layout.nodes.map(({ name, address, namespace, hostLink }) => ({ name, address, namespace, hostLink })),
    ).to.deep.equal([
      { name: 'node-1', address: '10.98.0.1', namespace: undefined, hostLink: undefined },
      { name: 'node-2', address: '10.98.0.2', namespace: 'enxame-dev-node-2', hostLink: 'enx0n2' },
      { name: 'node-3', address: '10.98.0.3', namespace: 'enxame-dev-node-3', hostLink: 'enx0n3' },
    ]);
    expect(layout.nodes[0]?.config.apiSocket).to.equal('/run/enxame/dev/node-1.sock');
    expect(layout.nodes[0]?.config.stateDir).to.equal('/var/lib/enxame/dev/node-1');
  });

  it('gives different clusters no names, subnets or ports in common', () => {
    const seen = new Set<string>();
    let lastId = 2 ** 31 - 1;
    for (let index = 0; index <= devClusterIndexMax; index++) {
      const { bridge, underlaySubnet, nftTable, addressPool, dataPathPort, nodes } = layOutDevCluster(
        { ...options, name: `c${index}` },
        index,
      );
      const { tag, linkLocalGateway, markBase } = nodes[0]!.config.network;
      for (const { config } of nodes) {
        const [first = 0, last = 0] = (config.usernsPool ?? '').split('-').map(Number);
        expect(first).to.be.above(lastId);
        expect(last).to.be.above(first);
        lastId = last;
      }
      for (const value of [
        bridge,
        underlaySubnet,
        nftTable,
        addressPool,
        `port ${dataPathPort}`,
        tag,
        linkLocalGateway,
        `mark ${markBase}`,
      ]) {
        expect(seen.has(value), value).to.equal(false);
        seen.add(value);
      }
    }
    expect(lastId).to.be.below(2 ** 32 - 65_536);
  });

  it('leaves a real node the ports that it opens on all addresses, and redirects its own', () => {
    const listening = (isBesideNode: boolean): unknown[] =>
      layOutDevCluster({ ...options, workers: 1, isBesideNode }, 0).nodes.map(({ config }) => [
        config.publicApi?.port,
        config.gatewayAddresses,
        config.gatewayPortOffset,
        config.metricsAddress,
      ]);
    const second = [undefined, undefined, undefined, '10.98.0.2:9323'];
    expect(listening(false)).to.deep.equal([
      [undefined, ['10.98.0.1', '127.0.0.1', '::1'], undefined, '10.98.0.1:9323'],
      second,
    ]);
    expect(listening(true)).to.deep.equal([[27443, ['10.98.0.1'], 20000, '10.98.0.1:29323'], second]);
    expect(layOutDevCluster(options, 0).redirects).to.deep.equal([]);
    const { redirects } = layOutDevCluster({ ...options, isBesideNode: true }, 0);
    expect(redirects.map(({ from, to }) => `${from}>${to}`).join()).to.equal(
      '80>20080,443>20443,7443>27443,9323>29323',
    );
  });

  it("never has a real node's VXLAN port", () => {
    for (let index = 0; index <= devClusterIndexMax; index++)
      expect(layOutDevCluster(options, index).dataPathPort).not.to.be.oneOf([4789, 4799]);
  });

  it('keeps kernel names and socket paths within their limits', () => {
    const layout = layOutDevCluster({ ...options, name: 'a'.repeat(20), workers: 49 }, devClusterIndexMax);
    for (const node of layout.nodes) {
      expect(node.config.managerSocket.length).to.be.below(80);
      expect(node.hostLink?.length ?? 0).to.be.at.most(15);
      expect(node.config.network.tag).to.match(/^[a-z0-9]{1,8}$/);
    }
  });

  it('accepts only names that are safe in paths and kernel names', () => {
    for (const good of ['dev', 'a', 'e2e-1']) expect(good).to.match(clusterNamePattern);
    for (const bad of ['', 'Dev', '1a', 'a/b', '..', 'a'.repeat(21), 'a b'])
      expect(bad).not.to.match(clusterNamePattern);
  });
});
