/** Writes the bundles of containers that use an external runtime, and builds the plans that run them. */
import { EnxameError } from '#libs/model';
import { randomBytes } from 'node:crypto';
import { mkdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { externalRuntimes } from '../external-runtimes.js';
import { type ExecPlan, type Hook, type LaunchPlan } from '../launcher/launch-plan.js';
import type { ContainerPaths } from '../plan/container-plan.js';
import { planExternal, planExternalExec } from '../plan/external-bundle.js';
import { seccompProfileOf } from '../plan/process-plan.js';
import type { ContainerConfig } from '../contract.js';
import { cgroupParentOf, deviceRulesOf } from './container-cgroup.js';
import type { ContainerWorld } from './container-world.js';

function bundleOf(paths: ContainerPaths): string {
  return join(dirname(paths.exitFile), 'bundle');
}

/** Adapts a launch plan to the container's external runtime; our own needs no change. */
export async function withRuntime(
  world: ContainerWorld,
  config: ContainerConfig,
  paths: ContainerPaths,
  plan: LaunchPlan,
): Promise<LaunchPlan> {
  if (config.runtime === undefined) return plan;
  const program = externalRuntimes().get(config.runtime);
  if (program === undefined)
    throw new EnxameError(
      'failed-precondition',
      `runtime ${config.runtime} is no longer installed on this node`,
    );
  const { architecture, kernelRelease } = world.node().facts;
  const bundle = bundleOf(paths);
  const external = planExternal(
    plan,
    { program, root: join(dirname(dirname(paths.shimSocket)), 'oci'), bundle, init: world.initProgram },
    {
      seccomp: seccompProfileOf(config.security.seccomp),
      target: { architecture: architecture ?? 'amd64', kernelRelease },
      cgroupsPath: `${cgroupParentOf(world, config)}/${config.id}`,
      deviceRules: config.security.privileged ? 'all' : deviceRulesOf(config),
    },
  );
  await mkdir(bundle, { recursive: true, mode: 0o700 });
  await writeFile(join(bundle, 'config.json'), JSON.stringify(external.config));
  return external.plan;
}

/**
 * Adds the hooks to the plan, and writes a minimal config.json, where they look up the container's root. For an external
 * runtime, `withRuntime` then replaces that file.
 */
export async function withHooks(
  plan: LaunchPlan,
  paths: ContainerPaths,
  hooks: readonly Hook[],
): Promise<LaunchPlan> {
  if (hooks.length === 0) return plan;
  const [bundle, ociVersion] = [bundleOf(paths), '1.0.2'];
  await mkdir(bundle, { recursive: true, mode: 0o700 });
  await writeFile(
    join(bundle, 'config.json'),
    JSON.stringify({ ociVersion, root: { path: paths.mountPoint } }),
  );
  return {
    ...plan,
    operations: [...plan.operations, { kind: 'oci-state', ociVersion, bundle, annotations: '{}' }, ...hooks],
  };
}

export async function execWithRuntime(
  config: ContainerConfig,
  paths: ContainerPaths,
  plan: ExecPlan,
): Promise<ExecPlan> {
  if (config.runtime === undefined) return plan;
  const path = join(bundleOf(paths), `exec-${randomBytes(8).toString('hex')}.json`);
  const external = planExternalExec(plan, path);
  await writeFile(path, JSON.stringify(external.process));
  return external.plan;
}
