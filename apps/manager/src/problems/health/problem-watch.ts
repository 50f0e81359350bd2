/**
 * Runs the checks of `enxame status` on the leader every 10 s, for alerts and metrics. Also keeps the observations:
 * findings that depend on recent history, which `enxame status` and `enxame why` fetch from here.
 */
import type { Log } from '#libs/log';
import {
  describeError,
  type AppliedChange,
  type ClusterView,
  type Gauge,
  type Usage,
  type ClusterStore,
} from '#libs/model';
import {
  about,
  machineFacts,
  observationsPath,
  problem,
  problemsOf,
  theCluster,
  toObservation,
  type Identified,
  type Problem,
} from '#libs/status';
import type { Telemetry } from '#libs/telemetry';
import { Inject, Injectable } from '@nestjs/common';
import { isDeepStrictEqual } from 'node:util';
import { historyOf } from '../../releases/deployments/deployment-table.js';
import { openAlerts } from '../alerts/alert-tables.js';
import {
  clockToken,
  historyToken,
  leadershipToken,
  logToken,
  storeToken,
  telemetryToken,
  trafficToken,
  type Leadership,
} from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { LeaderClient } from '../../api/engine/leader-client.js';
import { rootAccess } from '../../api/routing/index.js';
import { ScalingLoop } from '../../scheduling/autoscaling/scaling-loop.js';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../events/event-history.js';
import { openProblems } from '../events/open-problems.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { TrafficFeed } from '../../inspection/stats/traffic-feed.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { VolumeHomesService } from '../../data/volumes/volume-homes.service.js';
import { clusterSettings, gatherNodes } from './cluster-health.js';
import { NodePoll, storedMachineFacts } from './node-poll.js';
import { ambiguousNameFindings } from './observations/ambiguous-names.js';
import { ClosedPorts } from './observations/closed-ports.js';
import { findListeners } from '../../traffic/gateway/route-listeners.js';
import { Crashes, crashesKeptMs, killedProcesses } from './observations/crashes.js';
import { endingCertificates } from './observations/ending-certificates.js';
import { FailingRequests } from './observations/failing-requests.js';
import { pausedTasks } from './observations/paused-tasks.js';
import { ScalingTroubles } from './observations/scaling-troubles.js';
import { secondWriters } from './observations/second-writers.js';
import { routeAndVolumeFacts, type RouteAndVolumeFacts } from './route-and-volume-facts.js';
import { ServiceSurvey } from './service-survey.js';
import type { ObservationsDto } from './status.dto.js';
import { backupGauges } from '../../data/volume-backups/backup-findings.js';
import { gatewayGauges, problemGauges, serviceGauges } from './gauges.js';

const passMs = 10_000;
/** A new leader delays its first pass, because it has more urgent work and the nodes have not reported to it yet. */
const firstPassAfterMs = 5_000;
/** `own` checks depend on the health report of the affected node, and `all` checks on the reports of all nodes. */
const nodeChecks = {
  own: ['disk', 'volumes-disk', 'certificate', 'api', 'manager', 'clock', 'link'],
  all: ['link', 'port', 'warning'],
};

/** Viewers see these findings, so they must not contain the output of containers. */
export type ProblemSource = (view: ClusterView, nowMs: number) => Identified[];

/** The leader's in-memory state for one term. */
interface Term {
  startedAtMs: number;
  nodes: NodePoll;
  services: ServiceSurvey;
  crashes: Crashes;
  requests: FailingRequests;
  closedPorts: ClosedPorts;
  scaling: ScalingTroubles;
  /** When each open problem was first seen, by this leader or an earlier one. */
  beganAtMs: Map<string, number>;
  /** Resolves once the problems that earlier leaders left open are known. */
  inherited?: Promise<void>;
  stored?: { index: number; facts: RouteAndVolumeFacts };
  problems?: readonly Problem[];
}

@Injectable()
export class ProblemWatch extends LeaderLoop {
  readonly #sources: ProblemSource[] = [endingCertificates, secondWriters];
  readonly #listeners = new Set<(problems: readonly Problem[]) => void>();
  #term: Term | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(telemetryToken) private readonly telemetry: Telemetry,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(trafficToken) private readonly traffic: TrafficFeed,
    @Inject(logToken) private readonly log: Log,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(LeaderClient) private readonly leader: LeaderClient,
    @Inject(ScalingLoop) private readonly scaling: ScalingLoop,
    @Inject(VolumeHomesService) private readonly homes: VolumeHomesService,
  ) {
    super({
      store,
      clock,
      log,
      name: 'problems',
      failure: 'cannot look for problems',
      everyMs: passMs,
      mayOutlastTerm: true,
    });
  }

  /** Undefined if this manager is not the leader, or has no result from its checks yet. */
  current(): readonly Problem[] | undefined {
    return this.#term?.problems;
  }

  /** Calls the listener after each pass. Returns a function that ends the subscription. */
  subscribe(listener: (problems: readonly Problem[]) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  addSource(source: ProblemSource): void {
    this.#sources.push(source);
  }

  /** Returns the gauges for Prometheus. Empty if `current()` is undefined. */
  gauges(): Gauge[] {
    const [term, view, nowMs] = [this.#term, this.store.view(), this.clock.nowMs()];
    if (term?.problems === undefined) return [];
    return [
      ...problemGauges(term.problems),
      ...serviceGauges(view, term.services.facts, term.crashes.restarts(view, nowMs)),
      ...gatewayGauges(view),
      ...backupGauges(view, nowMs),
    ];
  }

  /** True if the problem with this key may still exist although `current` does not list it. */
  mayBeHidden(key: string): boolean {
    const term = this.#term;
    if (term?.problems === undefined) return true;
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    const [check = '', type, name = ''] = key.split('/');
    const service = type === 'service' ? view.serviceByName(name) : undefined;
    if (type === 'service' && service === undefined) return false;
    // Keep a failed deployment's problem open while the next one runs, because that may fail too.
    if (check === 'deployment') return historyOf(view, name).at(-1)?.state === 'running';
    if (service && check === 'requests') return term.requests.isUnsure(service.id, nowMs);
    if (service && check === 'autoscaling') return term.scaling.isUnsure(service, nowMs - term.startedAtMs);
    if (service && check === 'tasks') {
      // A replica that is being replaced is not reported as a problem, but an update in progress is not a recovery yet.
      const { running = 0, wanted = 0, updateState = '' } = term.services.facts.get(service.id) ?? {};
      return ['updating', 'rollback_started'].includes(updateState) && running < wanted;
    }
    return [...view.nodes.all()].some(
      ({ id, description, status }) =>
        term.nodes.answers?.get(id)?.health === undefined &&
        ((nodeChecks.own.includes(check) && description.hostname === name) ||
          (nodeChecks.all.includes(check) && status.state !== 'down')),
    );
  }

  /** Describes the missing leader, after asking which managers still respond. Call it only while there is no leader. */
  async withoutLeader(): Promise<Problem[]> {
    const { store, clock } = this;
    const cluster = requireCluster(store.view());
    const nodes = await gatherNodes({ store, clock }, this.client, false);
    const facts = machineFacts(undefined, { ...clusterSettings(cluster), nodes }, cluster.spec);
    const leaderFault = 'the managers cannot elect one.';
    return problemsOf({ ...facts, nowMs: clock.nowMs(), services: [], leaderFault }).filter(
      ({ check }) => check === 'quorum',
    );
  }

  /**
   * Works on any manager. An unresponsive leader is reported as a finding, so that the status does not look healthy.
   */
  async observations(): Promise<ObservationsDto> {
    try {
      return await this.leader.get(observationsPath, {}, async () => {
        const [term, view, nowMs] = [this.#term, this.store.view(), this.clock.nowMs()];
        // Include unconfirmed findings only here. Errors from before a change must not start an alert, and
        // `mayBeHidden` keeps a sent alert open.
        const closed = term?.closedPorts.findings(view, nowMs);
        const findings =
          term === undefined ? [] : await this.#observe(term, view, nowMs, { withUnconfirmed: true });
        // A closed port starts an alert only once requests fail, and that finding names the port too.
        const keys = new Set(findings.map(({ key }) => key));
        findings.push(...((await closed) ?? []).filter(({ key }) => !keys.has(key)));
        // Suggestions start no alert, so the regular pass does not look for these.
        findings.push(...ambiguousNameFindings(view));
        return { findings: findings.map(toObservation), restarts: term?.crashes.restarts(view, nowMs) ?? [] };
      });
    } catch (error) {
      const found = problem(
        `Cannot ask the leader about failing requests, crashes, standbys and backups: ${describeError(error)}`,
        'docker node ls',
      );
      return { findings: [toObservation(about('leader', theCluster, found))], restarts: [] };
    }
  }

  protected override begin(): (() => void)[] {
    const { store, clock, traffic, log } = this;
    const term: Term = {
      startedAtMs: clock.nowMs(),
      nodes: new NodePoll({ store, clock, log }, this.client),
      services: new ServiceSurvey(store.view(), this.client),
      crashes: new Crashes(store.view()),
      requests: new FailingRequests(this.client, clock.nowMs()),
      closedPorts: new ClosedPorts((view, service, route) =>
        findListeners(this.client, view, service, route),
      ),
      scaling: new ScalingTroubles((id) => this.scaling.verdictOf(id)),
      beganAtMs: new Map(),
    };
    term.inherited = this.#inherit(term).catch((error: unknown) =>
      log('warn', 'cannot read the open problems', { error }),
    );
    this.#term = term;
    return [
      () => (this.#term = undefined),
      traffic.subscribe((nodeId, report) => term.requests.add(report, clock.nowMs(), nodeId)),
      store.watch(({ changes }) => {
        for (const change of changes) this.#note(term, change);
      }),
    ];
  }

  async #inherit(term: Term): Promise<void> {
    const { store, history } = this;
    // Read the open alerts too, because a restored cluster has its alerts, but no history.
    const alerts = Array.from(
      openAlerts.rows(store.view()).all(),
      ({ id, sinceMs, subject }) => [id, { atMs: sinceMs, service: subject.service }] as const,
    );
    for (const [key, { atMs, service: name = '' }] of [...alerts, ...(await openProblems(history))]) {
      term.beganAtMs.set(key, atMs);
      const service = store.view().serviceByName(name);
      if (service && key.startsWith('requests/')) term.requests.suspect(service.id);
    }
    const sinceMs = term.startedAtMs - crashesKeptMs;
    await term.crashes.inherit(store.view(), history.read({ sinceMs, containing: '"crash":' }));
  }

  #note(term: Term, change: AppliedChange): void {
    const { store, clock } = this;
    term.services.note(change);
    if (change.table === 'tasks') {
      const { before, after } = change;
      if (after?.status.state === 'failed' && before?.status.state !== 'failed')
        term.crashes.note(store.view(), after, clock.nowMs());
      if (after?.status.state !== 'running' || before?.status.state === 'running') return;
      const facts = term.services.facts.get(after.serviceId);
      // Discard the errors so far, because they came from the service having no running task.
      if (facts?.running === 0 && facts.wanted > 0) term.requests.reset(after.serviceId, clock.nowMs());
    } else if (change.table === 'services') {
      const { id, before, after } = change;
      if (!isDeepStrictEqual(before?.endpoint?.ports ?? [], after?.endpoint?.ports ?? []))
        term.nodes.markStale();
      if (before?.spec !== after?.spec || before?.updateStatus?.state !== after?.updateStatus?.state)
        term.requests.recount(id, clock.nowMs());
    } else if (change.table === 'nodes' && change.before?.status.state !== change.after?.status.state)
      term.nodes.markStale();
  }

  protected async run(): Promise<void> {
    const term = this.#term;
    if (term === undefined || Math.abs(this.clock.nowMs() - term.startedAtMs) < firstPassAfterMs) return;
    await term.nodes.refresh();
    const problems = await this.#pass(term).catch((error: unknown) => {
      delete term.problems;
      throw error;
    });
    if (term !== this.#term) return;
    term.problems = problems;
    const present = new Set(problems.map(({ key }) => key));
    for (const key of term.beganAtMs.keys())
      if (!present.has(key) && !this.mayBeHidden(key)) term.beganAtMs.delete(key);
    for (const key of present) if (!term.beganAtMs.has(key)) term.beganAtMs.set(key, this.clock.nowMs());
    for (const listener of this.#listeners) listener(problems);
  }

  async #pass(term: Term): Promise<Problem[]> {
    const { store, clock, leadership, telemetry } = this;
    const [view, nowMs] = [store.view(), clock.nowMs()];
    await term.services.refresh(view, nowMs);
    if (term.stored?.index !== view.index) {
      const homes = await this.homes.list(rootAccess(), { withSizes: false });
      term.stored = { index: view.index, facts: routeAndVolumeFacts(view, [...view.services.all()], homes) };
    }
    const disks = [...(term.nodes.answers?.values() ?? [])].flatMap(({ id, health }): [string, Usage][] =>
      health === undefined ? [] : [[`disk/${id}`, [health.disk.bytes, health.disk.freeBytes, 0, 0]]],
    );
    telemetry.recordUsage(nowMs, disks);
    const problems = problemsOf({
      ...storedMachineFacts(view, leadership.leaderId(), term.nodes.answers),
      ...term.stored.facts,
      nowMs,
      services: [...term.services.facts.values()],
      observed: await this.#observe(term, view, nowMs),
      redisProblem: telemetry.health().problem,
    });
    // Errors that another problem explained must not be reported as a new problem when that problem ends.
    const explained = new Set(
      term.problems?.filter(({ check, causeKey }) => check === 'requests' && causeKey).map(({ key }) => key),
    );
    const leftovers = problems.filter(({ key, causeKey }) => causeKey === undefined && explained.has(key));
    for (const { object } of leftovers) term.requests.reset(view.serviceByName(object.name)!.id, nowMs);
    return problems.filter((each) => !leftovers.includes(each));
  }

  async #observe(
    term: Term,
    view: ClusterView,
    nowMs: number,
    options?: { withUnconfirmed: boolean },
  ): Promise<Identified[]> {
    await term.inherited;
    return [
      ...term.crashes.findings(view, nowMs),
      ...killedProcesses(view, term.nodes.answers?.values() ?? []),
      ...pausedTasks(view, term.nodes.answers?.values() ?? []),
      ...term.scaling.findings(view, nowMs),
      ...this.#sources.flatMap((source) => source(view, nowMs)),
      ...(await term.requests.findings(view, nowMs, options)),
    ].map((each) => ({ ...each, beganAtMs: term.beganAtMs.get(each.key) ?? nowMs }));
  }
}
