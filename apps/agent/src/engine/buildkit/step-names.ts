/** Names steps as BuildKit does: `[build 2/5] RUN make`. Instructions that change no files get no name. Pure. */
import { canonicalString, parseReference, withDefaultTag } from '#libs/images';
import { EnxameError } from '#libs/model';
import type { BuildPlan } from '../build/build-plan.js';
import type { BuildStep } from '../build/build-output.js';

const shown: readonly BuildStep['kind'][] = ['FROM', 'RUN', 'COPY', 'ADD', 'WORKDIR'];

export function isShown({ kind }: BuildStep): boolean {
  return shown.includes(kind);
}

/** `platform` is set only in multi-platform builds. */
export function stepNames({ stages }: BuildPlan, platform = ''): Map<BuildStep, string> {
  const names = new Map<BuildStep, string>();
  const isOne = stages.length === 1;
  const stageNames = new Set<string>();
  for (const [number, { from, instructions }] of stages.entries()) {
    // FROM is not shown for `scratch`, or for an earlier stage, which has its own steps.
    const isTold = from.image !== 'scratch' && !stageNames.has(from.image.toLowerCase());
    const steps = [...(isTold ? [from] : []), ...instructions].filter(isShown);
    const words = [platform, isOne ? '' : (from.stageName ?? `stage-${number}`)];
    const prefix = words.map((word) => (word === '' ? '' : `${word} `)).join('');
    for (const [place, step] of steps.entries()) {
      const text = step === from ? `FROM ${wholeName(from.image)}` : step.text.split('\n')[0];
      names.set(step, `[${prefix}${place + 1}/${steps.length}] ${text}`);
    }
    if (from.stageName !== undefined) stageNames.add(from.stageName);
  }
  return names;
}

/**
 * Expands `busybox` to `docker.io/library/busybox:latest`. Text that is not a reference, such as a variable or an ID
 * without `sha256:`, is returned unchanged.
 */
function wholeName(image: string): string {
  try {
    return canonicalString(withDefaultTag(parseReference(image)));
  } catch (error) {
    if (error instanceof EnxameError) return image;
    throw error;
  }
}
