/** Finds the stages that the last stage depends on. The classic builder builds all stages, and BuildKit only these. */
import type { Stage, StageInstruction } from './stages.js';

/**
 * Returns the last stage and all stages that it refers to, directly or indirectly. `isGiven` returns true if the client
 * supplied a replacement for the stage with that name.
 */
export function neededStages(
  stages: readonly Stage[],
  isGiven: (name: string) => boolean = () => false,
): Set<Stage> {
  const needed = new Set<Stage>();
  const coming = stages.slice(-1);
  for (let stage = coming.pop(); stage !== undefined; stage = coming.pop()) {
    if (needed.has(stage)) continue;
    needed.add(stage);
    const before = stages.slice(0, stages.indexOf(stage));
    for (const name of namesIn(stage)) {
      // A variable's value is known only when the step runs: it may name any earlier stage.
      if (name.includes('$')) coming.push(...before.filter(({ from }) => !isGiven(from.stageName ?? '')));
      const named = before.findLast(({ from }) => from.stageName === name.toLowerCase());
      const found = named ?? (/^\d{1,6}$/.test(name) ? before[Number(name)] : undefined);
      if (found !== undefined && !isGiven(found.from.stageName ?? '')) coming.push(found);
    }
  }
  return needed;
}

function namesIn({ from, instructions }: Stage): string[] {
  return [from.image, ...instructions.flatMap(stagesNamedBy)].filter((name) => name !== '');
}

/** Returns the `from` of a COPY or ADD, or of each mount of a RUN. An empty string stands for a missing `from`. */
export function stagesNamedBy(instruction: StageInstruction): string[] {
  if (instruction.kind === 'COPY' || instruction.kind === 'ADD') return [instruction.from ?? ''];
  if (instruction.kind !== 'RUN') return [];
  return instruction.mounts.map((mount) => /(?:^|,)from=([^,]*)/i.exec(mount)?.[1] ?? '');
}
