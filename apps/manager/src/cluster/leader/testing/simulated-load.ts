/** Simulates load on services, the resulting reports from nodes and a gateway, and the autoscaler that reads them. */
import {
  loadPeriodMs,
  type Change,
  type NodeId,
  type ServiceId,
  type ServiceTraffic,
  type TrafficReport,
} from '#libs/model';
import { Autoscaler, scalePeriodMs } from '#libs/orchestrator';
import type { World } from './world.js';

/** The load of a whole service. Its running tasks share the CPU and memory equally. */
export interface Load {
  cpu?: number;
  memory?: number;
  open?: number;
  value?: number;
}

export class SimulatedLoad {
  readonly loads = new Map<ServiceId, Load>();
  autoscaler = new Autoscaler();
  isGatewaySilent = false;
  readonly #world: World;
  #report: TrafficReport = { periodMs: scalePeriodMs, services: {} };
  #ticks = 0;

  constructor(world: World) {
    this.#world = world;
  }

  changeLeader(): void {
    this.autoscaler = new Autoscaler();
  }

  runFor(ms: number): void {
    const world = this.#world;
    const gateways = {
      latestReports: () => (this.isGatewaySilent ? [] : [this.#report]),
      silentGateways: () => (this.isGatewaySilent ? ['n1' as NodeId] : []),
    };
    for (let passedMs = 0; passedMs < ms; passedMs += scalePeriodMs) {
      world.runFor(scalePeriodMs);
      if (++this.#ticks % (loadPeriodMs / scalePeriodMs) === 0) this.#reportLoads();
      this.reportTraffic();
      this.#write(this.autoscaler.plan(world.view, gateways, world.nowMs));
    }
  }

  reportTraffic(): void {
    if (this.isGatewaySilent) return;
    const world = this.#world;
    const services: Record<ServiceId, ServiceTraffic> = {};
    for (const [id, { open = 0 }] of this.loads)
      if (open > 0) services[id] = { open, held: this.#running(id).length === 0 ? open : 0, revisions: {} };
    this.#report = { ...this.#report, services };
    this.#write(this.autoscaler.noteTraffic(world.view, this.#report, world.nowMs));
  }

  #write(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#world.commit(changes);
    this.#world.settle();
  }

  #reportLoads(): void {
    for (const { id } of this.#world.view.services.all()) {
      const { cpu = 0, memory = 0, value } = this.loads.get(id) ?? {};
      const running = this.#running(id);
      const load = { cpuMillicores: cpu / running.length, memoryBytes: memory / running.length, value };
      for (const task of running)
        if (!this.#world.agents.isDead(task.nodeId!))
          this.autoscaler.noteLoad(task.id, load, this.#world.nowMs);
    }
  }

  #running(id: ServiceId) {
    return this.#world.view
      .tasksOfService(id)
      .filter(({ status, desiredState }) => status.state === 'running' && desiredState === 'running');
  }
}
