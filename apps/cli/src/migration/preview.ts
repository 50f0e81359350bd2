/** The preview that `enxame migrate` prints before it changes anything. Pure. */
import { formatBytes } from '#libs/model';
import { aligned } from '../output.js';
import type { OldEngine } from './facts.js';
import { namesIn, type MigrationPlan } from './plan.js';

export function comingLines(plan: MigrationPlan): string[] {
  const { services, containers, volumes, networks, configs, secrets } = namesIn(plan);
  const rows = Object.entries({ services, containers, volumes, networks, configs, secrets })
    .filter(([, names]) => names.length > 0)
    .map(([kind, names]) => [`  ${kind}`, names.join(', ')]);
  const images = plan.images.length === 0 ? [] : [['  images', String(plan.images.length)]];
  return aligned([...rows, ...images]);
}

export function differences(plan: MigrationPlan, old: OldEngine, socket: string): string[] {
  const said: string[] = [];
  const say = (names: readonly string[], words: (names: string) => string): void => {
    if (names.length > 0) said.push(words([...new Set(names)].join(', ')));
  };
  const { services, containers, cluster } = plan;
  say(
    plan.staying,
    (names) => `${names}: stays on dockerd, and Enxame's containers cannot resolve its name.`,
  );
  const kept = new Set(plan.secrets.map(({ ID }) => ID));
  say(
    old.secrets.filter(({ ID }) => !kept.has(ID)).map(({ Spec }) => Spec.Name),
    (names) => `${names}: this secret is skipped, because no migrated service uses it.`,
  );
  say(
    old.volumes.filter(({ Driver }) => Driver !== 'local').map(({ Name }) => Name),
    (names) => `${names}: this volume is skipped, because it belongs to a plugin.`,
  );
  say(
    old.networks.filter(({ Driver, Ingress }) => Driver === 'overlay' && !Ingress).map(({ Name }) => Name),
    (names) => `${names}: this network gets a new subnet, so container addresses will change.`,
  );
  say(
    old.networks.filter(({ Options }) => Options?.['encrypted'] !== undefined).map(({ Name }) => Name),
    (names) =>
      `${names}: this network loses its "encrypted" option. If you add machines, its traffic between machines will not be encrypted.`,
  );
  say(
    old.networks
      .filter(({ Driver, EnableIPv6 }) => Driver === 'overlay' && EnableIPv6)
      .map(({ Name }) => Name),
    (names) => `${names}: this network is migrated without IPv6.`,
  );
  say(
    plan.imageNames.map(({ name }) => name),
    (names) => `${names}: this tag is new. The image had no tag in dockerd, only a digest.`,
  );
  const usesSocket = /"\/(?:var\/)?run\/docker\.sock[":]/;
  say(
    [
      ...services.filter((one) => usesSocket.test(JSON.stringify(one))).map(({ Spec }) => Spec.Name),
      ...containers.filter((one) => usesSocket.test(JSON.stringify(one.body))).map(({ name }) => name),
    ],
    (names) =>
      `${names}: uses /run/docker.sock, so it will talk to dockerd instead of Enxame until you disable dockerd and restart Enxame.`,
  );
  if (containers.length > 0)
    said.push('Files that containers wrote outside volumes are not migrated: `docker diff NAME` lists them.');
  said.push('Existing logs stay with dockerd.');
  if (cluster !== undefined)
    said.push(
      `The cluster uses ${cluster.port}/tcp for joining and ${cluster.dataPathPort}/udp for overlay traffic, because dockerd's Swarm uses the default ports.`,
    );
  said.push(`\`docker\` still talks to dockerd. For Enxame, set DOCKER_HOST=unix://${socket}.`);
  return said;
}

/**
 * Volumes are first copied while the containers run. Files that changed since then are copied again during the
 * downtime.
 */
export function downtimeNotice({ graceSeconds, volumes, services, containers }: MigrationPlan): string {
  if (services.length + containers.length === 0) return 'Nothing is stopped.';
  const copies = volumes.some(({ isCopied }) => isCopied)
    ? ', plus the time to copy volume data that changed since the first copy'
    : '';
  return (
    "dockerd's containers keep running while the data is copied. Then expect a few seconds of downtime" +
    `${copies}. If a program ignores its stop signal, the downtime can be up to ${Math.ceil(graceSeconds)} seconds longer.`
  );
}

export function diskUseNotice({ bytes }: MigrationPlan): string {
  return `Copying images and volumes needs up to ${formatBytes(bytes)}. Nothing is deleted from dockerd.`;
}
