/** The node's part in volume backups. Only managers may call these routes, and a job stops when its request is closed. */
import type { ApiRequest, Route } from '#libs/docker-api';
import { EnxameError, type BackupJob, type DrillJob, type RestoreJob } from '#libs/model';
import { backupsIn, RecentConnections, Repository, type RepositoryAccess } from '#libs/restic';
import { Limiter } from '#libs/concurrency';
import { slowRoute } from '../volumes/slow-route.js';
import { backUp, type BackupDependencies } from './back-up.js';
import { drill, stageRestore, type RestoreDependencies } from './restore.js';

/** Limits concurrent listings, because any viewer can ask for one, and each run of restic takes tens of megabytes. */
const listsAtOnce = 2;
/** Long enough for the leader to judge a listing and send the job that follows it. */
const connectionIdleMs = 20_000;

type AnyJob = { repository: RepositoryAccess } | { volumes: { repository: RepositoryAccess }[] };

const repositoryOf = (job: AnyJob): RepositoryAccess => ('volumes' in job ? job.volumes[0]! : job).repository;

export function backupRoutes(deps: BackupDependencies & RestoreDependencies): Route[] {
  const lists = new Limiter(listsAtOnce);
  const connections = new RecentConnections(connectionIdleMs);
  const jobs = new Map<string, { controller: AbortController; ended: Promise<unknown> }>();
  // If a leader loses power, its connection stays open. So a new job on a volume must cancel the previous one.
  const replacing =
    <Job extends AnyJob>(work: (job: Job, signal: AbortSignal, name: string) => Promise<unknown>) =>
    async (name: string, request: ApiRequest): Promise<unknown> => {
      const job = (await request.json()) as Job;
      const { target } = repositoryOf(job);
      const earlier = jobs.get(name);
      earlier?.controller.abort(new EnxameError('conflict', `another job on volume ${name} has started`));
      const controller = new AbortController();
      const signal = AbortSignal.any([request.signal, controller.signal]);
      const ended = Promise.allSettled([earlier?.ended]).then(() =>
        connections.use(target, () => work(job, signal, name), { isTransfer: true }),
      );
      jobs.set(name, { controller, ended });
      return ended.finally(() => jobs.get(name)?.ended === ended && jobs.delete(name));
    };
  return [
    slowRoute('POST', '/:name/backups', async (_name, request) => {
      const access = (await request.json()) as RepositoryAccess;
      const repository = new Repository(access, { signal: request.signal });
      return backupsIn(await lists.run(() => connections.use(access.target, () => repository.snapshots())));
    }),
    slowRoute(
      'POST',
      '/:name/backup',
      replacing<BackupJob<RepositoryAccess>>((job, signal) => backUp(deps, job, signal)),
    ),
    slowRoute(
      'POST',
      '/:name/drill',
      replacing<DrillJob<RepositoryAccess>>((job, signal) => drill(deps, job, signal)),
    ),
    slowRoute(
      'POST',
      '/:name/restore',
      replacing<RestoreJob<RepositoryAccess>>((job, signal, name) => stageRestore(deps, name, job, signal)),
    ),
  ];
}
