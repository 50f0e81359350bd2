/** CDI devices without hardware. GPU 0 reads like /dev/zero, and GPU 1 like /dev/null. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { eventually, type TestCluster } from './cluster.js';

/** As NVIDIA's does, the hook finds the container's files through the state on its input. */
const hook = `import json, os, sys
bundle = json.load(sys.stdin)['bundle']
root = os.path.join(bundle, json.load(open(bundle + '/config.json'))['root']['path'])
os.symlink('driver.1', root + '/lib/driver')`;

/** Gives a running node two GPUs, and waits until the cluster knows of them. */
export async function addGpus(cluster: TestCluster, node: number): Promise<void> {
  const [folder, file] = [`${cluster.stateDir}/cdi`, `${cluster.stateDir}/node-${node}/config.json`];
  mkdirSync(folder);
  writeFileSync(`${folder}/driver`, 'the driver\n');
  writeFileSync(
    `${folder}/example.json`,
    JSON.stringify({
      cdiVersion: '0.6.0',
      kind: 'example.com/gpu',
      devices: ['/dev/zero', '/dev/null'].map((hostPath, at) => ({
        name: `${at}`,
        containerEdits: { deviceNodes: [{ path: `/dev/gpu${at}`, hostPath }] },
      })),
      containerEdits: {
        env: ['GPU_MAKER=example'],
        mounts: [{ hostPath: `${folder}/driver`, containerPath: '/lib/driver.1', options: ['ro', 'bind'] }],
        hooks: [{ hookName: 'createContainer', path: '/usr/bin/python3', args: ['python3', '-c', hook] }],
      },
    }),
  );
  const config = JSON.parse(readFileSync(file, 'utf8')) as object;
  writeFileSync(file, JSON.stringify({ ...config, deviceDirectories: [folder] }));
  process.kill(cluster.agentPid(node), 'SIGHUP');
  await eventually(`the GPUs of node ${node}`, 30_000, async () =>
    (await cluster.docker(['node', 'inspect', `node-${node}`])).includes('example.com/gpu=1'),
  );
}
