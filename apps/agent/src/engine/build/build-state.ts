/** The state of a build stage: the image so far and its configuration. */
import { BuildArgs, shellOf, variablesOf, type Image } from '#libs/images';
import type { Digest, ImageId } from '#libs/model';
import { createHash } from 'node:crypto';

export interface StageState {
  /** Absent after `FROM scratch`, until the first step creates an image. */
  imageId?: ImageId;
  config: Image['config'];
  author: string;
  /** The image's target operating system. */
  os: string;
  args: BuildArgs;
  /** True if this stage has had a CMD instruction. */
  commandSet: boolean;
  /**
   * True from the start if the stage is built without the cache, or else once a step that can create a layer has missed
   * the cache. Later steps are then not looked up.
   */
  cacheMissed: boolean;
  /** Identifies all steps so far, and is the same on every node. See `stepKey`. */
  key: Digest;
}

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
const windowsPath = 'c:\\Windows\\System32;c:\\Windows';

export function beginStage(
  image: Image | undefined,
  { args, key, noCache, os }: Pick<StageState, 'args' | 'key' | 'os'> & { noCache: boolean },
): StageState {
  const config = { ...image?.config };
  // The ONBUILD triggers run in this stage, so the resulting image does not inherit them.
  delete config.OnBuild;
  if (!variablesOf(config.Env).has('PATH'))
    config.Env = [...(config.Env ?? []), `PATH=${os === 'windows' ? windowsPath : defaultPath}`];
  return {
    ...(image === undefined ? {} : { imageId: image.id }),
    config,
    author: image?.author ?? '',
    args,
    commandSet: false,
    cacheMissed: noCache,
    key,
    os,
  };
}

/**
 * Returns the variables that an instruction can use: the image's environment and the build arguments. The environment
 * wins, except over a later ARG under BuildKit's rules.
 */
export function variablesIn(state: StageState): Map<string, string> {
  const env = variablesOf(state.config.Env);
  return new Map([...env, ...state.args.variables(env, { withPredefined: false })]);
}

/** History entry of an instruction that runs no command: `/bin/sh -c #(nop)  ENV a=b`. */
export function noOperation(state: StageState, comment: string): string {
  return `${shellOf(state.config).join(' ')} #(nop) ${comment}`;
}

/** Cache key of a step: two steps with the same key on the same image have the same result. */
export function buildKey(createdBy: string, config: Image['config'], more: readonly unknown[] = []): string {
  return createHash('sha256')
    .update(JSON.stringify([createdBy, config, ...more]))
    .digest('hex');
}
