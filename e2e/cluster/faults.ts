/** Ways to break a service, each with the problem that it must cause and the way to repair it. */
import { busyboxImage } from '../harness/busybox-image.js';

export interface Fault {
  service: string;
  /** Shell text after `docker service create`. */
  create: string;
  /** Shell text after `docker service update`, once the service runs. */
  update?: string;
  key: string;
  /** Must match the problem's message or details. */
  shows: RegExp;
  /**
   * The repair steps. A pattern selects a command that `enxame status` or `enxame why` suggested. A string holds
   * arguments for `docker service update`.
   */
  fix: (RegExp | string)[];
}

export const demo = 'enxame/demo:1';
const shell = (script: string): string => `${busyboxImage} sh -c '${script}'`;
export const routed = (name: string): string => `-l enxame.http=${name}.localhost`;

function fault(check: string, service: string, create: string, shows: RegExp, ...fix: Fault['fix']): Fault {
  return { service, create, key: `${check}/service/${service}`, shows, fix };
}

/** A program on the first node listens on `takenPort`. The secrets `old.*` hold a certificate that is about to expire. */
export const serviceFaults = (takenPort: number): Fault[] => [
  {
    ...fault('port', 'clash', `--publish ${takenPort}:8080 ${demo}`, /is also used/, /--publish-add/),
    key: `port/service/clash/${takenPort}/tcp`,
  },
  fault(
    'tasks',
    'forks',
    `--limit-memory 16M ${shell('dd if=/dev/zero of=/dev/null bs=20M count=1; sleep 999')}`,
    /once: the kernel killed a process/,
    /--limit-memory 32M/,
  ),
  fault(
    'requests',
    'port',
    `${routed('port')} -l enxame.http.port=3000 ${demo}`,
    /port 3000, but the task listens on port 8080\./,
    /enxame.http.port=8080/,
  ),
  fault(
    'requests',
    'errors',
    `${routed('errors')} -e DEMO_FAIL_PERCENT=100 ${demo}`,
    /got a 5xx status or no response\.$/,
    '--env-rm DEMO_FAIL_PERCENT',
  ),
  fault(
    'requests',
    'local',
    `${routed('local')} -l enxame.http.port=80 -e AT=127.0.0.1:80 ${shell('httpd -f -p $AT')}`,
    /only on localhost/,
    '--env-add AT=80',
  ),
  fault(
    'autoscaling',
    'queue',
    `-l enxame.scale=1..2 -l enxame.scale.url=:8080/number -e DEMO_NUMBER=3 ${demo}`,
    /at its limit of 2 replicas/,
    /enxame.scale=1..3/,
  ),
  fault(
    'autoscaling',
    'blind',
    `-l enxame.scale=1..2 -l enxame.scale.url=:81/number -l enxame.scale.warm-up=0s ${demo}`,
    /cannot read its metric/,
    '--label-add enxame.scale.url=:8080/number',
  ),
  fault(
    'job',
    'hung',
    `-l 'enxame.cron=@every 3s' -e WAIT=999 ${shell('sleep $WAIT')}`,
    /runs were skipped/,
    '--env-add WAIT=0',
    /cron cancel/,
  ),
  fault(
    'tasks',
    'crash',
    `${routed('crash')} -e DEMO_EXIT_AFTER=1000 -e DEMO_EXIT_CODE=3 ${demo}`,
    /crashed \d+ times[^]*exited with code 3/,
    '--env-rm DEMO_EXIT_AFTER',
  ),
  fault(
    'tasks',
    'memory',
    `--limit-memory 16M -e DEMO_EAT_MIB=20 ${demo}`,
    /ran out of memory \d+ times/,
    /--limit-memory 32M/,
  ),
  fault(
    'tasks',
    'sick',
    `--health-cmd 'echo no database; exit 1' --health-interval 1s --health-retries 1 ${shell('sleep 999')}`,
    /code 1: no database/,
    '--no-healthcheck',
  ),
  fault(
    'tasks',
    'mount',
    `--mount type=bind,src=/no/such/directory,dst=/data ${demo}`,
    /could not start/,
    '--mount-rm /data',
  ),
  fault(
    'tasks',
    'label',
    `--constraint 'node.labels.disk == fast ssd' ${demo}`,
    /does not satisfy/,
    /^docker node update/,
  ),
  fault(
    'tasks',
    'nowhere',
    `--constraint 'node.platform.os != linux' ${demo}`,
    /does not satisfy/,
    /--constraint-rm/,
  ),
  fault('tasks', 'big', `--reserve-memory 900G ${demo}`, /the task reserves/, /--reserve-memory/),
  fault(
    'route',
    'expiry',
    `${routed('expiry')} -l enxame.http.certificate=old.crt,old.key ${demo}`,
    /expires on/,
    '--label-rm enxame.http.certificate',
  ),
  {
    ...fault(
      'rollout',
      'canary',
      `-l enxame.rollout=blue-green -l enxame.rollout.promote=manual -l enxame.rollout.step-time=1s ${demo}`,
      /waiting for you to promote/,
      /rollout promote/,
    ),
    update: '--env-add NEW=1',
  },
  {
    ...fault('tasks', 'paused', demo, /update of service paused is paused/, /service rollback/),
    update: '--entrypoint /missing',
  },
];
