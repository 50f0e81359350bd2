import type { DeviceRequest } from '#libs/model';
import { expect } from 'chai';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deviceUnitsOf, readNodeDevices, type NodeDevices } from './device-files.js';
import { requestedDevices } from './device-requests.js';

/** Each argument has the files of one directory. */
function nodeWith(...directories: Record<string, string>[]): NodeDevices {
  const root = mkdtempSync(join(tmpdir(), 'enxame-cdi-'));
  try {
    for (const [at, files] of directories.entries()) {
      mkdirSync(join(root, `${at}`));
      for (const [name, text] of Object.entries(files)) writeFileSync(join(root, `${at}`, name), text);
    }
    return readNodeDevices([...directories.keys(), 'missing'].map((at) => join(root, `${at}`)));
  } finally {
    rmSync(root, { recursive: true });
  }
}

const fileOf = (kind: string, devices: Record<string, string[]>): string =>
  JSON.stringify({
    kind,
    devices: Object.entries(devices).map(([name, paths]) => ({
      name,
      containerEdits: { deviceNodes: paths.map((path) => ({ path })) },
    })),
  });
const nvidia = fileOf('nvidia.com/gpu', {
  0: ['/dev/nvidia0'],
  1: ['/dev/nvidia1'],
  'GPU-a': ['/dev/nvidia0'],
  'GPU-b': ['/dev/nvidia1'],
  all: ['/dev/nvidia0', '/dev/nvidia1'],
});

describe("a node's CDI files", () => {
  it('count each GPU once, whatever names it has', () => {
    expect(deviceUnitsOf(nodeWith({ 'nvidia.yaml': nvidia }))).to.deep.equal({
      gpu: ['nvidia.com/gpu=0', 'nvidia.com/gpu=1'],
    });
  });

  it('are overridden by a later directory, but not within one', () => {
    const [a, b] = ['/dev/a', '/dev/b'].map((path) => fileOf('example.com/key', { 0: [path] }));
    const { devices } = nodeWith({ 'a.json': a! }, { 'b.json': b! });
    expect(devices.get('example.com/key=0')?.own.deviceNodes).to.deep.equal([{ path: '/dev/b' }]);
    expect(() =>
      requestedDevices(
        [{ Driver: 'cdi', DeviceIDs: ['example.com/key=0'] }],
        nodeWith({ 'a.json': a!, 'b.json': b! }),
      ),
    ).to.throw('is defined by both a.json and b.json');
  });

  for (const text of ['', '{', '[]', 'devices: 3', 'devices: [null]', 'devices: [{name: a}]'])
    it(`work beside the broken one ${JSON.stringify(text)}`, () => {
      const { devices, faults } = nodeWith({ 'broken.yaml': text, 'nvidia.json': nvidia });
      expect([devices.size, faults.length]).to.deep.equal([5, 1]);
      expect(faults[0]).to.include('broken.yaml');
    });
});

describe('a request for devices', () => {
  const gpus = (request: DeviceRequest, node = nodeWith({ 'nvidia.yaml': nvidia })): string[] =>
    requestedDevices([{ Capabilities: [['gpu']], ...request }], node);

  it('gets all GPUs, a number of them, or those that it names', () => {
    expect([
      gpus({ Count: -1 }),
      gpus({ Count: 1, Driver: 'nvidia' }),
      gpus({ DeviceIDs: ['GPU-b'] }),
    ]).to.deep.equal([['nvidia.com/gpu=all'], ['nvidia.com/gpu=0'], ['nvidia.com/gpu=GPU-b']]);
  });

  it('is refused with what the node has', () => {
    expect(() => gpus({ Count: 3 })).to.throw('3 GPUs were requested. This node has nvidia.com/gpu=0');
    expect(() => gpus({ DeviceIDs: ['7'] })).to.throw('unresolvable CDI devices nvidia.com/gpu=7');
    expect(() => gpus({ Count: -1 }, nodeWith())).to.throw('nvidia-ctk cdi generate');
  });
});
