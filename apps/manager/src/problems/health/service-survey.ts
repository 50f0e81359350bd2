/**
 * The leader's facts about every service. A healthy service without a schedule is reassessed only when it or one of its
 * tasks changes.
 */
import type { AppliedChange, ClusterView, Service, ServiceId } from '#libs/model';
import { serviceFacts, type ServiceFacts } from '#libs/status';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { serviceStatus } from '../../objects/services/service.presenter.js';
import { serviceHealth } from './service-health.js';
import { readEvidence, type Evidence } from './task-evidence.js';

const servicesPerTurn = 20;
const tasksAskedMax = 32;

export function surveyService(view: ClusterView, service: Readonly<Service>, nowMs: number) {
  const { spec, updateStatus } = service;
  const health = serviceHealth(view, service, nowMs);
  const UpdateStatus = updateStatus && { State: updateStatus.state, Message: updateStatus.message };
  const shown = { Spec: spec, ServiceStatus: serviceStatus(view, service), UpdateStatus };
  return { ...serviceFacts(shown, health), health };
}

export class ServiceSurvey {
  readonly #client: Pick<EngineClient, 'call' | 'open'>;
  readonly facts = new Map<ServiceId, ServiceFacts>();
  #due: Set<ServiceId>;
  /** Cached by container and state. */
  #evidence = new Map<string, Evidence>();

  constructor(view: ClusterView, client: Pick<EngineClient, 'call' | 'open'>) {
    this.#client = client;
    this.#due = new Set(Array.from(view.services.all(), ({ id }) => id));
  }

  note(change: AppliedChange): void {
    if (change.table === 'services') this.#due.add(change.id);
    const task = change.table === 'tasks' ? (change.after ?? change.before) : undefined;
    if (task !== undefined) this.#due.add(task.serviceId);
  }

  async refresh(view: ClusterView, nowMs: number): Promise<void> {
    const due = [...this.#due];
    this.#due = new Set();
    for (const [index, id] of due.entries()) {
      if (index % servicesPerTurn === servicesPerTurn - 1) await nextTurn();
      const service = view.services.get(id);
      if (service === undefined) this.facts.delete(id);
      else this.#assess(view, service, nowMs);
    }
    await this.#addEvidence(due);
  }

  #assess(view: ClusterView, service: Readonly<Service>, nowMs: number): void {
    const { id } = service;
    const facts = surveyService(view, service, nowMs);
    const { health } = facts;
    this.facts.set(id, facts);
    const changesWithTime =
      health.isScheduled ||
      health.isCrashLooping ||
      health.rolloutWait ||
      health.noNode ||
      health.tasks.length > 0;
    if (changesWithTime || facts.running + health.completed < facts.wanted) this.#due.add(id);
  }

  async #addEvidence(ids: readonly ServiceId[]): Promise<void> {
    const known = this.#evidence;
    this.#evidence = new Map();
    const tasks = ids
      .flatMap((id) => this.facts.get(id)?.health?.tasks ?? [])
      .filter(({ containerId }) => containerId);
    await Promise.all(
      tasks.slice(0, tasksAskedMax).map(async (task) => {
        const key = `${task.containerId} ${task.state}`;
        const evidence = known.get(key) ?? (await readEvidence(this.#client, task));
        if (task.state !== 'starting') this.#evidence.set(key, evidence);
        task.healthCheck = evidence.healthCheck;
        task.lastLogLine = evidence.logLines.at(-1)?.trim();
      }),
    );
  }
}
