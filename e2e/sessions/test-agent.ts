/** For specs: the agent's end of a session, with the real client. */
import { supportedFeatures } from '#libs/model';
import type { AssignmentDelta, AttachmentClaim, TaskId, TaskState } from '#libs/model';
import type { NodeIdentity } from '#libs/pki';
import type { session } from '#libs/rpc';
import { AssignmentSet } from '../../apps/agent/src/session/assignment-set.js';
import { FollowedCluster } from '../../apps/agent/src/session/followed-cluster.js';
import { SessionClient } from '../../apps/agent/src/session/session-client.js';
import type { SessionClientOptions } from '../../apps/agent/src/session/session-options.js';
import { KnownManagers } from '../../apps/agent/src/session/known-managers.js';

/** Records the assignments that it receives, and responds to them. */
export class TestAgent {
  readonly set = new AssignmentSet();
  readonly told: AssignmentDelta[] = [];
  readonly client: SessionClient;
  readonly managers: KnownManagers;
  readonly statuses = new Map<TaskId, TaskState>();
  readonly logged: string[] = [];
  unknown: string[] = [];
  role: string | undefined;
  images: session.ImageEntry[] = [];
  claims: AttachmentClaim[] = [];
  startFault: string | undefined;
  readonly kept: number[] = [];
  /** The number of times that it refused a manager. */
  refused = 0;
  readonly followed = new FollowedCluster({ restoredAtMs: 0, keep: (atMs) => this.kept.push(atMs) });
  /** If false, the node never succeeds in applying a network program. */
  applies = true;

  constructor(
    identity: NodeIdentity,
    port: number,
    address: string,
    claims: Partial<SessionClientOptions> = {},
  ) {
    this.managers = new KnownManagers([{ nodeId: '', address: `127.0.0.1:${port}` }], 0);
    this.client = new SessionClient({
      managers: this.managers,
      followed: this.followed,
      identity: () => identity,
      address,
      enginePort: 2378,
      describe: () => ({
        hostname: `host-${address}`,
        platform: { os: 'linux', architecture: 'x86_64' },
        resources: { nanoCpus: 1, memoryBytes: 1 },
        engine: { version: '1', labels: {} },
        features: [...supportedFeatures],
      }),
      appliedGeneration: () => this.set.generation,
      statuses: () => [...this.statuses].map(([taskId, state]) => this.reportOf(taskId, state)),
      images: () => ({ images: this.images, tags: [], listsTags: true }),
      claims: () => this.claims,
      startFault: () => this.startFault,
      onAssignment: (delta) => {
        this.told.push(delta);
        this.set.apply(delta);
        if (this.applies) this.client.applied(delta.generation);
      },
      onDirectives: ({ role }) => (this.role = role),
      onUnknownTasks: (taskIds) => this.unknown.push(...taskIds),
      onConnection: () => undefined,
      fraction: () => 0.5,
      log: (_level, message, fields) => {
        this.logged.push(`${message} ${JSON.stringify(fields)}`);
        if (message === 'ignoring a manager') this.refused++;
      },
      ...claims,
    });
  }

  reportOf(taskId: TaskId, state: TaskState) {
    return { taskId, status: { state, atMs: Date.now(), message: state } };
  }

  report(taskId: string, state: TaskState): void {
    this.statuses.set(taskId as TaskId, state);
    this.client.report(this.reportOf(taskId as TaskId, state), false);
  }

  desired(taskId: string): string | undefined {
    return this.set.tables.task.get(taskId)?.desiredState;
  }

  endpoints(): string[] {
    return [...this.set.tables.balance.values()].flatMap(({ endpoints }) =>
      endpoints.map(({ taskId }) => taskId),
    );
  }
}
