/** `npm run bench -- deploy`: the whole command for an unchanged stack of 20 services, beside `docker stack deploy`. */
import { join } from 'node:path';
import { TestCluster } from '../harness/cluster.js';
import { ProjectDirectory } from '../harness/project-directory.js';
import { machineLoad, spread, summarize } from './figures.js';

const serviceCount = 20;

function composeFile(): string {
  const services = Array.from(
    { length: serviceCount },
    (_each, index) => `
  service-${index}:
    image: enxame/demo:${1 + (index % 2)}
    environment: {INDEX: "${index}", LOG_LEVEL: info}
    secrets: [token]
    configs: [settings]
    deploy:
      resources: {limits: {memory: 64M}}`,
  );
  return `services:${services.join('')}\nsecrets: {token: {file: token.txt}}\nconfigs: {settings: {file: settings.txt}}\n`;
}

export async function benchDeploy(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-deploy');
  const project = new ProjectDirectory(cluster.dockerEnvironment());
  const time = async (title: string, command: () => Promise<unknown>): Promise<void> => {
    const samples: number[] = [];
    for (let turn = 0; turn < (isQuick ? 2 : 15); turn++) {
      const startedAt = performance.now();
      await command();
      samples.push(performance.now() - startedAt);
    }
    console.log(`${title}, ${serviceCount} unchanged services: ${spread(summarize(samples))} ms`);
  };
  try {
    project.write({ 'compose.yaml': composeFile(), 'token.txt': 'token', 'settings.txt': 'a=1' });
    await cluster.up();
    await cluster.loadDemo();
    await project.deploy('-p', 'bench', '--yes');
    // Without --yes, the command fails if it finds anything to change.
    await time('enxame deploy', () => project.deploy('-p', 'bench'));
    const file = join(project.path, 'compose.yaml');
    await time('docker stack deploy --detach', () =>
      cluster.docker(['stack', 'deploy', '--detach', '-c', file, 'bench']),
    );
    console.log(`load ${machineLoad()}`);
  } finally {
    project.remove();
    await cluster.end();
  }
}
