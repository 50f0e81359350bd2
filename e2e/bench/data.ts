/** `npm run bench -- data`: whether a project keeps its data through 200 random steps. ENXAME_DATA_SEED (1) picks them. */
import { churnData } from '../harness/data-churn.js';

export async function benchData(isQuick: boolean): Promise<void> {
  const seed = Number(process.env.ENXAME_DATA_SEED ?? 1);
  if (!Number.isInteger(seed)) throw new Error('ENXAME_DATA_SEED must be a whole number');
  const steps = isQuick ? 20 : 200;
  const { rows, uploads, lostRows, lostUploads, reportedLosses, failovers, refused } = await churnData(
    seed,
    steps,
    console.log,
    {
      withStandbys: true,
    },
  );
  console.log(`Seed ${seed}: ${steps} steps, ${refused} of them refused or timed out`);
  console.log(
    `${failovers} failovers lost ${reportedLosses} rows and uploads, within the times that they reported`,
  );
  console.log(
    `Otherwise lost ${lostRows.length} of ${rows} rows and ${lostUploads.length} of ${uploads} uploads`,
  );
  if (lostRows.length + lostUploads.length > 0) process.exitCode = 1;
}
