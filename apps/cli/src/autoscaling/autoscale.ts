/** `enxame autoscale`. */
import type { Operations } from '#libs/api-client';
import { aligned } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';

type Scaled = Operations['listAutoscaling']['response']['items'][number];

export async function showAutoscaling(
  service: string | undefined,
  { json }: { json: boolean },
): Promise<void> {
  const client = apiClient();
  const items: Scaled[] = [];
  let after: string | undefined;
  do {
    const page = await client.call('listAutoscaling', { query: { service, after } });
    items.push(...page.items);
    after = page.next;
  } while (after !== undefined);
  const [first] = items.sort((a, b) => a.name.localeCompare(b.name));
  const advice = `docker service update --label-add enxame.scale=1..10 ${service ?? 'SERVICE'}`;
  if (service !== undefined && first === undefined)
    throw new UserError(`service ${service} is not autoscaled. To enable autoscaling: ${advice}`);
  if (json) return printJson(service === undefined ? { items } : first);
  if (first === undefined) return console.log(`No service is autoscaled. To enable autoscaling: ${advice}`);
  const lines = aligned([['SERVICE', 'REPLICAS', 'RANGE', 'LOAD/TARGET', 'STATUS'], ...items.map(rowOf)]);
  if (service !== undefined && first.decisions.length > 0) {
    const changes = first.decisions.map(({ time, from, to, reason }) => [
      time.replace(/\.\d+/, ''),
      `${from} -> ${to}`,
      reason,
    ]);
    lines.push('', ...aligned([['TIME', 'CHANGE', 'REASON'], ...changes]));
  }
  console.log(lines.join('\n'));
}

function rowOf({ name, runningTasks, replicas, min, max, targets, status }: Scaled): string[] {
  const loads = targets.map(({ metric, current, target }) => {
    const unit = metric === 'cpu' || metric === 'memory' ? '%' : '';
    return `${metric} ${current === undefined ? '-' : `${current}${unit}`}/${target}${unit}`;
  });
  return [name, `${runningTasks}/${replicas}`, `${min}..${max}`, loads.join(', '), status];
}
