import { writerOf, type ClusterStore, type VolumeBackup } from '#libs/model';
import { expect } from 'chai';
import { rootAccess } from '../../api/routing/index.js';
import type { World } from '../../cluster/leader/testing/world.js';
import { sourceNodeOf } from './backup-sources.js';
import type { NodeJobs } from './node-jobs.js';
import { backupOperations } from './tables.js';
import { backupWorld, pinned, specOf } from './testing/backup-world.js';
import { VolumeBackupsController } from './volume-backups.controller.js';
import { VolumeBackupsService } from './volume-backups.service.js';

describe('a restore whose node is lost', () => {
  let world: World;
  let api: VolumeBackupsController;
  let duringListing: () => void;
  const home = () => sourceNodeOf(world.view, ['data']);
  const restore = () => api.restoreVolumes(rootAccess(), { volumes: ['data'] });

  beforeEach(() => {
    world = backupWorld();
    world.createService(specOf(pinned));
    world.runFor(30_000);
    duringListing = () => undefined;
    const store: ClusterStore = {
      view: () => world.view,
      watch: () => () => undefined,
      propose: async (changes) => (world.commit(changes), { index: world.view.index }),
    };
    const sizes = { files: 1, sizeBytes: 1, diskBytes: 1, addedBytes: 1, pauseMs: 0 };
    const writer = writerOf(world.view.cluster!);
    const backup: VolumeBackup = {
      id: 'b',
      atMs: 1,
      kind: 'files',
      isManual: true,
      labels: {},
      writer,
      ...sizes,
    };
    const jobs = {
      search: async () => [],
      list: async () => (duringListing(), [backup]),
      copiesOn: async ({ id }) => (world.agents.isDead(id) ? Promise.reject(new Error('no answer')) : []),
    } satisfies Partial<NodeJobs> as unknown as NodeJobs;
    const clock = { nowMs: () => world.nowMs };
    const service = new VolumeBackupsService(store, jobs, world.newId, clock);
    api = new VolumeBackupsController(store, service, undefined as never, jobs, clock);
  });

  it('is refused if the node goes down while it is planned', async () => {
    const { id, hostname } = home();
    duringListing = () => (world.killNode(id), world.declareDown(id));
    expect(await restore().catch(String)).to.contain(`node ${hostname} has just gone down`);
    expect(backupOperations.rows(world.view).size).to.equal(0);
  });

  it('counts a task as running only while its node answers', async () => {
    const { id } = await restore();
    world.commit([backupOperations.patch(backupOperations.rows(world.view).get(id)!, { state: 'done' })]);
    const tasks = async () => {
      const { runningTasks, waitingTasks } = await api.getVolumeOperation(rootAccess(), id);
      return [runningTasks!.length, waitingTasks.map((text) => text.split(': ')[1])];
    };
    expect(await tasks()).to.deep.equal([1, []]);
    world.killNode(home().id);
    expect(await tasks()).to.deep.equal([0, [`node ${home().hostname} does not answer`]]);
  });
});
