/** A container's cgroups: planning them from its configuration, reading their usage, and removing them. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { killAll, readCpuset, removeCgroups, removeIdleCgroups } from '../cgroup/cgroup-files.js';
import { planCgroup, type CgroupPlan } from '../cgroup/cgroup-plan.js';
import { hasMemoryController, withoutMemoryLimits } from '../cgroup/memory-controller.js';
import { readUsageSample } from '../cgroup/usage-sample.js';
import { readUsageCounters } from '../cgroup/usage-counters.js';
import { readUsage } from '../cgroup/usage.js';
import type { ContainerConfig, ContainerCounters, ContainerRuntime, ContainerStats } from '../contract.js';
import type { ContainerWorld } from './container-world.js';
import { readKernelFile } from '../files/kernel-file.js';
import { notRunning } from './refusals.js';
import { parseNetworkCounters } from './network-counters.js';
import { sleepOn } from '../options.js';

/** Returns the parent of the container's cgroup, relative to the root of each hierarchy. */
export function cgroupParentOf(world: ContainerWorld, config: ContainerConfig): string {
  return config.cgroupParent ?? world.cgroupParent;
}

export function containerCgroup(world: ContainerWorld, config: ContainerConfig): CgroupPlan {
  const layout = world.node().cgroups;
  const parent = cgroupParentOf(world, config);
  const everywhere = config.cgroupParent !== undefined;
  const { cpusetCpus, cpusetMems } = config.resources;
  return planCgroup({
    layout,
    parent,
    id: config.id,
    resources: hasMemoryController() ? config.resources : withoutMemoryLimits(config.resources),
    privileged: config.security.privileged,
    deviceRules: deviceRulesOf(config),
    everywhere,
    sharesOthers: true,
    ...(everywhere || cpusetCpus || cpusetMems ? readCpuset(layout, parent) : {}),
  });
}

/**
 * Drops the cgroups that do not exist from an exec's plan. A container that has kept running through upgrades may
 * have no `blkio` cgroup.
 */
export function withExistingCgroups(plan: CgroupPlan): CgroupPlan {
  return { ...plan, joins: plan.joins.filter(({ path }) => existsSync(path)) };
}

/** Returns the devices.allow lines for the container's additional devices. */
export function deviceRulesOf({ devices = [], deviceRules = [] }: ContainerConfig): string[] {
  const letters = { character: 'c', block: 'b', fifo: 'p' } as const;
  return [
    ...devices
      .filter(({ type }) => type !== 'fifo')
      .map(({ type, major, minor, access }) => `${letters[type]} ${major}:${minor} ${access}`),
    ...deviceRules,
  ];
}

/** A container's cgroups in the node's hierarchies. */
export class ContainerCgroups {
  readonly #world: ContainerWorld;
  readonly #config: ContainerConfig;
  /** Whether the cgroups may exist. False once they have all been removed. */
  #mayBeThere = true;

  constructor(world: ContainerWorld, config: ContainerConfig) {
    this.#world = world;
    this.#config = config;
  }

  /** Called before a launch, which creates the cgroups. */
  expect(): void {
    this.#mayBeThere = true;
  }

  async remove(): Promise<void> {
    if (!this.#mayBeThere) return;
    const { node, clock } = this.#world;
    const { id } = this.#config;
    const parent = cgroupParentOf(this.#world, this.#config);
    try {
      // Normally no process is left, because the kernel kills a pid namespace's processes when the first one exits.
      if (!removeIdleCgroups(node().cgroups, parent, id)) {
        await killAll(node().cgroups, parent, id);
        await removeCgroups(node().cgroups, parent, id, (ms) => sleepOn(clock, ms));
      }
      this.#mayBeThere = false;
    } catch (error) {
      this.#world.log(error, `cannot remove the cgroups of container ${id}`);
    }
  }
}

/** Usage of a running container; throws `not running` for any other. */
export function takeSample(
  world: ContainerWorld,
  config: ContainerConfig,
  pid: number,
): ReturnType<ContainerRuntime['sample']> {
  if (pid === 0) throw notRunning(config.id);
  return {
    atMs: world.clock.nowMs(),
    ...readUsageSample(world.node().cgroups, cgroupParentOf(world, config), config.id),
    network: config.network.mode === 'host' ? {} : parseNetworkCounters(networkDevices(pid)),
  };
}

function networkDevices(pid: number): string {
  try {
    return readKernelFile(`/proc/${pid}/net/dev`);
  } catch {
    // The process has ended since.
    return '';
  }
}

export async function measure(
  world: ContainerWorld,
  config: ContainerConfig,
  pid: number,
): Promise<ContainerStats> {
  if (pid === 0) throw notRunning(config.id);
  const [usage, devices] = await Promise.all([
    readUsage(world.node().cgroups, cgroupParentOf(world, config), config.id),
    readFile(`/proc/${pid}/net/dev`, 'utf8').catch(() => ''),
  ]);
  const { memoryBytes } = world.node();
  return {
    atMs: world.clock.nowMs(),
    ...usage,
    memoryLimitBytes: Math.min(usage.memoryLimitBytes ?? memoryBytes, memoryBytes),
    network: config.network.mode === 'host' ? {} : parseNetworkCounters(devices),
  };
}

/** Throws `not running` if the container is not running. */
export function countersOf(world: ContainerWorld, config: ContainerConfig, pid: number): ContainerCounters {
  if (pid === 0) throw notRunning(config.id);
  const { nanoCpus, cpuQuotaUs = 0, memoryBytes } = config.resources;
  return {
    atMs: world.clock.nowMs(),
    ...readUsageCounters({
      layout: world.node().cgroups,
      parent: cgroupParentOf(world, config),
      id: config.id,
      hasCpuQuota: Boolean(nanoCpus) || cpuQuotaUs > 0,
      hasMemoryLimit: Boolean(memoryBytes),
    }),
    network: config.network.mode === 'host' ? {} : parseNetworkCounters(networkDevices(pid)),
  };
}
