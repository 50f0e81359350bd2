/** Shows a plan, asks for confirmation and runs its steps with progress. */
import { UserError } from '../user-error.js';
import { runPlanStep } from './run-step.js';
import { askWhetherToGoOn } from './prompts.js';
import { describeStep, planLines, type Step } from './step.js';
import { type Machine } from './machine.js';

export function refusal(problems: readonly string[]): UserError {
  return new UserError(`cannot continue; nothing was changed\n  ${problems.join('\n  ')}`);
}

export async function confirm(steps: readonly Step[], options: { yes: boolean }): Promise<void> {
  console.log(`Plan\n${planLines(steps).join('\n')}\n`);
  await askWhetherToGoOn(options);
}

const progressIntervalMs = 15_000;

/** Returns the step's warnings, which it has printed. */
export async function runStep(step: Step, manager: Machine): Promise<string[]> {
  const title = `${step.name}: ${describeStep(step)}`;
  const startedAtMs = performance.now();
  const progress = setInterval(() => {
    console.error(`${title}: still running after ${Math.round((performance.now() - startedAtMs) / 1000)} s`);
  }, progressIntervalMs);
  let warnings: string[];
  try {
    warnings = ((await runPlanStep(step, manager)) || '').split('\n').filter(Boolean);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UserError(
      `${title}: failed\n${reason}\nFix the cause and run the same command again to continue.`,
      {
        cause: error,
      },
    );
  } finally {
    clearInterval(progress);
  }
  for (const warning of warnings) console.error(`Warning: ${step.name}: ${warning}`);
  console.log(`${title}: done${warnings.length === 0 ? '' : ', with warnings'}`);
  return warnings;
}
