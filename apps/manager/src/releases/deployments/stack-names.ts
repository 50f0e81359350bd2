/**
 * Tells the nodes which DNS names each stack declares, so that a task never reaches another stack's `db` because its
 * own is not created yet, or is on another network.
 */
import {
  settingsOf,
  stackDeployReportKind,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
  type StackDeployReport,
  type StackNamesItem,
} from '#libs/model';
import type { ItemKind, NodeReports } from '../../cluster/sessions/index.js';
import { deployments, historyOf, isOpen, lastRelease, type Deployment } from './deployment-table.js';

/** A command counts as ended if its node has not reported it for this long. */
const unreportedMsMax = 10_000;

const stackOf = (service: Readonly<Service> | undefined): string | undefined =>
  service?.spec.Labels?.[stackLabel];

function namesOf(spec: ServiceSpec): string[] {
  const { Networks = spec.Networks ?? [], ContainerSpec } = spec.TaskTemplate;
  return [
    ...Networks.flatMap(({ Aliases = [] }) => Aliases),
    ...(settingsOf(spec).compose.aliases ?? []),
    ...(ContainerSpec?.Hostname ? [ContainerSpec.Hostname] : []),
  ];
}

function declaredNames(view: ClusterView, stack: string, services: readonly Readonly<Service>[]): string[] {
  const latest = historyOf(view, stack).at(-1);
  // A finished deployment no longer counts if the stack has been removed since.
  const counts =
    latest && (isOpen(latest) || services.some(({ createdAtMs }) => createdAtMs <= latest.updatedAtMs));
  const names = [...services, ...(counts ? latest.content.services : [])].flatMap(({ spec }) =>
    namesOf(spec),
  );
  return [...new Set(names.map((name) => name.toLowerCase()))].sort();
}

/** The `docker stack deploy` commands that run now, and each stack's last one. */
class RunningDeploys {
  readonly #byId = new Map<string, { stack: string; expiry: NodeJS.Timeout }>();
  readonly lastEnded = new Map<string, string>();

  has(stack: string): boolean {
    return [...this.#byId.values()].some((each) => each.stack === stack);
  }

  watch(reports: Pick<NodeReports, 'subscribe'>, changed: (stack: string) => void): () => void {
    const end = (id: string): void => {
      const known = this.#byId.get(id);
      if (known === undefined) return;
      clearTimeout(known.expiry);
      this.#byId.delete(id);
      this.lastEnded.set(known.stack, id);
      changed(known.stack);
    };
    const unsubscribe = reports.subscribe(stackDeployReportKind, (_nodeId, body) => {
      const { id, stack, isRunning } = (body ?? {}) as Partial<StackDeployReport>;
      if (typeof id !== 'string' || typeof stack !== 'string') return;
      if (isRunning !== true) return end(id);
      if (this.#byId.get(id)?.expiry.refresh()) return;
      this.#byId.set(id, { stack, expiry: setTimeout(end, unreportedMsMax, id).unref() });
      changed(stack);
    });
    return () => {
      unsubscribe();
      for (const { expiry } of this.#byId.values()) clearTimeout(expiry);
      this.#byId.clear();
      this.lastEnded.clear();
    };
  }
}

export const stackNames = (
  reports: Pick<NodeReports, 'subscribe'>,
  deploys = new RunningDeploys(),
): ItemKind => ({
  kind: 'stack-names/names',
  ids: (view) =>
    new Set([
      ...[...view.services.all()].flatMap((service) => stackOf(service) ?? []),
      ...[...deployments.rows(view).all()].filter(isOpen).map(({ stack }) => stack),
    ]),
  build(view, id): StackNamesItem | undefined {
    const services = [...view.services.all()].filter((service) => stackOf(service) === id);
    const names = declaredNames(view, id, services);
    if (names.length + services.length === 0) {
      deploys.lastEnded.delete(id);
      return undefined;
    }
    const succeeded = lastRelease(view, id);
    const deployedBy = [succeeded?.id, deploys.lastEnded.get(id)].filter((each) => each !== undefined);
    const revisions = services.map(({ revisionId }) => revisionId).sort();
    return {
      kind: 'stack-names/names',
      id,
      names,
      revisions,
      deployedBy,
      ...(deploys.has(id) && { isDeploying: true }),
    };
  },
  watch: (rebuild) => deploys.watch(reports, rebuild),
  onChange(change, _view, rebuild) {
    if (change.table === 'services' && change.before?.spec !== change.after?.spec)
      for (const stack of [stackOf(change.before), stackOf(change.after)]) if (stack) rebuild(stack);
    if (change.table !== deployments.name) return;
    const [before, after] = [change.before, change.after] as (Readonly<Deployment> | undefined)[];
    if (before?.state !== after?.state) rebuild((after ?? before)!.stack);
  },
  audience: () => true,
});
