/**
 * Checks every command that deletes something against what Docker keeps (moby's daemon/prune.go, daemon/mounts.go and
 * volume/service/service.go) and what the cluster still needs. Each row runs on the same cluster, after the rows above
 * it.
 */
import { expect } from 'chai';
import { busyboxImage, loadBusybox } from '../harness/busybox-image.js';
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';

interface Row {
  title: string;
  /** A shell script. It may save the ID of an object with `save NAME ID`, which later parts read as `$(saved NAME)`. */
  given: string;
  /** Repeated until it succeeds. */
  until?: string;
  command: string;
  /** Arguments of `docker` that find each object. */
  kept: string[];
  removed: string[];
}

const service = 'docker service create -dq --no-resolve-image';
const update = 'docker service update -dq --no-resolve-image';
const withVolume = (name: string, options = ''): string =>
  `docker create --name ${name} ${options} -v /data $image true && save ${name} $(docker inspect -f '{{(index .Mounts 0).Name}}' ${name})`;
const commit = (tag: string): string =>
  `docker create --name source $image true && docker commit -c 'LABEL own=1 version=${tag}' source ${tag} && docker rm source`;

const rows: Row[] = [
  ...['container prune -f', 'system prune -f'].map((command, index) => ({
    title: 'keeps the anonymous volumes of stopped containers',
    given: withVolume(`stopped${index}`),
    command,
    kept: [`volume inspect $(saved stopped${index})`],
    removed: [`container inspect stopped${index}`],
  })),
  {
    title: 'removes anonymous volumes, but not named ones or those of a container',
    given: `${withVolume('user')} && docker volume create named`,
    command: 'volume prune -f',
    kept: ['volume inspect named', 'volume inspect $(saved user)'],
    removed: ['volume inspect $(saved stopped0)'],
  },
  {
    title: 'keeps anonymous volumes',
    given: '',
    command: 'rm user',
    kept: ['volume inspect $(saved user)'],
    removed: ['container inspect user'],
  },
  ...['-v $(saved user):/data', '--mount src=$(saved user),dst=/data'].map((mount) => ({
    title: `keeps an anonymous volume that was mounted with ${mount.split(' ')[0]} by its name`,
    given: `docker create --name reader ${mount} $image true`,
    command: 'rm -v reader',
    kept: ['volume inspect $(saved user)'],
    removed: ['container inspect reader'],
  })),
  {
    title: "removes only the container's own anonymous volumes",
    given: `${withVolume('owner')} && docker create --name borrower --volumes-from owner -v named:/n -v /own $image true
      save own $(docker inspect -f '{{range .Mounts}}{{if eq .Destination "/own"}}{{.Name}}{{end}}{{end}}' borrower)`,
    command: 'rm -v borrower',
    kept: ['volume inspect named', 'volume inspect $(saved owner)'],
    removed: ['volume inspect $(saved own)'],
  },
  {
    title: 'never removes a container',
    given: '',
    command: 'rm --link owner || true',
    kept: ['container inspect owner'],
    removed: [],
  },
  {
    title: 'keeps volumes with mount options, and those that a service or its rollback mounts',
    given: `docker volume create -o type=tmpfs -o device=tmpfs mounted
      for name in current previous idle-1; do docker volume create $name; done
      ${service} --name idle --replicas 0 --mount src=previous,dst=/a --mount 'src={{.Service.Name}}-{{.Task.Slot}},dst=/b' $image true
      ${update} --mount-rm /a --mount-add src=current,dst=/c idle`,
    command: 'volume prune -af',
    kept: ['mounted', 'current', 'previous', 'idle-1'].map((name) => `volume inspect ${name}`),
    removed: ['volume inspect named'],
  },
  {
    title: 'keeps the container of a task that waits to restart',
    given: `${service} --name waiting --restart-delay 1h $image false`,
    until: `docker service ps waiting | grep -q Failed && task=$(docker service ps -q -f desired-state=ready waiting) &&
      id=$(docker ps -aq -f name=\${task:-none} -f status=created) && [ -n "$id" ] && save waiting $id`,
    command: 'container prune -f',
    kept: ['container inspect $(saved waiting)'],
    removed: ['container inspect owner'],
  },
  {
    title: 'keeps tagged images, and an untagged one that a service names',
    given: `${commit('plain')} && ${commit('lost')}
      printf 'FROM %s\\nLABEL built=1\\n' $image | DOCKER_BUILDKIT=0 docker build -q -t pinned -
      for name in lost pinned; do save $name $(docker inspect -f '{{.Id}}' $name); done
      ${service} --name pinned --replicas 0 $(saved pinned) true
      docker tag plain lost && docker tag plain pinned`,
    command: 'image prune -f',
    kept: ['image inspect plain', 'image inspect $(saved pinned)'],
    removed: ['image inspect $(saved lost)'],
  },
  {
    title: 'keeps an untagged image that a service names',
    given: '',
    command: 'builder prune -af',
    kept: ['image inspect $(saved pinned)'],
    removed: [],
  },
  {
    title: 'keeps the images of a cron job and of its rollback',
    given: `${commit('job:1')} && ${commit('job:2')}
      ${service} --name nightly -l 'enxame.cron=30 3 29 2 *' job:1 true && ${update} --image job:2 nightly`,
    command: 'image prune -af --filter label=own',
    kept: ['image inspect job:1', 'image inspect job:2'],
    removed: ['image inspect plain'],
  },
  {
    title: 'keeps the networks of a service and of its rollback',
    given: `for name in before after unused; do docker network create -d overlay $name; done
      docker network create local && docker network create --config-only --subnet 192.0.2.0/24 settings
      ${service} --name moved --replicas 0 --network before $image true && ${update} --network-rm before --network-add after moved
      ${update} --label-add note=later moved`,
    command: 'network prune -f',
    kept: ['before', 'after', 'ingress', 'bridge', 'settings'].map((name) => `network inspect ${name}`),
    removed: ['network inspect unused', 'network inspect local'],
  },
  {
    title: "keeps the volume and the image of a pruned service that the stack's undo brings back",
    given: `${commit('old:1')} && ${commit('other:1')} && docker volume create shop_data && docker volume create spare
      deploy() { echo "$1" > $ids/shop.yaml && $enxame deploy -y --resolve-image never --prune -p shop -f $ids/shop.yaml; }
      web="web: {image: '$image', command: 'true', deploy: {replicas: 0}}"
      deploy "{services: {$web, db: {image: 'old:1', command: 'true', deploy: {replicas: 0}, volumes: ['data:/d']}}, volumes: {data: {}}}"
      deploy "{services: {$web}}"`,
    command: 'volume prune -af && docker image prune -af --filter label=own',
    kept: ['volume inspect shop_data', 'image inspect old:1'],
    removed: ['volume inspect spare', 'image inspect other:1'],
  },
];

describe('commands that delete', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-prune', 0);
  const sh = (script: string) => {
    const functions = 'save() { echo "$2" > "$ids/saved-$1"; }; saved() { cat "$ids/saved-$1"; }';
    const env = {
      ...cluster.dockerEnvironment(),
      image: busyboxImage,
      ids: cluster.stateDir,
      enxame: `${process.execPath} ${enxameMain}`,
    };
    return run('sh', ['-ec', `${functions}\n${script}`], { env });
  };

  before(async () => {
    await cluster.start();
    await loadBusybox(cluster);
  });
  after(() => cluster.end());

  for (const { title, given, until, command, kept, removed } of rows) {
    it(`docker ${command} ${title}`, async () => {
      const prepared = await sh(given);
      expect(prepared.code, prepared.stderr).to.equal(0);
      if (until !== undefined) await eventually(title, 60_000, async () => (await sh(until)).code === 0);
      const objects = [...kept, ...removed];
      const existing = async (): Promise<string[]> => {
        const found = await Promise.all(objects.map(async (each) => (await sh(`docker ${each}`)).code === 0));
        return objects.filter((_, index) => found[index]);
      };
      expect(await existing(), 'before').to.deep.equal(objects);
      const result = await sh(`docker ${command}`);
      expect(result.code, result.stderr).to.equal(0);
      expect(await existing(), 'after').to.deep.equal(kept);
    });
  }
});
