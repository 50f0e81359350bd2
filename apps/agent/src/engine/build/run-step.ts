/** Runs a RUN command in a container of the current image. The container's changes become the step's layer. */
import {
  fitsPlatform,
  hostPlatform,
  platformText,
  type Image,
  type ImageWork,
  type StoredLayer,
} from '#libs/images';
import { EnxameError, formatBytes, type ContainerId, type ImageId } from '#libs/model';
import type { ContainerAttachment } from '#libs/runtime';
import { shortId, type BuildOutput } from './build-output.js';
import type { BuildRequest } from './build-request.js';
import type { BuildDependencies } from './dependencies.js';
import type { OpenedMounts } from './run-mounts.js';
import { keepStepContainer } from './step-containers.js';

/** A RUN command exited with a non-zero code. The build fails with the same code. */
export class CommandFailure extends EnxameError {
  constructor(
    readonly command: readonly string[],
    readonly exitCode: number,
    /** Appended to Docker's message. */
    readonly explanation = '',
  ) {
    super(
      'failed-precondition',
      `The command '${command.join(' ')}' returned a non-zero code: ${exitCode}${explanation}`,
    );
  }
}

export interface RunStep {
  image: ImageId;
  argv: readonly string[];
  /** Build arguments that the command sees in addition to the image's environment. */
  env: readonly string[];
  request: BuildRequest;
  /** The container's settings, as a Docker `HostConfig`. */
  hostConfig: Record<string, unknown>;
  mounts: OpenedMounts;
  work: ImageWork;
  output: BuildOutput;
  signal: AbortSignal;
}

/**
 * Runs the step under the node's limits for builds, unless `--cgroup-parent` names another cgroup. In both cases, the
 * kernel kills the step first when memory runs out.
 */
export function runStep(deps: BuildDependencies, step: RunStep): Promise<StoredLayer> {
  return deps.cgroup.use(({ path, memoryBytes }) => {
    const { Memory = Infinity, CgroupParent = path } = step.hostConfig;
    const isNodeLimit = CgroupParent === path && Number(Memory) > memoryBytes;
    const limit = isNodeLimit
      ? `: to protect the services on this node, its builds may use ${formatBytes(memoryBytes)} together`
      : '';
    const hostConfig = { ...step.hostConfig, CgroupParent, OomScoreAdj: 1_000 };
    return runLimited(deps, { ...step, hostConfig, outOfMemory: `. The build ran out of memory${limit}` });
  });
}

type LimitedStep = RunStep & { outOfMemory: string };

async function runLimited(deps: BuildDependencies, step: LimitedStep): Promise<StoredLayer> {
  const { request, output, signal } = step;
  signal.throwIfAborted();
  const body = {
    Image: step.image,
    // An empty string clears the image's entrypoint, which must not apply to build steps.
    ...(step.argv.length === 0 ? {} : { Entrypoint: [''], Cmd: step.argv }),
    Env: step.env,
    Healthcheck: { Test: ['NONE'] },
    Labels: request.labels,
    ...hostnameOf(step),
  };
  const id = await deps.createContainer(body, { withoutVolumes: !request.rules.mountsVolumes });
  output.note(` ---> Running in ${shortId(id)}\n`);
  let succeeded = false;
  try {
    await runToEnd(deps, id, step).catch((error: unknown) => {
      throw withPlatform(error, deps.images.find(step.image));
    });
    const layer = await step.work.packLayer(deps.runtime.upperDir(id), await mountPlaces(deps, step));
    succeeded = true;
    return layer;
  } finally {
    // As in Docker, a failed command's container is kept for inspection, unless `--force-rm` is set or the build was
    // cancelled.
    if (succeeded ? request.removeContainers : request.forceRemove || signal.aborted) {
      await deps.removeContainer(id);
      output.note(` ---> Removed intermediate container ${shortId(id)}\n`);
    } else {
      await keepStepContainer(deps.runtime, id);
    }
  }
}

function hostnameOf({ request: { hostname }, hostConfig, mounts }: RunStep): Record<string, unknown> {
  const HostConfig = { ...hostConfig, ...mounts.host };
  if (hostname === undefined) return { HostConfig };
  const others = (hostConfig['ExtraHosts'] as string[] | undefined) ?? [];
  const ExtraHosts = [`${hostname}:127.0.0.1`, ...others];
  return { Hostname: hostname, HostConfig: { ...HostConfig, ExtraHosts } };
}

/** Adds an explanation to the kernel's "exec format error" if the image is for another platform. */
function withPlatform(error: unknown, image: Image | undefined): unknown {
  const host = hostPlatform();
  const isForeign = image !== undefined && !fitsPlatform(image, host);
  if (!isForeign || !(error instanceof EnxameError) || !/exec format error/i.test(error.message))
    return error;
  return new EnxameError(
    error.code,
    `${error.message}: this node (${platformText(host)}) cannot run programs for ${platformText(image)}. Install qemu-user-static and binfmt-support to emulate that platform, or run the step in a stage that starts with FROM --platform=$BUILDPLATFORM`,
    { cause: error },
  );
}

/**
 * Returns the mount points and their parent directories that were created only for mounts. They are excluded from the
 * layer.
 */
async function mountPlaces({ images }: BuildDependencies, step: RunStep): Promise<string[]> {
  if (step.mounts.targets.length === 0) return [];
  const layers = await images.rootLayers(step.image);
  const places: string[] = [];
  for (const target of step.mounts.targets) {
    const { path, existing } = await step.work.lookUp(layers, target);
    const parts = path.split('/');
    const all = parts.map((_part, i) => parts.slice(0, i + 1).join('/'));
    places.push(...all.filter((each) => !existing.some((there) => there.path === each)));
  }
  return places;
}

async function runToEnd(deps: BuildDependencies, id: ContainerId, step: LimitedStep): Promise<void> {
  const { runtime } = deps;
  const { signal, output } = step;
  const onAbort = (): void => {
    runtime.kill(id, 'SIGKILL').catch(() => undefined);
  };
  // Attach before starting, so that no output is lost.
  const attaching = runtime.attach(id, { stdin: false, signal });
  attaching.catch(() => undefined);
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    await runtime.run(id, { files: step.mounts.files, env: step.mounts.secretEnv });
    if (signal.aborted) onAbort();
    const attachment = await attaching.catch((error: unknown) => {
      signal.throwIfAborted();
      throw error;
    });
    await relay(attachment, output);
    const exit = await runtime.wait(id);
    signal.throwIfAborted();
    if (exit.exitCode !== 0)
      throw new CommandFailure(step.argv, exit.exitCode, exit.oomKilled ? step.outOfMemory : '');
  } finally {
    signal.removeEventListener('abort', onAbort);
  }
}

async function relay(attachment: ContainerAttachment, output: BuildOutput): Promise<void> {
  const show = async (stream: 'stdout' | 'stderr'): Promise<void> => {
    for await (const text of attachment[stream].setEncoding('utf8')) output.written(text as string, stream);
  };
  await Promise.all([show('stdout'), show('stderr'), attachment.ended]);
  attachment.close();
}
