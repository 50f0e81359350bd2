/** Runs the same projects with `docker compose up` and with `enxame deploy`, and compares what their programs saw. */
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { configWithPlugins, missing, useNewestDocker } from '../harness/clients.js';
import { eventually, run, TestCluster } from '../harness/cluster.js';
import { addGpus } from '../harness/made-up-gpus.js';
import { ProjectDirectory } from '../harness/project-directory.js';

interface Project {
  /** Programs report by appending to /out/log. */
  services: string;
  files?: Record<string, string>;
  log: string[];
  /** What is added to the log when the project is removed. */
  atEnd?: string[];
  exitCode?: number;
}

const projects: Record<string, Project> = {
  variables: {
    services: `
  app:
    <<: *base
    env_file: app.env
    environment: {GREETING: "{{ .Name }} {{range .Items}}", PRICE: "$$5 \${CURRENCY}", UNSET: "\${UNSET:-default}"}
    command: [sh, -c, 'printf "%s\\n" "$$GREETING" "$$PRICE" "$$UNSET" "$$QUOTED" >> /out/log; exec sleep 600']`,
    files: { '.env': 'CURRENCY=EUR\n', 'app.env': "QUOTED='{{a}} # b'\n" },
    log: ['{{ .Name }} {{range .Items}}', '$5 EUR', 'default', '{{a}} # b'],
  },
  names: {
    services: `
  web:
    <<: *base
    command: [sh, -c, 'exec httpd -f -h /srv -p $$(ping -c1 web | grep -Eom1 "([0-9]+[.]){3}[0-9]+"):8080']
    networks: {default: {aliases: [site]}}
    healthcheck: {test: wget -qO- http://web:8080/of-the-image, interval: 1s}
  client:
    <<: *base
    depends_on: {web: {condition: service_healthy}}
    command: [sh, -c, 'wget -qO- http://web:8080/of-the-image http://site:8080/of-the-image >> /out/log; exec sleep 600']`,
    log: ['from the image', 'from the image'],
  },
  // Compose 5.5, which the test runs, gives a hook fewer of its service's settings than later versions do.
  order: {
    services: `
  migrate: {<<: *base, command: [sh, -c, 'sleep 1; echo migrated >> /out/log']}
  app:
    <<: *base
    depends_on: {migrate: {condition: service_completed_successfully}}
    command: [sh, -c, &report 'echo "$$0 $$STAGE $$SHARED $$PWD" >> /out/log; [ $$0 != serve ] || exec sleep 600', serve]
    working_dir: /srv
    environment: {STAGE: main, SHARED: shared}
    pre_start:
      - {command: [sh, -c, *report, first], working_dir: /srv}
      - {command: [sh, -c, *report, second], environment: {STAGE: hook}, working_dir: /tmp}`,
    log: ['migrated', 'first main shared /srv', 'second hook shared /tmp', 'serve main shared /srv'],
  },
  hooks: {
    services: `
  app:
    <<: *base
    user: anna
    command: sleep 600
    environment: {OWN: own}
    post_start:
      - {command: [sh, -c, 'echo "$$(whoami) $$OWN $$MORE $$PWD" >> /out/log; chown anna /out/log'], user: root, environment: {MORE: "{{more}}"}, working_dir: /srv}
      - {command: [sh, -c, 'echo "$$(whoami) $$(env | grep -c START)" >> /out/log']}
    pre_stop:
      - {command: [sh, -c, 'pidof sleep > /dev/null && echo stopping >> /out/log']}`,
    log: ['root own {{more}} /srv', 'anna 0'],
    atEnd: ['stopping'],
  },
  files: {
    services: `
  app:
    <<: *base
    devices: [example.com/gpu=0]
    secrets: [key]
    configs: [{source: page, target: /page}]
    command: [sh, -c, '(cat /run/secrets/key /page /lib/driver; ls /dev/gpu*; head -c 3 /dev/gpu0 | wc -c) >> /out/log; exec sleep 600']
secrets: {key: {file: key.txt}}
configs: {page: {content: "{{ .Title }}\\n"}}`,
    files: { 'key.txt': '$a{{b}}\n' },
    log: ['$a{{b}}', '{{ .Title }}', 'the driver', '/dev/gpu0', '3'],
  },
  failure: {
    services: `
  app:
    <<: *base
    command: [sh, -c, 'echo served >> /out/log']
    pre_start: [{command: [sh, -c, 'echo tried >> /out/log; exit 3']}]`,
    log: ['tried'],
    exitCode: 1,
  },
};

describe('a Compose file', function () {
  this.timeout(120_000);
  useNewestDocker();
  const cluster = new TestCluster('e2e-meaning', 0);

  before(async () => {
    expect(missing('cli-plugins')).to.equal(undefined);
    await cluster.up();
    await addGpus(cluster, 1);
    await loadBusybox(cluster);
  });
  after(() => cluster.end());

  for (const [name, { services, files, log, atEnd = [], exitCode = 0 }] of Object.entries(projects))
    it(`means the same to docker compose and to enxame deploy: ${name}`, async () => {
      const project = new ProjectDirectory(cluster.dockerEnvironment());
      const base = `x-base: &base {image: '${busyboxImage}', init: true, volumes: [out:/out]}\nvolumes: {out: {}}`;
      project.write({ ...files, 'compose.yaml': `${base}\nservices:${services}\n` });
      const config = configWithPlugins(project.path);
      const compose = (...words: string[]) =>
        run(
          'docker',
          [
            '--config',
            config,
            'compose',
            '-f',
            `${project.path}/compose.yaml`,
            '-p',
            `compose-${name}`,
            ...words,
          ],
          {
            env: cluster.dockerEnvironment(),
          },
        );
      const ways = {
        compose: { up: () => compose('up', '-d'), down: () => compose('down') },
        enxame: {
          up: () => project.tryDeploy('-p', `enxame-${name}`, '--yes', '--resolve-image', 'never'),
          down: () => cluster.docker(['stack', 'rm', `enxame-${name}`]),
        },
      };
      try {
        await Promise.all(
          Object.entries(ways).map(async ([way, { up, down }]) => {
            const expectLog = async (lines: string[]): Promise<void> => {
              const read = [
                'run',
                '--rm',
                '-v',
                `${way}-${name}_out:/out:ro`,
                busyboxImage,
                'cat',
                '/out/log',
              ];
              const found = await eventually(`the log of ${way}`, 20_000, async () => {
                const written = (await cluster.tryDocker(read)).stdout.split('\n').slice(0, -1);
                return written.length >= lines.length && written;
              });
              expect(found, way).to.deep.equal(lines);
            };
            const { code, stdout, stderr } = await up();
            expect(code, `${way}: ${stdout}${stderr}`).to.equal(exitCode);
            await expectLog(log);
            await down();
            await expectLog([...log, ...atEnd]);
          }),
        );
      } finally {
        project.remove();
      }
    });
});
